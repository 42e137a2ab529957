package metasync

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"lockstep/actors/core"
	"lockstep/actors/core/access"
	"lockstep/actors/core/group"
	"lockstep/actors/core/image"
	"lockstep/actors/core/mirror"
	"lockstep/actors/core/partition"
	"lockstep/actors/core/transaction"
	"lockstep/protocol/messages"
	"lockstep/protocol/records"
)

const (
	// inheritBatch bounds the transactions of one journal write.
	inheritBatch = 500
	// maxSavedResolutions bounds what a topic's checkpoint keeps for the operator.
	maxSavedResolutions = 100
)

// resolution is a transaction as an operator reads it.
type resolution struct {
	ID         string   `json:"id,omitempty"`
	ProducerID int64    `json:"producerId"`
	Outcome    string   `json:"outcome"`
	Topics     []string `json:"topics"`
	Problem    string   `json:"problem,omitempty"`
}

const outcomeAbort = "ABORT"

// inheritance is the result of resolving the transactions of the topics that open.
type inheritance struct {
	resolved bool
	offsets  []group.SourceGroup
	revision int64                   // the highest in the logs
	byTopic  map[string][]resolution // each under its first topic
}

func (in inheritance) save(topic string, c *checkpoint) {
	// A run that repeats after a restart finds some transactions ended already.
	if c.Resolved {
		return
	}
	// Applications that are not covered go first, because they need the operator.
	list := slices.SortedStableFunc(slices.Values(in.byTopic[topic]), func(a, b resolution) int { return min(len(b.Problem), 1) - min(len(a.Problem), 1) })
	kept := min(len(list), maxSavedResolutions)
	c.Resolved, c.Resolutions, c.Unlisted = in.resolved, list[:kept], int32(len(list)-kept)
}

// ResolvedTransactions tells the control plane whether a topic's open transactions have an heir.
func (s *Service) ResolvedTransactions(topic core.TopicID) bool {
	return s.store.get(topicKey(topic)).Resolved
}

// ResolvedTransactions is that of the current service.
func (n *Node) ResolvedTransactions(topic core.TopicID) bool {
	return n.Service().ResolvedTransactions(topic)
}

// eachLeader visits the partitions that have a leader here, until visit returns false. It covers the topics of all mirrors,
// because a transaction can span two.
func (r *runner) eachLeader(visit func(topic string, id core.PartitionID, view partition.View) bool) {
	img := r.Cluster.Newest()
	for _, name := range img.TopicNames() {
		local, _ := img.TopicNamed(name)
		if _, mirrored := img.Mirrors[local.ID]; !mirrored {
			continue
		}
		for i := range local.Partitions {
			id := core.PartitionID{Topic: local.ID, Index: int32(i)}
			if view, led := r.leaderView(id); led && !visit(name, id, view) {
				return
			}
		}
	}
}

func (r *runner) hasNotes() (found bool) {
	r.eachLeader(func(_ string, _ core.PartitionID, view partition.View) bool {
		found = view.HasNotes
		return !found
	})
	return found
}

// readLogs asks every leader that knows of transactions. Only a failure at an opening partition is an error.
func (r *runner) readLogs(ctx context.Context, opening func(*mirroredTopic) bool, armed func(core.PartitionID) bool) ([]transaction.Log, error) {
	var logs []transaction.Log
	var calls []func() error
	img := r.Cluster.Newest()
	exports := img.Supports(image.FeatureLevel2)
	r.eachLeader(func(name string, id core.PartitionID, view partition.View) bool {
		if !view.HasNotes && len(view.Txns.Open) == 0 {
			return true
		}
		at, t := len(logs), r.topics[name]
		logs = append(logs, transaction.Log{Partition: transaction.PartitionRecord{Topic: id.Topic, Name: name, Partition: id.Index},
			Opening: t != nil && t.Topic == id.Topic && opening(t), Armed: armed(id), Deleted: img.Mirrors[id.Topic].Deleted || core.IsOldCopy(name), Open: view.Txns.Open,
			HandedOver: t != nil && t.Verb == mirror.VerbSwitchover})
		if logs[at].Deleted && !logs[at].Opening && (mirror.TopicDescription{Session: img.Mirrors[id.Topic].Session}).AwaitsRejoin(view) {
			// A former writer's leftover may end with markers that its successor never had (X10).
			logs = logs[:at]
		} else if view.HasNotes && exports && resolveBeforeOpening {
			calls = append(calls, func() error {
				exported, err := call(ctx, r.env, r.Cluster.ToLeader(id), partition.ExportTransactions{})
				if err == nil && !exported.Leading {
					err = errors.New("the leader has changed")
				}
				if err != nil && logs[at].Opening {
					return fmt.Errorf("cannot read the transactions of %s-%d: %w", name, id.Index, err)
				}
				logs[at].Open, logs[at].Notes = exported.Open, exported.Notes
				return nil
			})
		}
		return true
	})
	return logs, r.parallel(calls)
}

