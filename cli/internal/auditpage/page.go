// Package auditpage renders an audit report as one HTML file, and reads it back.
package auditpage

import (
	"bytes"
	"cmp"
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"html/template"
	"slices"

	"lockstep/actors/audit"
)

//go:embed page.html
var source string

var layout = template.Must(template.New("report").Funcs(template.FuncMap{
	"time": audit.FormatTime, "label": Label, "share": ProtectedShare, "length": Length, "offsets": Offsets, "details": Details, "chain": Chain, "isLedger": IsLedger,
}).Parse(source))

const (
	dataStart = `<script type="application/json" id="report">`
	sumStart  = "<!-- sha256 of the above: "
)

type incident struct {
	Topic string
	audit.Interval
}

type page struct {
	audit.Report
	WrittenMs, FromMs, ToMs int64
	Incidents               []incident
	Covered, Ledgers        int
}

// Percent places a time on the axis that all timelines share.
func (p page) Percent(from, to int64) string {
	return fmt.Sprintf("%.3f", 100*float64(to-from)/float64(max(p.ToMs-p.FromMs, 1)))
}

// Render returns the page. It embeds the report as JSON and ends with its own checksum.
func Render(r audit.Report, nowMs int64) ([]byte, error) {
	p := page{Report: r, WrittenMs: nowMs}
	for _, t := range r.Topics {
		p.FromMs, p.ToMs = min(cmp.Or(p.FromMs, t.FromMs), t.FromMs), max(p.ToMs, t.ToMs)
		if t.Verdict == audit.Protected {
			p.Covered++
		}
		for _, in := range t.Intervals {
			if in.State != audit.Protected {
				p.Incidents = append(p.Incidents, incident{t.Name, in})
			}
		}
	}
	for _, h := range r.Heads {
		if IsLedger(h) {
			p.Ledgers++
		}
	}
	slices.SortStableFunc(p.Incidents, func(a, b incident) int { return cmp.Compare(a.FromMs, b.FromMs) })
	var out bytes.Buffer
	err := layout.Execute(&out, p)
	return withSum(out.Bytes()), err
}

func withSum(body []byte) []byte {
	return fmt.Appendf(slices.Clip(body), "%s%s -->\n", sumStart, audit.Hash(body))
}

// Parse returns the report in a page, and whether the page fails its checksum.
func Parse(html []byte) (r audit.Report, edited bool, err error) {
	_, data, found := bytes.Cut(html, []byte(dataStart))
	if !found {
		return r, false, errors.New("not an audit report: pass a file written by clusterctl audit report --out")
	}
	if err := json.NewDecoder(bytes.NewReader(data)).Decode(&r); err != nil {
		return r, false, fmt.Errorf("the report's data is damaged: %w", err)
	}
	body, _, _ := bytes.Cut(html, []byte(sumStart))
	return r, !bytes.Equal(withSum(body), html), nil
}
