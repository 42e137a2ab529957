package ctl

import (
	"encoding/json"
	"fmt"

	"lockstep/actors/audit"
	"lockstep/actors/core"
	"lockstep/actors/core/highwater"
	"lockstep/actors/core/mirror"
)

// considerRange keeps the oldest folded range that committed the offset.
func (e *explanation) considerRange(payload []byte) error {
	var r audit.Range
	if err := json.Unmarshal(payload, &r); err != nil {
		return fmt.Errorf("read a folded ledger range: %w", err)
	}
	if offset := core.Offset(e.Offset); !r.Cut && r.From <= offset && offset < r.To && (e.Folded == nil || r.FirstMs < e.Folded.FirstMs) {
		e.Folded = &r
	}
	return nil
}

// useRange presents the range as one move of the high watermark if the ledger entry itself has expired.
func (e *explanation) useRange() {
	r := e.Folded
	if e.Entry != nil || r == nil {
		e.Folded = nil
		return
	}
	e.Mode, e.Entry = r.Mode, &highwater.HighWatermarkAdvanced{Stamp: -1, LeaderEpoch: r.Epoch, From: r.From, To: r.To, WallMs: r.LastMs}
	for mode, name := range modes {
		if name == r.Mode {
			e.Entry.Mode = mode
		}
	}
	for _, replica := range r.Replicas {
		e.Entry.Replicas = append(e.Entry.Replicas, highwater.LedgerReplica{Replica: replica, LEO: r.To})
	}
	for _, g := range r.Gates {
		for class := range mirror.ClassUnsynced + 1 {
			if class.String() == g.Class {
				e.Entry.Gates = append(e.Entry.Gates, highwater.LedgerGate{Cluster: g.Site, Mirror: g.Mirror, Epoch: -1, Floor: r.To, Class: int8(class)})
			}
		}
	}
}