func armedIn(topics []mirror.TopicDescription) func(core.PartitionID) bool {
	armed := map[core.PartitionID]bool{}
	for _, t := range topics {
		// The source has handed over a complete log, even if a release of the mirror was heard of first.
		handedOver := t.Phase == mirror.Stopping && t.Verb == mirror.VerbSwitchover
		for _, p := range t.Partitions {
			armed[core.PartitionID{Topic: t.Topic, Index: p.Partition}] = p.Armed && !p.Refused || handedOver
		}
	}
	return func(id core.PartitionID) bool { return armed[id] }
}

// inheritTransactions hands the transactions of the due topics to the coordinators. No log has changed yet, so a restart
// before the checkpoint leads to the same result (X10, X12).
func (r *runner) inheritTransactions(ctx context.Context, due []*mirroredTopic) (in inheritance, err error) {
	in.resolved = r.Cluster.Newest().Supports(image.FeatureLevel2) && resolveBeforeOpening
	opening, described := map[core.TopicID]*mirroredTopic{}, make([]mirror.TopicDescription, len(due))
	var rejoinedMs int64 // the earliest
	var clocks core.ClockReading
	for i, t := range due {
		opening[t.Topic], described[i], clocks = t, t.TopicDescription, clocks.Newer(t.Clocks)
		if at := r.store.get(topicKey(t.Topic)).RejoinedAt; at != 0 && (rejoinedMs == 0 || at < rejoinedMs) {
			rejoinedMs = at
		}
	}
	logs, err := r.dueLogs(ctx, due)
	if err != nil {
		return in, err
	}
	resolutions, offsets := r.resolveOnce(due, logs)
	var byShard [transaction.Shards][]transaction.Resolution
	for _, found := range resolutions {
		if id := found.Record.ID; id != "" {
			byShard[transaction.Shard(id)] = append(byShard[transaction.Shard(id)], found)
		}
	}
	var calls []func() error
	for shard, list := range byShard {
		for batch := range slices.Chunk(list, inheritBatch) {
			calls = append(calls, func() error {
				_, err := call(ctx, r.env, r.Cluster.ToTransactions(int32(shard)), transaction.Inherit{Transactions: batch, RejoinedMs: rejoinedMs, Clocks: clocks})
				return err
			})
		}
	}
	in.byTopic = map[string][]resolution{}
	for _, shown := range r.noteworthy(resolutions, logs, r.inputProblems(armedIn(described), func(t *mirroredTopic) bool { return opening[t.Topic] != nil })) {
		if shown.Problem != "" {
			r.Log.Warn("a transactional application may lose or repeat records in this move", "mirror", string(r.name),
				"transactional_id", shown.ID, "producer_id", shown.ProducerID, "reason", shown.Problem)
		}
		in.byTopic[shown.Topics[0]] = append(in.byTopic[shown.Topics[0]], shown)
	}
	counted := withoutForeignOffsets(logs, opening)
	if r.dropOffsetsOfOtherSources(ctx, counted) || rejoinedMs != 0 || slices.ContainsFunc(due, func(t *mirroredTopic) bool { return t.foreign }) {
		_, offsets = transaction.Resolve(r.withoutAbandonedOffsets(counted))
	}
	in.offsets = r.loggedOffsets(offsets, opening)
	for _, log := range logs {
		for _, note := range log.Notes {
			for _, o := range note.Offsets {
				in.revision = max(in.revision, o.Revision)
			}
		}
	}
	return in, r.parallel(calls)
}

// resolveOnce leaves out the transactions that seem to move in part, if the coordinators have them from before a restart.
// Their other topics have opened since, which is no reason to abort them.
func (r *runner) resolveOnce(due []*mirroredTopic, logs []transaction.Log) ([]transaction.Resolution, []records.TransactionNoteOffset) {
	resolutions, offsets := transaction.Resolve(logs)
	if resolvedOnlyOnce && !slices.ContainsFunc(due, func(t *mirroredTopic) bool { return !r.ResolvedTransactions(t.Topic) }) {
		resolutions = slices.DeleteFunc(resolutions, func(found transaction.Resolution) bool { return found.Split })
	}
	return resolutions, offsets
}

