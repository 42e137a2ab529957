package ctl

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strconv"

	"lockstep/protocol/admin"
)

// applicationPreview is what applications meet once the topics are writable here, as JSON. -1 means unknown.
type applicationPreview struct {
	Groups            []groupPreview     `json:"groups"`
	Transactions      []openTransaction  `json:"abortedTransactions"`
	Principals        []lockedPrincipal  `json:"lockedOutPrincipals"`
	UnprotectedTopics []unprotectedTopic `json:"unprotectedTopics"`
	Unknown           []string           `json:"unknown"`
	MetadataSync      *metadataSync      `json:"metadataSync"`
}

type groupPreview struct {
	Group         string `json:"group"`
	Topic         string `json:"topic"`
	Partition     int32  `json:"partition"`
	Offset        int64  `json:"offset"`
	SourceOffset  int64  `json:"sourceOffset"`
	RereadAtLeast int64  `json:"rereadAtLeast"`
	RereadAtMost  int64  `json:"rereadAtMost"`
	Note          string `json:"note"`
}

type openTransaction struct {
	Topic       string `json:"topic"`
	Partition   int32  `json:"partition"`
	ProducerID  int64  `json:"producerId"`
	FirstOffset int64  `json:"firstOffset"`
}

type lockedPrincipal struct {
	Principal string `json:"principal"`
	Reason    string `json:"reason"`
}

type unprotectedTopic struct {
	Topic  string `json:"topic"`
	Reason string `json:"reason"`
}

// previewApplications never fails: the preview of the records is still needed when this part is unavailable.
func (c *mirrorsCommand) previewApplications(ctx context.Context, cl *admin.Client) *applicationPreview {
	p := &applicationPreview{Groups: []groupPreview{}, Transactions: []openTransaction{}, Principals: []lockedPrincipal{},
		UnprotectedTopics: []unprotectedTopic{}, Unknown: []string{}}
	report, err := cl.DescribeMetadata(ctx, c.Mirror, true)
	if err != nil {
		p.Unknown = append(p.Unknown, "what applications will meet: "+err.Error())
		return p
	}
	p.MetadataSync, p.Unknown = c.metadataSyncOf(c.Mirror, report), append(p.Unknown, report.Unknown...)
	for _, g := range report.Groups {
		if c.selects(g.Topic) {
			p.Groups = append(p.Groups, groupPreview(g))
		}
	}
	for _, t := range report.Transactions {
		if c.selects(t.Topic) {
			p.Transactions = append(p.Transactions, openTransaction{t.Topic, t.Partition, t.ProducerId, t.FirstOffset})
		}
	}
	for _, principal := range report.Principals {
		p.Principals = append(p.Principals, lockedPrincipal(principal))
	}
	for _, t := range report.UnprotectedTopics {
		p.UnprotectedTopics = append(p.UnprotectedTopics, unprotectedTopic(t))
	}
	return p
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

// groupTable sums the partitions of each group and topic, which arrive in that order.
func (p *applicationPreview) groupTable() table {
	t := table{heads: []string{"GROUP", "TOPIC", "PARTITIONS", "RE-READS", "NOTE"}, limits: []int{40, 40}, names: []int{0, 1}}
	for rest := p.Groups; len(rest) > 0; {
		sum, partitions, unknown := groupPreview{Group: rest[0].Group, Topic: rest[0].Topic}, 0, false
		for ; len(rest) > 0 && rest[0].Group == sum.Group && rest[0].Topic == sum.Topic; rest = rest[1:] {
			g := rest[0]
			sum.RereadAtLeast += g.RereadAtLeast
			sum.RereadAtMost += g.RereadAtMost
			sum.Note, unknown = cmp.Or(sum.Note, g.Note), unknown || g.RereadAtMost < 0
			partitions++
		}
		reread := fmt.Sprintf("%d to %d", sum.RereadAtLeast, sum.RereadAtMost)
		if unknown {
			reread = "unknown"
		} else if sum.RereadAtLeast == sum.RereadAtMost {
			reread = number(sum.RereadAtMost)
		}
		t.add(sum.Group, sum.Topic, strconv.Itoa(partitions), reread, sum.Note)
	}
	return t
}
