package fetcher

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"lockstep/actors/bus/facts"
	"lockstep/actors/core/mirror"
	"lockstep/actors/core/pattern"
	"lockstep/actors/shell"
	"lockstep/protocol/messages"
	"lockstep/protocol/perr"
	"lockstep/protocol/wire"
)

const (
	// patternWait is how long the source may hold a pattern request while nothing changes.
	patternWait = 2 * time.Second
	// patternRetry is the pause before a source that does not accept pattern requests is asked again.
	patternRetry = 10 * time.Second
)

// discover asks the mirror's goroutine to list the source's topics now.
type discover struct{}

// patternPoller registers one version of a mirror's patterns with the source and long-polls for new matching topics.
type patternPoller struct {
	run     *mirrorRun
	config  Config
	watch   mirror.WatchSource
	cancel  context.CancelFunc
	running shell.Group
}

func selectionOf(w mirror.WatchSource) pattern.Selection {
	return pattern.Selection{Rules: w.Rules, Exclude: w.Exclude}
}

// pollPatterns starts, replaces or stops the poller to match the mirror's settings. A mirror without patterns needs
// one until the source has confirmed their removal.
func (m *mirrorRun) pollPatterns() {
	wanted := m.config.Bootstrap != "" && m.verdict.admitted && (len(m.watch.Rules) > 0 || m.watch.Unconfirmed) && !m.watch.Deferred
	if p := m.poller; p != nil && wanted && p.config == m.config && p.watch.TookOver == m.watch.TookOver && p.watch.EditedMs == m.watch.EditedMs && p.watch.Filters.EditedMs == m.watch.Filters.EditedMs &&
		selectionOf(p.watch).Equal(selectionOf(m.watch)) && slices.Equal(p.watch.Declined, m.watch.Declined) &&
		mirror.ConfiguredFailoverTimeoutMs(p.watch.Config) == mirror.ConfiguredFailoverTimeoutMs(m.watch.Config) {
		return
	}
	m.stopPoller()
	if wanted {
		ctx, cancel := context.WithCancel(m.ctx)
		p := &patternPoller{run: m, config: m.config, watch: m.watch, cancel: cancel}
		p.running.Go(m.env, func() { p.loop(ctx) })
		m.poller = p
	}
}

func (m *mirrorRun) stopPoller() {
	if m.poller != nil {
		m.poller.cancel()
		m.poller.running.Wait(m.env)
		m.poller = nil
	}
}

func (p *patternPoller) loop(ctx context.Context) {
	var pause backoff
	for attempt := 0; ; attempt++ {
		addrs := p.run.all.addresses.list(p.config)
		wait := patternRetry
		if err := p.session(ctx, addrs[attempt%len(addrs)], &pause); err != nil {
			p.run.log.Debug("pattern registration failed", "error", err)
			wait = pause.next(p.run.all.connect)
		}
		if !p.sleep(ctx, wait) {
			return
		}
	}
}

// session polls over one connection. It returns nil if the source does not accept pattern requests, or these patterns.
func (p *patternPoller) session(ctx context.Context, addr string, pause *backoff) error {
	setup, cancel := p.run.env.WithTimeout(ctx, metadataTimeout)
	defer cancel()
	cn, err := Dial(setup, p.config, addr)
	if err != nil {
		return err
	}
	defer cn.Close()
	req := p.request()
	if cn.newest(req.Key()) < 0 {
		p.report("it does not support gating by pattern; upgrade it, or run --start --sync --wait for each new topic before producing to it", &messages.RegisterMirrorPatternsResponse{})
		return nil
	}
	for unchanged := 0; p.sleep(ctx, refreshGap); {
		req.ReliesOnWitness = p.run.reliesOnWitness.Load()
		call, cancel := p.run.env.WithTimeout(ctx, patternWait+metadataTimeout)
		resp, err := do[*messages.RegisterMirrorPatternsResponse](call, cn, req)
		cancel()
		if err != nil {
			return err
		}
		if facts.IsControllerError(resp.ErrorCode) {
			return fmt.Errorf("%s has no controller: %s", addr, patternProblem(resp))
		}
		pause.reset()
		req.Revision = resp.Revision
		code := perr.Code(resp.ErrorCode)
		if n := resp.Newer; n != nil {
			p.run.log.Warn("this site was restored to a time before a change of the mirror's patterns or topics, and takes that from its source", "patterns", slices.Concat(n.SyncPatterns, n.AsyncPatterns))
			p.run.home().Tell(p.run.name, mirror.ReportPatterns{Selection: selectionOf(p.watch),
				Newer: &pattern.Edit{AtMs: n.EditedMs, Async: n.AsyncPatterns, Sync: n.SyncPatterns, Exclude: n.ExcludePatterns, SyncTopics: n.SyncTopics}})
			return nil
		}
		if code == perr.FencedStateEpoch || code.Retriable() {
			continue
		}
		p.report(patternProblem(resp), resp)
		if code == perr.ClusterAuthorizationFailed {
			return nil
		}
		if unchanged++; resp.Digest != req.Digest {
			unchanged = 0
		}
		if looksAfter(unchanged) || len(resp.Awaited) > 0 {
			p.run.inbox.put(discover{})
		}
		req.Digest, req.Declined, req.MaxWaitMs = resp.Digest, nil, int32(patternWait.Milliseconds())
	}
	return ctx.Err()
}

