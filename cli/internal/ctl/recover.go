package ctl

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"lockstep/protocol/admin"
)

// recoverTopics takes topics that cannot be mirrored on back to mirroring.
func (c *mirrorsCommand) recoverTopics(ctx context.Context, w io.Writer, cl *admin.Client) error {
	names, err := c.matching(ctx, cl)
	if err != nil {
		return err
	}
	results, err := cl.RecoverTopics(ctx, c.Mirror, names, c.AcceptSource)
	if err != nil {
		return err
	}
	progress := c.progress(w)
	done, err := report(progress, results)
	if len(done) > 0 {
		fmt.Fprintf(progress, "Recovering %d topic(s) of mirror %s: %s\n", len(done), c.Mirror, bracketed(done))
	}
	return c.ended(ctx, w, cl, "recover", results, errors.Join(err, c.reportQuarantine(ctx, progress, cl, results)))
}

// quarantineWait is how long a command without --wait waits to learn what --accept-source gave up.
const quarantineWait = 15 * time.Second

// reportQuarantine prints what --accept-source gave up. That is known only once the logs have been compared.
func (c *mirrorsCommand) reportQuarantine(ctx context.Context, w io.Writer, cl *admin.Client, results []admin.TopicResult) error {
	var topics []string
	for _, r := range results {
		if r.Err == nil {
			topics = append(topics, r.Topic)
		}
	}
	if !c.AcceptSource || len(topics) == 0 {
		return nil
	}
	limit := c.Timeout
	if !c.Wait {
		limit = min(limit, quarantineWait)
	}
	ctx, cancel := c.host.Env.WithTimeout(ctx, limit)
	defer cancel()
	var err error
	c.quarantined, err = cl.AwaitQuarantine(ctx, c.Mirror, topics)
	for _, t := range c.quarantined {
		printNote(w, "%s", t.Quarantined())
	}
	if _, refused := errors.AsType[*admin.Error](err); refused {
		return err
	}
	if err != nil {
		printNote(c.warnings, "Warning: more records may move to quarantine, because not every log is known to have been compared with the source (%s); "+
			"clusterctl journal quarantine lists them", err)
	}
	return nil
}
