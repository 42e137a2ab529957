package ctl

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/alecthomas/kong"

	"lockstep/actors/audit"
	"lockstep/actors/core"
)

type auditCommand struct {
	Ack      auditAck      `cmd:"" help:"Show whether an offset was committed, when, in which mode, and who held it."`
	Coverage auditCoverage `cmd:"" help:"List the intervals in which topics were not zero-RPO, why, and by whose command."`
	Compare  auditCompare  `cmd:"" help:"Compare two sites by partition: what is held, what is lost, and where they differ."`
	Replay   auditReplay   `cmd:"" help:"Rebuild a partition, mirror, group or transaction as it was at a time or index."`
	History  auditHistory  `cmd:"" help:"List control decisions and requests with their time, principal and result."`
	Report   auditReport   `cmd:"" help:"Write coverage, incidents and chain heads to one HTML file, or verify such a file."`
}

// pastTime is a flag that takes a time or an age. It is in Unix milliseconds, and 0 if it is not set.
type pastTime int64

func (p *pastTime) UnmarshalText(text []byte) error {
	t, ok := parseTime(string(text))
	switch {
	case !ok:
		return fmt.Errorf("%q is not a time: use 2026-01-31 (UTC), 2026-01-31T14:00:00Z, or an age such as 90d or 2h", text)
	case t.After(time.Now()):
		return fmt.Errorf("%s is in the future: use an earlier time, or leave the flag out", text)
	}
	*p = pastTime(max(t.UnixMilli(), 1))
	return nil
}

func parseTime(text string) (time.Time, bool) {
	for _, layout := range []string{time.RFC3339, time.DateOnly} {
		if t, err := time.Parse(layout, text); err == nil {
			return t, true
		}
	}
	if count, ok := strings.CutSuffix(text, "d"); ok {
		days, err := strconv.ParseUint(count, 10, 16)
		return time.Now().UTC().AddDate(0, 0, -int(days)), err == nil
	}
	age, err := time.ParseDuration(text)
	return time.Now().Add(-age), err == nil
}

type auditPeriod struct {
	Topic string   `help:"Only this topic, by name or id."`
	Since pastTime `placeholder:"TIME" help:"Start of the period: a date, an RFC 3339 time, or an age such as 90d. Default: the oldest evidence."`
	Until pastTime `placeholder:"TIME" help:"End of the period. Default: the newest evidence."`
}

func (p *auditPeriod) Validate() error {
	if p.Until != 0 && p.Since >= p.Until {
		return fmt.Errorf("--since %s must be before --until %s", audit.FormatTime(int64(p.Since)), audit.FormatTime(int64(p.Until)))
	}
	return nil
}

func (p *auditPeriod) query() audit.Query {
	return audit.Query{Topic: p.Topic, SinceMs: int64(p.Since), UntilMs: int64(p.Until)}
}

type auditAck struct {
	auditFlags
	Topic     string `required:"" help:"Topic name or id."`
	Partition int32  `required:"" help:"Partition of the record."`
	Offset    int64  `required:"" help:"Offset of the record."`
}

func (c *auditAck) Run(cli *kong.Context) error {
	if c.Topic == "" || c.Partition < 0 || c.Offset < 0 {
		return fmt.Errorf("--topic %q --partition %d --offset %d: name a topic, and use no negative number", c.Topic, c.Partition, c.Offset)
	}
	return runAudit(cli, &c.auditFlags, audit.Query{Topic: c.Topic, Partition: c.Partition, Offset: core.Offset(c.Offset)}, audit.Ack, (*auditText).ack)
}

type auditCoverage struct {
	auditFlags
	auditPeriod
}

func (c *auditCoverage) Run(cli *kong.Context) error {
	return runAudit(cli, &c.auditFlags, c.query(), audit.Cover, (*auditText).coverage)
}

type auditCompare struct {
	auditFlags
	Topic      string `help:"Only this topic, by name or id."`
	SharedOnly bool   `help:"Leave out the topics that only one site has."`
}

func (c *auditCompare) Run(cli *kong.Context) error {
	return runAudit(cli, &c.auditFlags, audit.Query{Topic: c.Topic, SharedOnly: c.SharedOnly}, func(ctx context.Context, sites []audit.Source, q audit.Query) (audit.Comparison, error) {
		if len(sites) != 2 {
			return audit.Comparison{}, fmt.Errorf("a comparison needs two sites, not %d: pass --data-dir or --http for each", len(sites))
		}
		return audit.Compare(ctx, sites[0], sites[1], q, c.progress)
	}, (*auditText).comparison)
}

type auditHistory struct {
	auditFlags
	auditPeriod
	Mirror string `help:"Only this mirror."`
}

func (c *auditHistory) Run(cli *kong.Context) error {
	q := c.query()
	q.Mirror = c.Mirror
	return runAudit(cli, &c.auditFlags, q, audit.History, (*auditText).history)
}

type auditReplay struct {
	auditFlags
	Topic           string `xor:"subject" and:"partition" help:"Replay a partition of this topic."`
	Partition       *int32 `and:"partition" help:"Partition of --topic."`
	Mirror          string `xor:"subject" help:"Replay this mirror, at its destination."`
	Group           string `xor:"subject" help:"Replay this group."`
	TransactionalID string `xor:"subject" name:"transactional-id" help:"Replay this transactional id."`
	Until           string `placeholder:"TIME|INDEX" help:"Stop after this time, or after this index of clusterctl journal dump. Default: the end."`
	Broker          int32  `help:"Replay the journal of this broker. An index needs it, because each journal counts its own."`
}

func (c *auditReplay) Run(cli *kong.Context) error {
	q := audit.Query{Topic: c.Topic, Mirror: c.Mirror, Group: c.Group, TransactionalID: c.TransactionalID, Broker: core.ReplicaID(c.Broker)}
	if c.Topic+c.Mirror+c.Group+c.TransactionalID == "" {
		return errors.New("name what to replay: --topic with --partition, --mirror, --group or --transactional-id")
	}
	if c.Partition != nil {
		q.Partition = *c.Partition
	}
	if index, err := strconv.ParseUint(c.Until, 10, 64); err == nil {
		if q.UntilIndex = index; index == 0 || c.Broker == 0 {
			return fmt.Errorf("--until %d is a journal index: it starts at 1 and needs --broker", index)
		}
	} else if c.Until != "" {
		if err := (*pastTime)(&q.UntilMs).UnmarshalText([]byte(c.Until)); err != nil {
			return fmt.Errorf("--until: %w", err)
		}
	}
	return runAudit(cli, &c.auditFlags, q, audit.Replay, (*auditText).replayed)
}
