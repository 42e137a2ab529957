package ctl

import (
	"context"
	"fmt"
	"io"
	"strconv"

	"lockstep/protocol/admin"
)

// applicationPreview is what applications meet once the topics are writable here, as JSON. -1 means unknown.
type applicationPreview struct {
	admin.ApplicationPreview
	MetadataSync *metadataSync `json:"metadataSync"`
}

// previewApplications never fails: the preview of the records is still needed when this part is unavailable.
func (c *mirrorsCommand) previewApplications(ctx context.Context, cl *admin.Client) *applicationPreview {
	report, err := cl.DescribeMetadata(ctx, c.Mirror, true)
	if err != nil {
		return &applicationPreview{ApplicationPreview: admin.UnknownApplications(err)}
	}
	return &applicationPreview{admin.PreviewApplications(report, c.matches), c.metadataSyncOf(c.Mirror, report)}
}

func (p *applicationPreview) print(w io.Writer, failover bool) {
	if p.MetadataSync != nil {
		p.printSections(w, failover)
	}
	for _, text := range p.Unknown[:min(len(p.Unknown), maxListed)] {
		printNote(w, "Not known: %s", text)
	}
	if more := len(p.Unknown) - maxListed; more > 0 {
		printNote(w, "Not known: %d more; --json lists all", more)
	}
}

func (p *applicationPreview) printSections(w io.Writer, failover bool) {
	printSection(w, "Consumer groups", p.groupTable())
	if len(p.Groups) > 0 && !failover {
		printNote(w, "If the source responds, the final offsets are copied: groups re-read only what they have not committed.")
	}
	transactions := table{heads: []string{"TOPIC", "PARTITION", "PRODUCER-ID", "FIRST-OFFSET"}, limits: []int{40}, names: []int{0}}
	for _, t := range p.Transactions {
		transactions.add(t.Topic, strconv.Itoa(int(t.Partition)), number(t.ProducerID), number(t.FirstOffset))
	}
	printSection(w, "Open transactions that would abort", transactions)
	printResolutions(w, p.Resolutions)
	printSection(w, "Settings that differ from the source", p.MetadataSync.driftTable())
	principals := table{heads: []string{"PRINCIPAL", "REASON"}, limits: []int{60}, names: []int{0}}
	for _, principal := range p.Principals {
		principals.add(principal.Principal, principal.Reason)
	}
	printSection(w, "Principals that cannot log in or have no access here", principals)
	printNote(w, "Passwords are not compared.")
	topics := table{heads: []string{"TOPIC", "REASON"}, limits: []int{40}, names: []int{0}}
	for _, t := range p.UnprotectedTopics {
		topics.add(t.Topic, t.Reason)
	}
	printSection(w, "Source topics that are not protected", topics)
	fmt.Fprintln(w)
	p.MetadataSync.printTasks(w)
}

func (p *applicationPreview) groupTable() table {
	t := table{heads: []string{"GROUP", "TOPIC", "PARTITIONS", "RE-READS", "NOTE"}, limits: []int{40, 40}, names: []int{0, 1}}
	for _, g := range p.GroupTotals() {
		t.add(g.Group, g.Topic, strconv.Itoa(g.Partitions), g.Rereads, g.Note)
	}
	return t
}
