package ctl

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"

	"lockstep/protocol/admin"
	"lockstep/protocol/messages"
)

type metadataReport = messages.DescribeMirrorMetadataResponse

// maxListed is how many entries of one list the text output shows.
const maxListed = 20

// metadataSync is the metadata sync of one mirror as JSON.
type metadataSync struct {
	Method        string               `json:"method"`
	Tasks         []syncTask           `json:"tasks"`
	SettingsDrift []admin.SettingDrift `json:"settingsDrift"`
	Warnings      []openingWarning     `json:"warnings"`

	mirror string
}

type syncTask struct {
	Name             string        `json:"name"`
	State            string        `json:"state"`
	LastSuccessAgeMs int64         `json:"lastSuccessAgeMs"` // -1: never
	Error            string        `json:"error"`
	SkippedCount     int32         `json:"skippedCount"`
	Skipped          []skippedItem `json:"skipped"`
}

type skippedItem struct {
	Item   string `json:"item"`
	Reason string `json:"reason"`
}

type openingWarning struct {
	Topic            string `json:"topic"`
	CleanupSuspended bool   `json:"cleanupSuspended"`
	Offsets          string `json:"offsets"`
}

func (c *mirrorsCommand) metadataSyncOf(mirror string, report *metadataReport) *metadataSync {
	m := &metadataSync{mirror: mirror, Method: report.Method, SettingsDrift: []admin.SettingDrift{}, Warnings: []openingWarning{}}
	for _, t := range report.Tasks {
		task := syncTask{t.Name, t.State, t.LastSuccessAgeMs, t.Error, t.SkippedCount, []skippedItem{}}
		for _, s := range t.Skipped {
			task.Skipped = append(task.Skipped, skippedItem(s))
		}
		m.Tasks = append(m.Tasks, task)
	}
	for _, s := range report.Settings {
		if c.matches(s.Topic) {
			m.SettingsDrift = append(m.SettingsDrift, admin.SettingDrift(s))
		}
	}
	for _, w := range report.Warnings {
		if c.matches(w.Topic) {
			m.Warnings = append(m.Warnings, openingWarning(w))
		}
	}
	return m
}

// addMetadataSync attaches each mirror's metadata sync to its first row, since --json has always been an array of partitions.
func (c *mirrorsCommand) addMetadataSync(ctx context.Context, cl *admin.Client, rows []describeRow) {
	for i, row := range rows {
		if i > 0 && rows[i-1].Mirror == row.Mirror {
			continue
		}
		switch report, err := cl.DescribeMetadata(ctx, row.Mirror, false); {
		case errors.Is(err, admin.ErrNoMetadataSync):
			return
		case err != nil:
			printNote(c.warnings, "Warning: cannot describe the metadata sync of mirror %s: %s", row.Mirror, err)
		default:
			rows[i].MetadataSync = c.metadataSyncOf(row.Mirror, report)
		}
	}
}

func (c *mirrorsCommand) printMetadataSync(w io.Writer, rows []describeRow) {
	for _, row := range rows {
		m := row.MetadataSync
		if m == nil {
			continue
		}
		fmt.Fprintln(w)
		m.printTasks(w)
		for _, task := range m.Tasks {
			shown := task.Skipped[:min(len(task.Skipped), maxListed)]
			for _, s := range shown {
				printNote(w, "Skipped by %s: %s: %s", task.Name, s.Item, s.Reason)
			}
			if more := int(task.SkippedCount) - len(shown); more > 0 {
				printNote(w, "Skipped by %s: %d more; --json lists those that you may see", task.Name, more)
			}
		}
		if len(m.SettingsDrift) > 0 {
			printSection(w, "Settings that differ from the source (drift)", m.driftTable())
		}
		c.printOpeningWarnings(w, m)
	}
}

func (m *metadataSync) printTasks(w io.Writer) {
	t := table{heads: []string{"MIRROR", "METADATA", "STATE", "LAST-SUCCESS", "SKIPPED", "ERROR"}, limits: []int{30}, names: []int{0}}
	for _, task := range m.Tasks {
		age := "never"
		if task.LastSuccessAgeMs >= 0 {
			age = ago(task.LastSuccessAgeMs) + " ago"
		}
		t.add(m.mirror, task.Name, task.State, age, strconv.Itoa(int(task.SkippedCount)), task.Error)
	}
	t.print(w)
}

func (m *metadataSync) driftTable() table {
	t := table{heads: []string{"TOPIC", "SETTING", "SOURCE", "HERE", "REASON"}, limits: []int{40, 40, 20, 20}, names: []int{0}}
	for _, s := range m.SettingsDrift {
		t.add(s.Topic, s.Name, s.SourceValue, s.LocalValue, s.Reason)
	}
	return t
}

func printSection(w io.Writer, title string, t table) {
	total := len(t.rows)
	if total == 0 {
		fmt.Fprintf(w, "\n%s: none known\n", title)
		return
	}
	fmt.Fprintf(w, "\n%s:\n", title)
	t.rows = t.rows[:min(total, maxListed)]
	t.print(w)
	if total > maxListed {
		fmt.Fprintf(w, "and %d more; --json lists all\n", total-maxListed)
	}
}

func printNote(w io.Writer, format string, args ...any) {
	fmt.Fprintln(w, indented(printable(fmt.Sprintf(format, args...))))
}
