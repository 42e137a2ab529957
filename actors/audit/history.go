package audit

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"lockstep/actors/core"
	"lockstep/journal"
	disk "lockstep/journal/audit"
	"lockstep/journal/log"
	"lockstep/journal/quorum"
)

const (
	// HistoryStreams is the prefix of the history's control streams, one for each day. They have no snapshots, so
	// their entries outlive the events that they describe.
	HistoryStreams = "control/history/"
	// Upgraded is the first action in the history of a site that had run without one.
	Upgraded = "HistoryStarted"
	// VolumeLost is the action that says a volume was replaced or has lost entries, and with them perhaps ledgers.
	VolumeLost = "VolumeLost"
)

// Record is one entry of a site's history: a decision of a machine, or a request with its result. It is stored as JSON.
type Record struct {
	Site      core.ClusterID `json:"site,omitempty"`
	Number    int64          `json:"number"`   // 0 for a decision from format 1
	Previous  string         `json:"previous"` // Hash of the record before it
	TimeMs    int64          `json:"timeMs"`
	Action    string         `json:"action"`
	Principal string         `json:"principal"` // empty if the site acted by itself
	Client    string         `json:"client,omitempty"`
	Result    string         `json:"result"`
	Mirror    string         `json:"mirror,omitempty"`
	Topics    []Topic        `json:"topics,omitempty"`
	Detail    string         `json:"detail,omitempty"`
	Omitted   int            `json:"omitted,omitempty"` // similar requests before this one that were over the rate limit
	Stream    journal.Stream `json:"stream,omitempty"`  // with Seq, the event of a decision
	Seq       journal.Seq    `json:"seq,omitempty"`
	// Incarnation identifies the destination's copy in a TopicRegistered.
	Incarnation string `json:"incarnation,omitempty"`
	// FirstPartition is the lowest index of the partitions that this site made in a PartitionsAdded.
	FirstPartition int32 `json:"firstPartition,omitempty"`

	hash string
}

// Decisions is the result of History.
type Decisions struct {
	Outcome
	Records []Record `json:"records"`
}

// History lists the control decisions and requests of the sites by time.
func History(ctx context.Context, sources []Source, q Query) (Decisions, error) {
	all, outcome, err := gather(ctx, sources, KindHistory, q, OK)
	result := Decisions{outcome, []Record{}}
	for _, e := range all {
		result.Records = append(result.Records, e.History...)
	}
	if err == nil && q.Mirror != "" && len(result.Problems) == 0 && !slices.ContainsFunc(all, func(e Evidence) bool { return e.HasMirror }) {
		err = fmt.Errorf("no mirror %q in this history: check the name", q.Mirror)
	}
	slices.SortStableFunc(result.Records, func(a, b Record) int { return cmp.Compare(a.TimeMs, b.TimeMs) })
	return result, err
}

// readHistory returns the stored records after checking their chain.
func (v *view) readHistory() (records []Record, err error) {
	names, err := v.control.Streams(HistoryStreams)
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		s, err := v.control.Stream(name)
		if err != nil {
			return nil, err
		}
		if err := readGapless(s, max(s.Dropped, s.Snapshot)+1, s.Last, nil, func(seq journal.Seq, payload []byte) error {
			r := Record{Site: v.site, hash: Hash(payload)}
			if err := json.Unmarshal(payload, &r); err != nil {
				return fmt.Errorf("entry %d of %s: %w", seq, name, err)
			}
			if n := len(records); n > 0 && r.Number != records[n-1].Number+1 {
				return fmt.Errorf("history record %d is missing", records[n-1].Number+1)
			} else if n > 0 && r.Previous != records[n-1].hash {
				return fmt.Errorf("history record %d was altered: the next one names another hash", r.Number-1)
			}
			records = append(records, r)
			return nil
		}); err != nil {
			return nil, fmt.Errorf("%s: %w", v.control.Path, err)
		}
	}
	return records, nil
}

func (v *view) history(_ context.Context, q Query, e *Evidence) error {
	records, err := v.readHistory()
	if err != nil {
		return err
	}
	switch {
	case len(records) == 0 || records[0].Action == Upgraded && q.SinceMs < records[0].TimeMs:
		e.Problems = append(e.Problems, fmt.Sprintf("%s: decisions from format 1 have no time or principal, and those in recycled segments are gone", v.site))
		old, err := v.untimedDecisions()
		if err != nil {
			return err
		}
		records = append(old, records...)
	case records[0].Number > 1 && q.SinceMs+q.UntilMs != 0 && q.SinceMs < records[0].TimeMs:
		e.Problems = append(e.Problems, fmt.Sprintf("%s: the history before %s has expired", v.site, FormatTime(records[0].TimeMs)))
	}
	e.Topics = v.selectTopics(q, records)
	for _, r := range records {
		e.HasMirror = e.HasMirror || r.Mirror == q.Mirror
		inPeriod := r.TimeMs == 0 || r.TimeMs >= q.SinceMs && (q.UntilMs == 0 || r.TimeMs <= q.UntilMs)
		if inPeriod && (q.Mirror == "" || q.Mirror == r.Mirror) && (q.Topic == "" || slices.ContainsFunc(r.Topics, q.selects)) {
			e.History = append(e.History, r)
		}
	}
	return nil
}

// untimedDecisions reads the control events that format 1 left in the segments, in the quorum's order.
func (v *view) untimedDecisions() ([]Record, error) {
	names, err := v.control.Streams("control/")
	if err != nil {
		return nil, err
	}
	topics := TopicNames{}
	for _, t := range v.topics {
		topics[t.ID] = t.Name
	}
	var records []Record
	for _, name := range slices.DeleteFunc(names, func(s journal.Stream) bool { return !HasDecisions(s) }) {
		s, err := v.control.Stream(name)
		if err != nil {
			return nil, err
		}
		if err := s.Frames(0, s.Last, func(f disk.Frame) error {
			if f.Type != log.RecordEntry || f.WallMs != 0 && !f.Copy {
				return nil
			}
			entry, err := s.Read(f)
			if r, ok := topics.Decision(name, entry); ok && entry.Note == 0 {
				place, seq := quorum.Place(entry)
				r.Site, r.Principal, r.Seq, r.Number = v.site, string(Unknown), seq, place.Seq
				records = append(records, r)
			}
			return err
		}); err != nil {
			return nil, err
		}
	}
	slices.SortFunc(records, func(a, b Record) int { return cmp.Compare(a.Number, b.Number) })
	for i := range records {
		records[i].Number = 0
	}
	return records, nil
}