// inputProblems returns a function that says why a move may not keep a logged offset, or "" if it does.
func (r *runner) inputProblems(armed func(core.PartitionID) bool, moves func(*mirroredTopic) bool) func(loggedOffset) string {
	img, atSource := r.Cluster.Newest(), map[core.TopicID]string{}
	for name, t := range r.source.topics {
		atSource[t.id] = name
	}
	return func(o loggedOffset) string {
		local, t := img.Topics[o.TopicId], (*mirroredTopic)(nil)
		if local != nil && !img.Mirrors[local.ID].Deleted && !core.IsOldCopy(local.Name) {
			t = r.topics[local.Name]
		}
		switch name, exists := atSource[o.TopicId]; {
		case !r.config.followsGroup(o.Group):
			return fmt.Sprintf("the mirror does not copy the offsets of its group %q; change %s or %s", o.Group, groupsInclude, groupsExclude)
		case local == nil && exists:
			return fmt.Sprintf("it reads topic %q, which is not mirrored; make that topic SYNC in the same mirror", name)
		case t == nil || r.store.get(topicKey(t.Topic)).hasDeleted(o):
		case moves(t) && !armed(core.PartitionID{Topic: t.Topic, Index: o.Partition}):
			return fmt.Sprintf("it reads topic %q, which is not SYNC, so input may be missing or read again; make the topic SYNC before a move", t.Name)
		case !moves(t) && !t.stopping() && !t.Moving:
			return fmt.Sprintf("it reads topic %q, which does not move; move all of its topics in one command", t.Name)
		}
		return ""
	}
}

// noteworthy selects the transactions that are open and the applications that are not covered.
func (r *runner) noteworthy(resolutions []transaction.Resolution, logs []transaction.Log, inputProblem func(loggedOffset) string) (list []resolution) {
	open, problems := map[int64]bool{}, map[int64]string{}
	for _, log := range logs {
		for _, txn := range log.Open {
			open[txn.ProducerID] = open[txn.ProducerID] || log.Opening
		}
		for _, note := range log.Notes {
			for _, o := range note.Offsets {
				if problems[note.ProducerId] == "" {
					problems[note.ProducerId] = inputProblem(o)
				}
			}
		}
	}
	for _, found := range resolutions {
		shown := resolution{ID: found.Record.ID, ProducerID: found.Record.ProducerID, Outcome: "NONE", Topics: found.Topics,
			Problem: cmp.Or(found.Problem, problems[found.Record.ProducerID])}
		if open[shown.ProducerID] {
			shown.Outcome = map[transaction.Phase]string{transaction.Ongoing: "OPEN", transaction.PrepareCommit: "COMMIT",
				transaction.PrepareAbort: outcomeAbort}[transaction.Phase(found.Record.Phase)]
		}
		if open[shown.ProducerID] || shown.Problem != "" {
			list = append(list, shown)
		}
	}
	return list
}

// previewTransactions says what a move of all mirrored topics would do with their transactions now.
func (r *runner) previewTransactions(ctx context.Context, asker access.Asker, resp *report) error {
	described, err := call(ctx, r.env, r.Cluster.ToMirror(r.name), mirror.Describe{})
	if err != nil {
		return err
	}
	moves, armed := func(t *mirroredTopic) bool { return t.Phase != mirror.Stopped }, armedIn(described.Mirror.Topics)
	logs, err := r.readLogs(ctx, moves, armed)
	if err != nil {
		resp.Unknown = append(resp.Unknown, "what becomes of open transactions: "+err.Error())
		return nil
	}
	resolutions, _ := transaction.Resolve(logs)
	aborted := map[int64]bool{}
	resp.Resolutions, resp.UnlistedResolutions = nil, 0 // those of an earlier move
	for _, shown := range r.noteworthy(resolutions, logs, r.inputProblems(armed, moves)) {
		aborted[shown.ProducerID] = shown.Outcome == outcomeAbort
		resp.Resolutions = append(resp.Resolutions, shown.row(asker))
	}
	for _, log := range logs {
		for _, txn := range log.Open {
			if log.Opening && aborted[txn.ProducerID] {
				resp.Transactions = append(resp.Transactions, messages.DescribeMirrorMetadataResponseTransaction{
					Topic: log.Partition.Name, Partition: log.Partition.Partition, ProducerId: txn.ProducerID, FirstOffset: int64(txn.First)})
			}
		}
	}
	slices.SortStableFunc(resp.Transactions, func(a, b messages.DescribeMirrorMetadataResponseTransaction) int {
		return strings.Compare(a.Topic, b.Topic)
	})
	return nil
}

func (shown resolution) row(asker access.Asker) messages.DescribeMirrorMetadataResponseResolution {
	row := messages.DescribeMirrorMetadataResponseResolution{TransactionalId: shown.ID, ProducerId: shown.ProducerID, Outcome: shown.Outcome,
		Topics: shown.Topics, Problem: shown.Problem}
	if shown.ID != "" && !asker.May(access.Describe, access.TransactionalID, shown.ID) {
		row.TransactionalId = ""
		if row.Problem != "" {
			row.Problem = "the reason needs DESCRIBE on its transactional id"
		}
	}
	return row
}
