package fetcher

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/actors/bus/facts"
)

// Call sends one request to some broker of a mirror's source, on a connection of its own, and waits for the
// answer. When ctx ends first, the connection ends with it and with everything not delivered yet.
func (f *Fetchers) Call(ctx context.Context, config map[string]string, req kmsg.Request) (kmsg.Response, error) {
	c, err := f.parseConfig(config)
	if err != nil {
		return nil, err
	}
	var last error
	var withoutController kmsg.Response
	sent, old, tried := false, 0, 0
	addrs := f.addresses.list(c)
	for i, addr := range addrs {
		turn, cancel := c.share(ctx, len(addrs)-i)
		resp, reached, err := callAt(turn, c, addr, req)
		cancel()
		isolated := err == nil && facts.LacksController(resp)
		if err != nil || isolated {
			f.addresses.prefer(c, addrs[(i+1)%len(addrs)])
		}
		if isolated && askPastIsolatedBroker {
			withoutController = resp // its node may be cut off from its site, so the others are asked too
			continue
		}
		if err != nil && ctx.Err() != nil && withoutController != nil {
			break
		}
		if err == nil || ctx.Err() != nil {
			return resp, err
		}
		sent = sent || reached
		tried++
		if errors.As(err, new(unsupported)) {
			old++
		}
		last = fmt.Errorf("%s: %w", addr, err)
	}
	if withoutController != nil {
		return withoutController, nil
	}
	if old == tried && old > 0 {
		return nil, last
	}
	if old > 0 {
		last = errors.New(last.Error()) // a broker that is down may know it
	}
	last = fmt.Errorf("no source broker is reachable: %w", last)
	if !sent {
		return nil, unsent{last}
	}
	return nil, last
}

// share is an equal part of the time that is left, for one of so many addresses: one that swallows everything
// must not keep us from asking the next.
func (c Config) share(ctx context.Context, addresses int) (context.Context, context.CancelFunc) {
	until, bounded := ctx.Deadline()
	if !bounded || addresses < 2 || !shareTimeOfAddresses {
		return context.WithCancel(ctx)
	}
	return c.Env.WithTimeout(ctx, c.Env.Until(until)/time.Duration(min(addresses, maxShares)))
}

// maxShares keeps a source with many brokers from leaving too little time for each.
const maxShares = 4

// unsent says that the request left for nobody: there is nothing to withdraw and nothing to wait for.
type unsent struct{ error }

func (u unsent) Unwrap() error { return u.error }
func (unsent) Unsent() bool    { return true }

// unsupported says that the request is of a kind that the source does not know, on any of its brokers.
type unsupported struct{ error }

func (u unsupported) Unwrap() error   { return u.error }
func (unsupported) Unsupported() bool { return true }

// callAt asks one broker; reached is true as soon as the request may have left.
func callAt(ctx context.Context, c Config, addr string, req kmsg.Request) (resp kmsg.Response, reached bool, err error) {
	cn, err := Dial(ctx, c, addr)
	if err != nil {
		return nil, false, err
	}
	cn.resetOnClose()
	defer cn.Close()
	if newest := cn.newest(req.Key()); newest < req.GetVersion() {
		return nil, false, unsupported{fmt.Errorf("the source does not support API key %d version %d: only ASYNC mirroring is possible", req.Key(), req.GetVersion())}
	}
	resp, err = cn.Do(ctx, req)
	return resp, true, err
}
