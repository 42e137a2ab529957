package ctl

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"lockstep/protocol/admin"
)

// loweringPatience is how long accept-loss waits for the new leaders to lower the group offsets.
const loweringPatience = 5 * time.Second

// partitionsCommand is what an operator decides about partitions of this cluster itself.
type partitionsCommand struct {
	AcceptLoss acceptLoss `cmd:"" name:"accept-loss" help:"Elect the best LOSSY replica as leader of a partition that has no intact replica. Acknowledged records may be lost, and group offsets beyond the new end are lowered."`
}

type acceptLoss struct {
	BootstrapServer string  `name:"bootstrap-server" required:"" help:"Kafka listeners of the cluster, host:port[,host:port]."`
	CommandConfig   string  `name:"command-config" type:"existingfile" help:"Client properties for this tool."`
	Topic           string  `required:"" help:"Topic name."`
	Partition       []int32 `help:"Partitions, comma separated. Default: all partitions without a leader."`
	JSON            bool    `name:"json" help:"Print JSON instead of text."`
}

// acceptedLoss is the result of accept-loss. It covers the groups that the user may describe.
type acceptedLoss struct {
	Accepted []string      `json:"accepted"` // as topic/partition
	Groups   []groupBeyond `json:"groups"`
}

// groupBeyond is a committed offset that was beyond the end of the log after the loss.
type groupBeyond struct {
	Group     string `json:"group"`
	Partition int32  `json:"partition"`
	Offset    int64  `json:"offset"`
	EndOffset int64  `json:"endOffset"`
	Lowered   bool   `json:"lowered"`
}

func (c *acceptLoss) Run(w io.Writer) error {
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	cl, err := Host{}.connect(c.BootstrapServer, c.CommandConfig)
	if err != nil {
		return err
	}
	defer cl.Close()
	before, unread := c.committedOffsets(ctx, cl, nil) // a failure must not keep the partitions offline
	results, err := cl.AcceptLoss(ctx, c.Topic, c.Partition...)
	if err != nil {
		return err
	}
	text := w
	if c.JSON {
		text = io.Discard
	}
	done, err := report(text, results)
	loss := acceptedLoss{Accepted: append([]string{}, done...), Groups: []groupBeyond{}}
	if len(results) == 0 {
		_, _ = fmt.Fprintf(text, "Every partition of %s has a leader: nothing is lost\n", c.Topic)
	}
	if len(done) > 0 {
		_, _ = fmt.Fprintf(text, "Accepted the loss of %s: acknowledged records may be missing; mirrors keep their copies until an operator stops or recovers them\n", done)
		if unread == nil {
			loss.Groups, unread = c.awaitLowering(ctx, cl, before, done)
		}
		c.printGroups(text, loss.Groups, unread)
	}
	if c.JSON {
		if unread != nil && len(done) > 0 {
			loss.Groups = nil // unknown
		}
		err = errors.Join(err, printJSON(w, loss))
	}
	return err
}

func (c *acceptLoss) printGroups(w io.Writer, groups []groupBeyond, unread error) {
	if unread != nil {
		_, _ = fmt.Fprintf(w, "Warning: cannot list the group offsets that are lowered to the new end of the log: %s; check them with clusterctl groups list\n", printable(unread.Error()))
	}
	for _, g := range groups {
		if g.Lowered {
			_, _ = fmt.Fprintf(w, "Lowered the offset of group %q in %s/%d from %d to %d\n", g.Group, c.Topic, g.Partition, g.Offset, g.EndOffset)
		} else {
			_, _ = fmt.Fprintf(w, "Warning: group %q is at %d in %s/%d, which ends at %d. A mirror copies the rest again; for any other topic, stop the group and reset its offset\n",
				g.Group, g.Offset, c.Topic, g.Partition, g.EndOffset)
		}
	}
}

// groupOffsets are the committed offsets of one topic, by group and partition.
type groupOffsets map[string]map[int32]int64

// committedOffsets reads the offsets of the given groups, or of all groups if that is nil.
func (c *acceptLoss) committedOffsets(ctx context.Context, cl *admin.Client, groups []string) (groupOffsets, error) {
	ctx, cancel := context.WithTimeout(ctx, loweringPatience)
	defer cancel()
	adm, offsets := kadm.NewClient(cl.Kafka), groupOffsets{}
	if groups == nil {
		listed, err := adm.ListGroups(ctx)
		if err != nil {
			return nil, fmt.Errorf("list groups: %w", err)
		}
		groups = listed.Groups()
	}
	for group, fetched := range adm.FetchManyOffsets(ctx, groups...) {
		if fetched.Err != nil && !errors.Is(fetched.Err, kerr.GroupIDNotFound) {
			return nil, fmt.Errorf("fetch the offsets of group %q: %w", group, fetched.Err)
		}
		for partition, o := range fetched.Fetched[c.Topic] {
			if offsets[group] == nil {
				offsets[group] = map[int32]int64{}
			}
			offsets[group][partition] = o.At
		}
	}
	return offsets, nil
}

// awaitLowering waits until no group is beyond the end of an accepted partition, and returns those that were.
func (c *acceptLoss) awaitLowering(ctx context.Context, cl *admin.Client, before groupOffsets, accepted []string) ([]groupBeyond, error) {
	for deadline := time.Now().Add(loweringPatience); ; time.Sleep(retryPause) {
		groups, err := c.compareOffsets(ctx, cl, before, accepted)
		if err == nil && !slices.ContainsFunc(groups, func(g groupBeyond) bool { return !g.Lowered }) || time.Now().After(deadline) {
			return groups, err
		}
	}
}

// compareOffsets reads the log ends first. A log grows only after its groups were lowered, so none is overlooked.
func (c *acceptLoss) compareOffsets(ctx context.Context, cl *admin.Client, before groupOffsets, accepted []string) ([]groupBeyond, error) {
	groups, names := []groupBeyond{}, slices.Sorted(maps.Keys(before))
	if len(names) == 0 {
		return groups, nil
	}
	ends, endsErr := cl.LogEnds(ctx, c.Topic)
	after, err := c.committedOffsets(ctx, cl, names)
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		for _, partition := range slices.Sorted(maps.Keys(after[name])) {
			was, now := before[name][partition], after[name][partition]
			switch end, known := ends[partition]; {
			case !slices.Contains(accepted, fmt.Sprintf("%s/%d", c.Topic, partition)):
			case !known || end < 0:
				return nil, errors.Join(fmt.Errorf("partition %d has not reported its end", partition), endsErr)
			case now > end:
				groups = append(groups, groupBeyond{Group: name, Partition: partition, Offset: now, EndOffset: end})
			case now < was:
				groups = append(groups, groupBeyond{Group: name, Partition: partition, Offset: was, EndOffset: now, Lowered: true})
			}
		}
	}
	return groups, nil
}
