package admin

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"

	"lockstep/protocol/messages"
)

// PartitionCopy is what a destination knows about its copy of one partition. -1 means unknown.
type PartitionCopy struct {
	Armed, ZeroRPO            bool
	ClaimTimeMs               int64
	Lag, SourceOffset, LogEnd int64

	Refused     bool   // the source has said that it does not wait for this copy
	Unconfirmed bool   // the source has not confirmed the copy since this process started
	Successor   string // the cluster that has taken over the topic from the source
	Skipped     int64  // offsets that the source deleted before they were copied
	Unproven    bool   // a site confirms records before they are on disk, or does not say
}

// Preview returns ARMED or UNARMED, and a sentence on what a failover would keep. T stands for the claim time.
func (p PartitionCopy) Preview() (class, kept string) {
	class, kept = p.preview()
	if p.Unproven && class == "ARMED" {
		kept = "UNPROVEN, a power loss can lose records; otherwise " + kept
	}
	if p.Skipped > 0 {
		kept += fmt.Sprintf("; %d offsets expired at the source before they were copied", p.Skipped)
	}
	return class, kept
}

func (p PartitionCopy) preview() (class, kept string) {
	p.Armed = p.Armed && !p.Refused
	switch lag := p.LastKnownLag(); {
	case p.Successor != "":
		return "UNARMED", fmt.Sprintf("nothing that was written since cluster %s took over", p.Successor)
	case p.Armed && p.Unconfirmed && p.ClaimTimeMs > 0:
		return "ARMED", "every acks=all record acknowledged up to T, and all later ones unless the source released this mirror after T, another destination took over, or this site was restored from a backup"
	case p.Armed && p.ZeroRPO:
		return "ARMED", "every acks=all record acknowledged until now (RPO 0: the source releases only after the claim lease)"
	case p.Armed && p.ClaimTimeMs > 0:
		return "ARMED", "every acks=all record acknowledged up to T, and all later ones unless the source released this mirror after T or another destination took over"
	case p.Armed:
		return "ARMED", "every acks=all record since the source began gating this partition"
	case lag == 0:
		return "UNARMED", "all records as of the source's last response; acknowledgements were not gated"
	case lag > 0:
		return "UNARMED", fmt.Sprintf("all but %d records as of the source's last response; acknowledged records can be among them", lag)
	default:
		return "UNARMED", "the records mirrored so far; the lag is unknown"
	}
}

// LastKnownLag falls back to the source's last response while the source is unreachable.
func (p PartitionCopy) LastKnownLag() int64 {
	if p.Lag < 0 && p.SourceOffset >= 0 {
		return max(0, p.SourceOffset-p.LogEnd)
	}
	return p.Lag
}

// ApplicationPreview is what applications meet once a mirror's topics are writable at the destination. -1 means unknown.
type ApplicationPreview struct {
	Groups            []GroupPreview     `json:"groups"`
	Transactions      []OpenTransaction  `json:"abortedTransactions"`
	Resolutions       []Resolution       `json:"transactions"`
	Principals        []LockedPrincipal  `json:"lockedOutPrincipals"`
	UnprotectedTopics []UnprotectedTopic `json:"unprotectedTopics"`
	Unknown           []string           `json:"unknown"`
}

// GroupPreview is where a consumer group would resume in one partition.
type GroupPreview struct {
	Group         string `json:"group"`
	Topic         string `json:"topic"`
	Partition     int32  `json:"partition"`
	Offset        int64  `json:"offset"`
	SourceOffset  int64  `json:"sourceOffset"`
	RereadAtLeast int64  `json:"rereadAtLeast"`
	RereadAtMost  int64  `json:"rereadAtMost"`
	Note          string `json:"note"`
}

// OpenTransaction is a transaction that would abort.
type OpenTransaction struct {
	Topic       string `json:"topic"`
	Partition   int32  `json:"partition"`
	ProducerID  int64  `json:"producerId"`
	FirstOffset int64  `json:"firstOffset"`
}

// Resolution is what a move does with the transaction of one producer.
type Resolution struct {
	TransactionalID string   `json:"transactionalId"` // empty if it is unknown or hidden
	ProducerID      int64    `json:"producerId"`
	Outcome         string   `json:"outcome"` // COMMIT, ABORT or OPEN; NONE if no transaction is open
	Topics          []string `json:"topics"`
	Problem         string   `json:"problem"` // why the application is not covered, and the remedy
}