// looksAfter reports whether the source's topics are listed that many polls after they changed. The broker that lists them
// can lag behind the controller, which has reported the change.
func looksAfter(polls int) bool { return polls == 0 || polls == 1 || polls == 4 }

func (p *patternPoller) request() *messages.RegisterMirrorPatternsRequest {
	req := messages.NewPtrRegisterMirrorPatternsRequest()
	req.ClusterId, req.MirrorName, req.Session = string(p.run.home().ID()), string(p.run.name), rand.New(p.run.env).Int64()
	req.ExcludePatterns, req.EditedMs, req.TookOver = p.watch.Exclude, p.watch.EditedMs, p.watch.TookOver
	req.FiltersEditedMs, req.Filters = p.watch.Filters.EditedMs, p.watch.Filters.Settings
	req.FailoverTimeoutMs = mirror.ConfiguredFailoverTimeoutMs(p.watch.Config)
	for _, r := range p.watch.Rules {
		req.Rules = append(req.Rules, messages.RegisterMirrorPatternsRequestRule{Pattern: r.Pattern, Action: int8(r.Action)})
	}
	for _, id := range p.watch.Declined {
		req.Declined = append(req.Declined, id)
	}
	return req
}

func (p *patternPoller) report(problem string, resp *messages.RegisterMirrorPatternsResponse) {
	home, cmd := p.run.home(), mirror.ReportPatterns{Selection: selectionOf(p.watch), Problem: problem, Witnessed: resp.Witnessed}
	if resp.FiltersEditedMs > p.watch.Filters.EditedMs {
		p.run.log.Info("the mirror takes newer filters from the other site", "filters", resp.Filters)
		cmd.Filters = mirror.Filters{EditedMs: resp.FiltersEditedMs, Settings: resp.Filters}
	}
	for _, t := range resp.Awaited {
		if !wire.LegalTopicName(t.TopicName) {
			continue // discovery logs it
		}
		cmd.Awaited = append(cmd.Awaited, mirror.StartTopic{
			Source: mirror.SourceTopic{ID: t.TopicId, Name: t.TopicName}, Local: home.Topic(t.TopicId, t.TopicName),
		})
	}
	home.Tell(p.run.name, cmd)
}

func patternProblem(resp *messages.RegisterMirrorPatternsResponse) string {
	switch {
	case resp.ErrorMessage != nil:
		return fmt.Sprintf("%.500s", *resp.ErrorMessage)
	case resp.ErrorCode != 0:
		return perr.Code(resp.ErrorCode).Message()
	case resp.Unreadable > 0:
		return fmt.Sprintf("ACLs hide %d matching topic(s); grant the mirror's user READ and DESCRIBE_CONFIGS on them, or use --alter --exclude", resp.Unreadable)
	}
	return ""
}

// sleep reports whether the duration passed before the context ended.
func (p *patternPoller) sleep(ctx context.Context, d time.Duration) bool {
	return p.run.env.WaitFor(d, ctx.Done()) == shell.TimedOut
}

// lookInterval is shorter while selected topics are left out as the source's copies, because nothing announces that it has taken
// them over. It grows with the age of that state, which is permanent for mirrors in both directions.
func (m *mirrorRun) lookInterval() time.Duration {
	if m.loopsSince.IsZero() {
		return m.config.MetadataRefresh
	}
	return min(max(m.watched.Sub(m.loopsSince)/2, 2*time.Second), m.config.MetadataRefresh)
}
