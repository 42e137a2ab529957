package transaction

import (
	"fmt"
	"slices"

	"lockstep/actors/core"
	"lockstep/protocol/perr"
)

// add widens the open transaction, or begins one. Its answer is late: a batch that is appended on its strength must
// not outlive the knowledge that the transaction has its partition.
func (t *turn) add(c AddPartitions) {
	refuse := func(code perr.Code, text string) { t.reply(PartitionsAnswered{Ref: c.Ref, Code: code, Text: text}) }
	r := t.record
	switch {
	case c.ID == "":
		refuse(perr.InvalidRequest, "the transactional id is empty")
		return
	case r == nil || r.ProducerID != c.ProducerID && requireOwnProducer:
		refuse(t.s.unknownProducer(c.ID, c.ProducerID, c.Epoch, c.Mirrored), "")
		return
	case r.Epoch != c.Epoch && fenceOlderEpochs:
		refuse(perr.ProducerFenced, "")
		return
	case r.phase().prepared():
		refuse(perr.ConcurrentTransactions, "the previous transaction is still completing")
		return
	case t.splitBy(c) && noWritesBesideMovedPart:
		refuse(perr.ConcurrentTransactions, movedText)
		return
	case c.Verify && r.phase() == Ongoing && t.cannotAnnounce(r.Partitions, c.Topics):
		refuse(perr.CoordinatorLoadInProgress, movedText) // older clients retry this code in every request
		return
	case c.Explicit && !c.Verify && r.phase() != Ongoing && t.cannotAnnounce(c.Partitions, c.Topics):
		refuse(perr.InvalidProducerIdMapping, "another cluster has taken over the producer's topics, so its next transaction needs a new epoch")
		return
	}
	// The logs do not show a partition that was added at the other cluster and has no record yet.
	c.Verify = c.Verify && r.InheritedID == ""
	missing, groups := t.lacks(c)
	if c.Verify {
		t.reply(t.noted(c, PartitionsAnswered{Ref: c.Ref, Missing: missing, NoGroup: len(groups) > 0}))
		return
	}
	if r.phase() == Ongoing && len(missing) == 0 && len(groups) == 0 {
		t.reply(t.noted(c, PartitionsAnswered{Ref: c.Ref}))
		return
	}
	if code, text := t.s.mayWiden(r, c); code != perr.None {
		refuse(code, text)
		return
	}
	ev := PartitionsAdded{ID: t.id, Groups: groups, At: t.now.Wall}
	more := int64(0)
	for _, i := range missing {
		ev.Partitions = append(ev.Partitions, c.Partitions[i])
		more += c.Partitions[i].bytes()
	}
	for _, g := range groups {
		more += int64(groupCost + len(g))
	}
	if held := len(r.openGroups()) + len(groups); boundShards && len(groups) > 0 && held > maxGroups {
		refuse(perr.TransactionAbortable, fmt.Sprintf("the transaction of %s has reached the limit of offsets for %d groups: commit or abort it first", c.ID, maxGroups))
		return
	}
	if code, text := t.s.noRoom(more); code != 0 {
		refuse(code, text)
		return
	}
	if r.phase() != Ongoing {
		t.deadline, t.reach = t.now.Mono+int64(r.TimeoutMs)*ms, reach{}
		t.noLoggedCommit = t.noLoggedCommit || r.phase() == Empty
		t.reserveNumber(c)
	}
	if ev.Unprotected = (&TransactionRecord{Partitions: ev.Partitions}).unprotectedTopic(c.Topics) != ""; ev.Unprotected {
		t.reach.named = false
	}
	t.happen(ev)
	t.used()
	t.reply(t.noted(c, PartitionsAnswered{Ref: c.Ref}))
}

// openGroups are the groups of the open transaction; those of the one before do not count.
func (r *TransactionRecord) openGroups() []string {
	if r.phase() != Ongoing {
		return nil
	}
	return r.Groups
}

// lacks lists what the open transaction does not have: indexes of partitions, and groups, each once.
func (t *turn) lacks(c AddPartitions) (missing []int, groups []string) {
	has, asked := t.s.open[t.id], map[Target]bool{}
	for i, p := range c.Partitions {
		at := Target{Partition: core.PartitionID{Topic: p.Topic, Index: p.Partition}}
		if !has[at] && !asked[at] {
			asked[at] = !c.Verify // a partition that is asked about twice is missing twice
			missing = append(missing, i)
		}
	}
	for _, g := range c.Groups {
		if !has[Target{Group: g}] && !slices.Contains(groups, g) {
			groups = append(groups, g)
		}
	}
	return missing, groups
}