// Resolutions lists the transactions of a response to DescribeMetadata that involve a selected topic.
func Resolutions(report *messages.DescribeMirrorMetadataResponse, selects func(topic string) bool) []Resolution {
	list := []Resolution{}
	for _, r := range report.Resolutions {
		if slices.ContainsFunc(r.Topics, selects) {
			list = append(list, Resolution{r.TransactionalId, r.ProducerId, r.Outcome, r.Topics, r.Problem})
		}
	}
	return list
}

// previewResolutions adds what the selection changes, because the cluster previews a move of the whole mirror.
func previewResolutions(report *messages.DescribeMirrorMetadataResponse, selects func(topic string) bool) []Resolution {
	list := Resolutions(report, selects)
	for i, r := range list {
		if stays := slices.IndexFunc(r.Topics, func(topic string) bool { return !selects(topic) }); stays >= 0 && r.Problem == "" {
			list[i].Problem = fmt.Sprintf("it also writes to topic %q, which does not move; move all of its topics in one command", r.Topics[stays])
		}
	}
	return list
}

// LockedPrincipal is a user of the source who cannot log in or has no access at the destination.
type LockedPrincipal struct {
	Principal string `json:"principal"`
	Reason    string `json:"reason"`
}

// UnprotectedTopic is a source topic whose records may be missing.
type UnprotectedTopic struct {
	Topic  string `json:"topic"`
	Reason string `json:"reason"`
}

// SettingDrift is a topic setting that differs from the source's.
type SettingDrift struct {
	Topic       string `json:"topic"`
	Name        string `json:"name"`
	SourceValue string `json:"sourceValue"`
	LocalValue  string `json:"localValue"`
	Reason      string `json:"reason"`
}

// PreviewApplications reads a response to DescribeMetadata, keeping the groups and transactions of the selected topics.
func PreviewApplications(report *messages.DescribeMirrorMetadataResponse, selects func(topic string) bool) ApplicationPreview {
	p := ApplicationPreview{[]GroupPreview{}, []OpenTransaction{}, previewResolutions(report, selects), []LockedPrincipal{}, []UnprotectedTopic{}, append([]string{}, report.Unknown...)}
	for _, g := range report.Groups {
		if selects(g.Topic) {
			p.Groups = append(p.Groups, GroupPreview(g))
		}
	}
	for _, t := range report.Transactions {
		if selects(t.Topic) {
			p.Transactions = append(p.Transactions, OpenTransaction{t.Topic, t.Partition, t.ProducerId, t.FirstOffset})
		}
	}
	for _, principal := range report.Principals {
		p.Principals = append(p.Principals, LockedPrincipal(principal))
	}
	for _, t := range report.UnprotectedTopics {
		p.UnprotectedTopics = append(p.UnprotectedTopics, UnprotectedTopic(t))
	}
	return p
}

// UnknownApplications is the preview when DescribeMetadata has failed.
func UnknownApplications(err error) ApplicationPreview {
	return PreviewApplications(&messages.DescribeMirrorMetadataResponse{Unknown: []string{"what applications will meet: " + err.Error()}}, nil)
}

// GroupTotal is how many records of one topic a group would read again.
type GroupTotal struct {
	Group      string `json:"group"`
	Topic      string `json:"topic"`
	Partitions int    `json:"partitions"`
	Rereads    string `json:"rereads"` // a number, a range or "unknown"
	Note       string `json:"note"`
}

// GroupTotals sums the partitions of each group and topic, which arrive in that order.
func (p ApplicationPreview) GroupTotals() (totals []GroupTotal) {
	for rest := p.Groups; len(rest) > 0; {
		total := GroupTotal{Group: rest[0].Group, Topic: rest[0].Topic}
		least, most, unknown := int64(0), int64(0), false
		for ; len(rest) > 0 && rest[0].Group == total.Group && rest[0].Topic == total.Topic; rest = rest[1:] {
			g := rest[0]
			least, most, unknown = least+g.RereadAtLeast, most+g.RereadAtMost, unknown || g.RereadAtMost < 0
			total.Note = cmp.Or(total.Note, g.Note)
			total.Partitions++
		}
		switch {
		case unknown:
			total.Rereads = "unknown"
		case least == most:
			total.Rereads = strconv.FormatInt(most, 10)
		default:
			total.Rereads = fmt.Sprintf("%d to %d", least, most)
		}
		totals = append(totals, total)
	}
	return totals
}
