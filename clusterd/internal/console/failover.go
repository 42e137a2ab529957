package console

import (
	"fmt"
	"slices"

	"lockstep/protocol/admin"
	"lockstep/protocol/messages"
)

// maxPreviewRows bounds each list of a preview. clusterctl prints them whole.
const maxPreviewRows = 100

var failoverCommands = &condition{remedies: []step{previewFailover, switchOver, failOver}}

type readiness struct {
	Mirrors       []mirrorPreview `json:"mirrors"`
	HiddenMirrors int             `json:"hiddenMirrors"`
	Applications  []admin.Problem `json:"applications"`
}

type mirrorPreview struct {
	Mirror       string                         `json:"mirror"`
	Source       string                         `json:"source"`
	Verdict      string                         `json:"verdict"`
	Headline     string                         `json:"headline"`
	Warnings     []admin.Problem                `json:"warnings"`
	Topics       excerpt[topicPreview]          `json:"topics"`
	Groups       excerpt[admin.GroupTotal]      `json:"groups"`
	Transactions excerpt[admin.OpenTransaction] `json:"abortedTransactions"`
	Resolutions  excerpt[admin.Resolution]      `json:"transactions"`
	Settings     excerpt[admin.SettingDrift]    `json:"settingsDrift"`
	Principals   excerpt[admin.LockedPrincipal] `json:"lockedOutPrincipals"`
	Unknown      excerpt[string]                `json:"unknown"`
	Commands     []admin.Remedy                 `json:"commands"`
}

type excerpt[T any] struct {
	Total int `json:"total"`
	Rows  []T `json:"rows"`
}

func excerptOf[T any](rows []T) excerpt[T] {
	return excerpt[T]{len(rows), append([]T{}, rows[:min(len(rows), maxPreviewRows)]...)}
}

type topicPreview struct {
	Topic       string           `json:"topic"`
	State       admin.Protection `json:"state"`
	Class       string           `json:"class"`
	ClaimTimeMs int64            `json:"claimTimeMs"`
	Kept        string           `json:"kept"`
}

// preview takes its rows from report, which has passed the client's ACLs, and its verdict from the unfiltered one.
func (v view) preview(m mirrorFacts, report, unfiltered *metadataReport) mirrorPreview {
	r := v.routeOf(m)
	var topics []topicPreview
	var exposed, doubtful int
	for _, t := range v.topics {
		if t.inbound != r || !t.readOnly {
			continue
		}
		row := v.previewTopic(t)
		if row.Class != "ARMED" || row.State == admin.ProtectionLost {
			exposed++
		} else if row.State != admin.ProtectionFull {
			doubtful++
		}
		if v.sees(t) {
			topics = append(topics, row)
		}
	}
	var settings []admin.SettingDrift
	for _, s := range report.Settings {
		settings = append(settings, admin.SettingDrift(s))
	}
	apps := admin.PreviewApplications(report, func(string) bool { return true })
	commands := &finding{route: r, condition: failoverCommands}
	p := mirrorPreview{Mirror: r.mirror, Source: r.source, Verdict: "CHECK", Topics: excerptOf(topics), Groups: excerptOf(apps.GroupTotals()),
		Transactions: excerptOf(apps.Transactions), Resolutions: excerptOf(apps.Resolutions), Settings: excerptOf(settings), Principals: excerptOf(apps.Principals),
		Unknown: excerptOf(apps.Unknown), Commands: v.remedies(commands, nil),
		Warnings: v.problems(v.sortedFindings(func(f *finding) bool {
			return f.route == r && (f.state == "" || f.rootCause()) || f.condition == unreadable
		}))}
	switch {
	case exposed > 0:
		p.Verdict, p.Headline = "LOSS_POSSIBLE", fmt.Sprintf("A failover now can lose acknowledged records of %s", count(exposed, "topic"))
	case doubtful > 0:
		p.Headline = fmt.Sprintf("Check before you fail over: protection is not confirmed for %s", count(doubtful, "topic"))
	case len(p.Warnings)+len(unfiltered.Principals)+len(unfiltered.Settings)+len(unfiltered.Unknown) > 0,
		slices.ContainsFunc(unfiltered.Resolutions, func(r messages.DescribeMirrorMetadataResponseResolution) bool { return r.Problem != "" }):
		p.Headline = "The mirrored topics are complete, but check the findings below"
	default:
		p.Verdict, p.Headline = "READY", "Ready: a failover now keeps every record acknowledged with acks=all"
	}
	return p
}

// previewTopic treats a topic as one partition that is armed only if all are.
func (v view) previewTopic(t *topic) topicPreview {
	row := topicPreview{Topic: t.name, State: t.decisive.state, Class: "UNARMED", ClaimTimeMs: -1, Kept: "nothing: the topic is not mirrored"}
	if t.copied == nil {
		return row
	}
	facts := t.copied.Copy()
	whole := admin.PartitionCopy{Armed: len(t.copied.Partitions) > 0, ZeroRPO: t.copied.ZeroRPO, ClaimTimeMs: t.copied.T.Clock, SourceOffset: -1,
		Unconfirmed: facts.Unheard(), Refused: facts.Refused, Successor: string(t.copied.Successor), Unproven: !facts.Proven}
	for _, p := range t.copied.Partitions {
		part := admin.PartitionCopy{Lag: p.Lag, SourceOffset: int64(p.SourceOffset), LogEnd: int64(p.DestinationOffset)}
		whole.Armed, whole.Lag = whole.Armed && p.Armed, addLag(whole.Lag, part.LastKnownLag())
		whole.Skipped += p.Skipped.Total
	}
	if row.Class, row.Kept = whole.Preview(); whole.ClaimTimeMs > 0 {
		row.ClaimTimeMs = whole.ClaimTimeMs
	}
	return row
}
