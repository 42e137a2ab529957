package sim

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"

	"lockstep/actors/audit"
	"lockstep/actors/core"
	files "lockstep/journal/volume"
)

// auditWithoutLeader audits the first offset of a new leader. Its predecessor may have acknowledged another record
// there with acks=1, which only its own ledger can tell.
func (s script) auditWithoutLeader() {
	old := s.leader()
	old.isolate(forever)
	s.sleep(sec)
	old.kill()
	offset := max(s.east.ends(old.peers()[0].node, s.id), s.east.ends(old.peers()[1].node, s.id))
	s.until("the next leader to commit", func() bool { return s.world.oracle.truth(s.id).topHW[0] > offset })
	s.sleep(sec)
	without, with, err := s.auditCopies(append(old.peers(), old), offset)
	if err != nil || without.Verdict != audit.Unknown || with.Verdict != audit.Committed {
		s.world.found("I70", "the audit of offset %d says %v without %s and %v with it (error %v)", offset, without.Outcome, old.name, with.Outcome, err)
	}
}

// auditCopies copies the disks to files, which audits need, and audits them without and with the last.
func (s script) auditCopies(machines []*machine, offset core.Offset) (without, with audit.Acked, err error) {
	root, err := os.MkdirTemp("", "lockstep-sim")
	if err != nil {
		return without, with, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(root)) }()
	var dirs []string
	for i, m := range machines {
		dirs = append(dirs, filepath.Join(root, m.name))
		err = errors.Join(err, m.copyDisk(dirs[i]))
	}
	ask := func(dirs []string) audit.Acked {
		site := audit.Site{Cluster: s.east.id, Dirs: dirs}
		defer site.Close()
		acked, failed := audit.Ack(context.Background(), []audit.Source{site.Ask}, audit.Query{Topic: s.id.Topic.String(), Offset: offset})
		err = errors.Join(err, failed)
		return acked
	}
	without, with = ask(dirs[:len(dirs)-1]), ask(dirs)
	return without, with, err
}

func (m *machine) copyDisk(dir string) error {
	v, err := files.Open(files.Options{Dir: dir, Cluster: m.site.id, Broker: m.node, SegmentBytes: 4 << 20, Retention: -1, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		return err
	}
	for _, one := range m.disks[0].history {
		one.apply(v)
	}
	return v.Close()
}
