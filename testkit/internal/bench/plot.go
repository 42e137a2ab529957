package bench

import (
	"fmt"
	"html"
	"slices"
	"strings"
)

const ourColour, peerColour = "#3b7dc4", "#c4c4c4"

func svg(title string, height int, body string) string {
	return fmt.Sprintf(`<svg xmlns="http://www.w3.org/2000/svg" width="920" height="%d" font-family="sans-serif" font-size="12">
<rect width="100%%" height="100%%" fill="white"/><text x="10" y="22" font-size="14" font-weight="bold">%s</text>
%s</svg>
`, height, html.EscapeString(title), body)
}

// barChart draws each median as a bar from zero and the range of its samples as a line.
func barChart(title string, rows []row) string {
	const left, width, top, step = 390.0, 320.0, 40, 24
	longest := 1e-9
	for _, r := range rows {
		longest = max(longest, slices.Max(r.Samples))
	}
	x := func(value float64) float64 { return left + width*value/longest }
	var b strings.Builder
	for i, r := range rows {
		low, high, colour := x(slices.Min(r.Samples)), x(slices.Max(r.Samples)), ourColour
		if r.Peer {
			colour = peerColour
		}
		label := strings.TrimSuffix(figure(r.Median)+" "+r.Unit+", "+r.relative(), ", ")
		fmt.Fprintf(&b, `<g transform="translate(0 %d)"><text x="10" y="13">%s</text>`, top+step*i, html.EscapeString(r.Name))
		fmt.Fprintf(&b, `<rect x="%.0f" width="%.1f" height="18" fill="%s"/><path d="M%.1f 9H%.1f" stroke="black"/>`, left, x(r.Median)-left, colour, low, high)
		fmt.Fprintf(&b, `<text x="%.1f" y="13">%s</text></g>`+"\n", high+8, html.EscapeString(label))
	}
	return svg(title, top+step*len(rows), b.String())
}

// warmUpChart draws throughput over time, with one panel and one scale per peer.
func warmUpChart(warmUps []warmUp) string {
	const width, height, panel = 170.0, 130.0, 225
	var b strings.Builder
	for i, w := range warmUps {
		peak := 1e-9
		for _, step := range w.Steps {
			peak = max(peak, step.Throughput)
		}
		fmt.Fprintf(&b, `<g transform="translate(%d 62)"><text y="-14">%s</text>`, 50+panel*i, html.EscapeString(w.Name))
		fmt.Fprintf(&b, `<path d="M0 0V%.0fH%.0f" fill="none" stroke="gray"/><polyline fill="none" stroke="black" points="`, height, width)
		for _, step := range w.Steps {
			fmt.Fprintf(&b, "%.1f,%.1f ", width*step.Seconds/w.last().Seconds, height*(1-step.Throughput/peak))
		}
		fmt.Fprintf(&b, `"/><g text-anchor="end"><text x="-5" y="5">%s</text><text x="-5" y="%.0f">0</text><text x="%.0f" y="%.0f">%.0f s</text></g></g>`+"\n",
			figure(peak), height+5, width, height+16, w.last().Seconds)
	}
	return svg("Throughput during the warm-up, MB/s", 220, b.String())
}
