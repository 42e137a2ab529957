package controller

import (
	"maps"
	"slices"

	"lockstep/actors/core"
)

// SaveCheckpoints stores what metadata sync must remember across a restart. The controller does not interpret the
// values. Answered with Done.
type SaveCheckpoints struct {
	Ref    core.RequestID
	Values map[string]string // an empty value deletes its key
}

// LoadCheckpoints is answered with CheckpointsLoaded.
type LoadCheckpoints struct{ Ref core.RequestID }

// CheckpointsLoaded holds every stored checkpoint by key.
type CheckpointsLoaded struct {
	Ref    core.RequestID
	Values map[string]string
}

// ReplyTo names the request.
func (e CheckpointsLoaded) ReplyTo() core.RequestID { return e.Ref }

func (SaveCheckpoints) isCommand()  {}
func (LoadCheckpoints) isCommand()  {}
func (CheckpointsLoaded) isEffect() {}

func (s *State) saveCheckpoints(c SaveCheckpoints) (out outcome) {
	for _, key := range slices.Sorted(maps.Keys(c.Values)) {
		if value := c.Values[key]; value != s.checkpoints[key] {
			out.Events = append(out.Events, CheckpointSaved{Checkpoint: CheckpointRecord{Key: key, Value: append([]byte(nil), value...)}})
		}
	}
	return reply(out, Done{Ref: c.Ref})
}

func (s *State) loadCheckpoints(c LoadCheckpoints) outcome {
	return reply(outcome{}, CheckpointsLoaded{Ref: c.Ref, Values: maps.Clone(s.checkpoints)})
}

func (s *State) setCheckpoint(r CheckpointRecord) {
	if len(r.Value) == 0 {
		delete(s.checkpoints, r.Key)
	} else {
		s.checkpoints[r.Key] = string(r.Value)
	}
}

func (s *State) checkpointsInOrder() (records []CheckpointRecord) {
	for _, key := range slices.Sorted(maps.Keys(s.checkpoints)) {
		records = append(records, CheckpointRecord{Key: key, Value: []byte(s.checkpoints[key])})
	}
	return records
}
