package auditpage

import (
	"bytes"
	"reflect"
	"testing"

	"lockstep/actors/audit"
)

func TestPageKeepsNamesAsTextAndNoticesEdits(t *testing.T) {
	const name = `"></script><img src=x>` + sumStart + dataStart
	report := audit.Report{History: []audit.Record{{Principal: name, Detail: name}},
		Topics: []audit.TopicCoverage{{Name: name, FromMs: 1, ToMs: 1e9, Intervals: []audit.Interval{
			{FromMs: 1, ToMs: 2, State: audit.Unprotected, Reason: name}, {FromMs: 2, ToMs: 1e9, State: audit.Protected}}}}}
	html, err := Render(report, 1e9)
	if err != nil || bytes.Contains(html, []byte("<img")) || !bytes.Contains(html, []byte("99.999%")) {
		t.Fatalf("%v\n%s", err, html)
	}
	if parsed, edited, err := Parse(html); err != nil || edited || !reflect.DeepEqual(parsed, report) {
		t.Errorf("parsed %+v, edited %v, error %v", parsed, edited, err)
	}
	if _, edited, _ := Parse(bytes.ReplaceAll(html, []byte("99.999%"), []byte("100%"))); !edited {
		t.Error("an edit of the visible page went unnoticed")
	}
}
