package ctl

import (
	"cmp"
	"fmt"
	"io"
	"time"

	"lockstep/journal/quarantine"
)

type journalQuarantine struct {
	dataDirs
	JSON    bool `name:"json" help:"Print JSON."`
	Records bool `help:"Print the quarantined records, one JSON object per line."`
}

// Run lists the ranges of every directory. Their files hold record batches as they stood in the log.
func (c *journalQuarantine) Run(w io.Writer) error {
	rows := []quarantine.Range{}
	t := table{heads: []string{"TIME", "TOPIC", "PARTITION", "FROM", "TO", "MIRROR", "SOURCE-EPOCH", "LEADER-EPOCH", "BYTES", "RESULT", "REASON", "FILE"}, names: []int{5}, spare: []int{8, 6, 7}, texts: 2}
	bad := 0
	for _, dir := range c.DataDir {
		list, err := quarantine.List(dir)
		if err != nil {
			return fmt.Errorf("--data-dir %s: %w", dir, err)
		}
		for _, r := range list {
			rows = append(rows, r)
			result := "intact"
			if r.Problem != "" {
				result, bad = r.Problem, bad+1
			}
			t.add(r.Time.Format(time.RFC3339), cmp.Or(r.TopicName, r.Topic), fmt.Sprint(r.Partition), fmt.Sprint(r.From), fmt.Sprint(r.To), r.Mirror,
				fmt.Sprint(r.SourceEpoch), fmt.Sprint(r.LeaderEpoch), fmt.Sprint(r.Bytes), result, r.Reason, r.Path)
		}
	}
	var err error
	switch {
	case c.Records:
		err = printQuarantined(w, rows)
	case c.JSON:
		err = printJSON(w, rows)
	case len(rows) == 0:
		fmt.Fprintf(w, "No quarantined records found in %d volume(s)\n", len(c.DataDir))
	default:
		t.print(w)
	}
	if err == nil && bad > 0 {
		return fmt.Errorf("%d of %d quarantined ranges: %w", bad, len(rows), errUnwanted)
	}
	return err
}
