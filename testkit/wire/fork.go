package wire

import (
	"context"
	"fmt"
	"io"
	"net"
	"time"
)

// Fork takes connections at one address and carries each to where choose sends its caller, in most cases a Wire of that
// caller's own: callers that were all told the same address suffer apart. It ends with End.
type Fork struct {
	listener net.Listener
	choose   func(c net.Conn) (to string, known bool)
	ctx      context.Context // ends with End
	cancel   context.CancelFunc
}

// NewFork listens at an address. A caller that choose does not know is hung up on.
func NewFork(at string, choose func(c net.Conn) (to string, known bool)) (*Fork, error) {
	listener, err := net.Listen("tcp", at)
	if err != nil {
		return nil, fmt.Errorf("open the fork at %s: %w", at, err)
	}
	f := &Fork{listener: listener, choose: choose}
	f.ctx, f.cancel = context.WithCancel(context.Background())
	go f.serve()
	return f, nil
}

// Address is where callers dial.
func (f *Fork) Address() string { return f.listener.Addr().String() }

// End breaks every connection and takes no more.
func (f *Fork) End() {
	f.listener.Close()
	f.cancel()
}

func (f *Fork) serve() {
	for {
		from, err := f.listener.Accept()
		if err != nil {
			return
		}
		go f.carry(from)
	}
}

func (f *Fork) carry(from net.Conn) {
	defer from.Close()
	at, known := f.choose(from)
	if !known {
		return
	}
	to, err := net.DialTimeout("tcp", at, 5*time.Second)
	if err != nil {
		return
	}
	defer to.Close()
	// Whichever direction ends first ends both, as it does on a Wire.
	ctx, end := context.WithCancel(f.ctx)
	defer end()
	for _, way := range [][2]net.Conn{{to, from}, {from, to}} {
		go func() {
			_, _ = io.Copy(way[0], way[1])
			end()
		}()
	}
	<-ctx.Done()
}
