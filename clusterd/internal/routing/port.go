package routing

import (
	"log/slog"
	"net"
	"time"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/actors/core/registration"
	"lockstep/actors/shell"
	"lockstep/protocol/admin"
)

const pollInterval = 50 * time.Millisecond

// Site is what a node knows of its site. It stays as it was while the node has no controller.
type Site interface {
	Newest() *image.Image
	Registrations() registration.Ledger
}

// Server serves the clients of one listener.
type Server interface {
	// Serve accepts connections until the socket is closed.
	Serve(net.Listener)
	// Disconnect closes the connections that Serve has accepted.
	Disconnect()
}

// Port is the service listener of one broker.
type Port struct {
	Env    shell.Env
	Log    *slog.Logger
	Site   Site
	Board  *Board
	Mirror core.MirrorName
	Broker core.ReplicaID
	Name   string
	Listen func() (net.Listener, error)

	socket  net.Listener // nil while the port is closed
	serving shell.Group
	shown   admin.ServicePort
}

// Run keeps the port open while the site is active, until done is closed.
func (p *Port) Run(server Server, done <-chan struct{}) {
	defer p.Board.removePort(p.Broker)
	defer p.close(server)
	var (
		judged  *image.Image
		version int64
		v       verdict
	)
	for {
		if img, ledger := p.Site.Newest(), p.Site.Registrations(); img != judged || ledger.Version != version {
			judged, version, v = img, ledger.Version, judge(p.Mirror, img, ledger)
		}
		p.follow(p.Board.overrule(v, judged), server)
		if p.Env.WaitFor(pollInterval, done) != shell.TimedOut {
			return
		}
	}
}

func (p *Port) follow(v verdict, server Server) {
	state := admin.ServicePort{Broker: int32(p.Broker), Listener: p.Name, Reason: v.reason, Topic: v.topic}
	switch v.action {
	case keepPort:
		if p.socket != nil {
			return
		}
	case closePort:
		p.close(server)
	case openPort:
		if err := p.open(server); err != nil {
			state.Failed, state.Reason = true, err.Error()
		}
	}
	state.Open = p.socket != nil
	p.show(state)
}

func (p *Port) open(server Server) error {
	if p.socket != nil {
		return nil
	}
	socket, err := p.Listen()
	if err != nil {
		return err
	}
	p.socket = socket
	p.serving.Go(p.Env, func() { server.Serve(socket) })
	return nil
}

func (p *Port) close(server Server) {
	if p.socket == nil {
		return
	}
	_ = p.socket.Close()
	p.socket = nil
	if closeConnections {
		server.Disconnect() // at max.connections, the accept loop waits until a connection ends
		p.serving.Wait(p.Env)
		server.Disconnect()
	}
}

// show publishes the state, and logs it if more than the example topic has changed.
func (p *Port) show(state admin.ServicePort) {
	before := p.shown
	state.SinceMs = before.SinceMs
	if state == before {
		return
	}
	if state.Open != before.Open || state.SinceMs == 0 {
		state.SinceMs = p.Env.Now().UnixMilli()
	}
	p.shown = state
	p.Board.setPort(state)
	attrs := []any{"listener", p.Name, "broker", int(p.Broker), "mirror", string(p.Mirror), "reason", state.Reason}
	if state.Topic != "" {
		attrs = append(attrs, "topic", state.Topic)
	}
	switch {
	case state.Reason == before.Reason:
	case state.Failed:
		p.Log.Error("cannot open the service listener and will retry; free its port", attrs...)
	case state.Open:
		p.Log.Info("service listener opened", attrs...)
	case before.Open:
		p.Log.Warn("service listener closed", attrs...)
	default:
		p.Log.Info("service listener stays closed", attrs...)
	}
}
