package binaries

import (
	"context"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"sync"
)

// peerProxy carries the traffic between etcd members. It speaks HTTP, because all members dial the same address and
// only a header tells which one is calling.
type peerProxy struct {
	servers []*httptest.Server

	mu       sync.Mutex
	isolated string // an advertised URL
	inFlight map[*http.Request]context.CancelFunc
}

// add returns the URL to advertise for a member.
func (p *peerProxy) add(peerURL string) (string, error) {
	target, err := url.Parse(peerURL)
	if err != nil {
		return "", err
	}
	forward := httputil.NewSingleHostReverseProxy(target)
	forward.FlushInterval, forward.ErrorLog = -1, log.New(io.Discard, "", 0)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		ctx, cancel := context.WithCancel(r.Context())
		defer cancel()
		defer p.track(r, cancel)()
		forward.ServeHTTP(w, r.WithContext(ctx))
	}))
	p.servers = append(p.servers, server)
	return server.URL, nil
}

func (p *peerProxy) track(r *http.Request, cancel context.CancelFunc) (forget func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.inFlight == nil {
		p.inFlight = map[*http.Request]context.CancelFunc{}
	}
	p.inFlight[r] = cancel
	p.cut()
	return func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		delete(p.inFlight, r)
	}
}

func (p *peerProxy) isolate(advertised string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.isolated = advertised
	p.cut()
}

// cut cancels the requests from and to the isolated member.
func (p *peerProxy) cut() {
	for r, cancel := range p.inFlight {
		if p.isolated != "" && (p.isolated == "http://"+r.Host || p.isolated == r.Header.Get("X-PeerURLs")) {
			cancel()
		}
	}
}

func (p *peerProxy) close() {
	for _, server := range p.servers {
		server.Close()
	}
}
