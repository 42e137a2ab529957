package console

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"lockstep/actors/core/access"
	"lockstep/protocol/admin"
	"lockstep/protocol/properties"
)

const (
	topicsNamed = 8
	// topicsPerCommand keeps a command short enough to paste. A wider pattern could select other topics.
	topicsPerCommand = 200
)

func (a *assessment) sortedFindings(keep func(*finding) bool) (list []*finding) {
	for _, f := range a.findings {
		if keep(f) {
			list = append(list, f)
		}
	}
	state := func(f *finding) admin.Protection { return cmp.Or(f.state, admin.ProtectionFull) }
	slices.SortFunc(list, func(x, y *finding) int {
		return cmp.Or(causesFirst(x.condition, y.condition), cmp.Compare(y.severity, x.severity), state(x).Compare(state(y)), cmp.Compare(len(y.topics), len(x.topics)),
			cmp.Compare(x.code, y.code), cmp.Compare(x.mirror, y.mirror), cmp.Compare(x.subject, y.subject),
			cmp.Compare(x.title, y.title), cmp.Compare(x.source, y.source), cmp.Compare(x.destination, y.destination))
	})
	return list
}

func (v view) problems(findings []*finding) []admin.Problem {
	list := []admin.Problem{}
	for _, f := range findings {
		list = append(list, v.problem(f))
	}
	return list
}

func (v view) problem(f *finding) admin.Problem {
	words := v.words(f)
	p := admin.Problem{Code: f.code, Severity: f.severity.String(), Mirror: f.mirror, Source: f.source, Title: words.Replace(f.title),
		Detail: words.Replace(f.detail), TopicCount: len(f.topics)}
	if f.mirror == "" || v.seesMirror(f.mirror) {
		p.Reason = f.reasons[nil]
	}
	names := []string{}
	for _, t := range f.topics {
		if len(names) < topicsPerCommand && v.sees(t) {
			if names = append(names, t.name); p.Reason == "" && f.reasons[t] != "" {
				p.Reason = t.name + ": " + f.reasons[t]
			}
		}
	}
	p.Topics, p.Remedies = names[:min(len(names), topicsNamed)], v.remedies(f, names)
	if f.isApplication() {
		if promotions := v.promotions(f); len(promotions) > 0 {
			p.Remedies = promotions
		}
	}
	return p
}

func (f *finding) isApplication() bool {
	return f.condition == mixedStreams || f.condition == mixedTransactions
}

// promotions are the commands that make an application's topics SYNC. Only their destination has any.
func (v view) promotions(app *finding) (list []admin.Remedy) {
	for _, f := range v.sortedFindings(func(f *finding) bool { return f.condition == asyncCopy || f.condition == notMirrored }) {
		if part := f.only(app.topics...); len(part.topics) > 0 {
			list = append(list, v.problem(part).Remedies...)
		}
	}
	return list
}

// only narrows a finding to some topics.
func (f *finding) only(topics ...*topic) *finding {
	part := &finding{findingKey: f.findingKey, reasons: f.reasons}
	for _, t := range topics {
		if _, affected := f.reasons[t]; affected {
			part.topics = append(part.topics, t)
		}
	}
	return part
}

// words fills in a condition's texts. A Replacer makes one pass, so a name that looks like a placeholder stays as it is.
func (v view) words(f *finding) *strings.Replacer {
	subject := f.subject
	switch {
	case f.condition == mixedTransactions && (subject == "" || !v.asker.May(access.Describe, access.TransactionalID, subject)):
		subject = "a producer"
	case (f.condition == mixedStreams || f.condition == groupAtTwoSites) && !v.asker.May(access.Describe, access.Group, subject):
		subject = "(name hidden)"
	case f.isApplication(), f.condition == groupAtTwoSites:
		subject = strconv.Quote(subject)
	}
	return strings.NewReplacer("{site}", v.site, "{source}", f.source, "{destination}", f.destination, "{mirror}", f.mirror,
		"{topics}", count(len(f.topics), "topic"), "{subject}", subject, "{timeout}", v.failoverTimeout())
}

func (v view) remedies(f *finding, topics []string) (list []admin.Remedy) {
	var patterns, quoted []string
	for _, name := range topics {
		patterns, quoted = append(patterns, regexp.QuoteMeta(name)), append(quoted, admin.ShellQuote(name))
	}
	mirror := ""
	if f.mirror != "" {
		mirror = " " + flag("--mirror", f.mirror)
	}
	arguments := strings.NewReplacer("{connect}", v.kafkaFlags, "{http}", v.httpFlags, "{subject}", admin.ShellQuote(f.subject),
		" {--mirror}", mirror, "{--topics}", flag("--topics", strings.Join(patterns, ",")), "{--exclude}", flag("--exclude", strings.Join(patterns, ",")),
		"{each-topic}", `"$topic"`, "{other-site}", v.otherSite(f.mirror))
	for _, s := range v.advice(f) {
		remedy := admin.Remedy{Text: v.words(f).Replace(s.text), Command: arguments.Replace(s.command)}
		loops := strings.Contains(s.command, "{each-topic}")
		if loops {
			remedy.Command = fmt.Sprintf("for topic in %s; do %s; done", strings.Join(quoted, " "), remedy.Command)
		}
		switch {
		case !loops && !strings.Contains(s.command, "{--topics}") && !strings.Contains(s.command, "{--exclude}"):
		case len(topics) == 0:
			remedy.Text, remedy.Command = remedy.Text+" (Your ACLs hide the topics that the command would name.)", ""
		case len(topics) < len(f.topics):
			remedy.Text += fmt.Sprintf(" (This covers %d of the %d topics.)", len(topics), len(f.topics))
		}
		list = append(list, remedy)
	}
	return list
}

// otherSite has what --pair needs to reach the other site: its address unless this site has the mirror, and the files
// for a site that is secured.
func (v view) otherSite(mirror string) (flags string) {
	m, secured := v.mirrorNamed(mirror), strings.Contains(v.kafkaFlags, admin.ClientProperties)
	otherSecured := secured
	if m != nil {
		protocol, _ := properties.MirrorSetting(m.Config, "security.protocol")
		otherSecured = !strings.EqualFold(cmp.Or(protocol, "PLAINTEXT"), "PLAINTEXT")
	} else {
		flags = ` --source-server "${OTHER_SITE:?}"`
	}
	if otherSecured {
		flags += ` --source-config "${SOURCE_PROPERTIES:?}"`
	}
	if otherSecured && m == nil {
		flags += ` --mirror-config "${MIRROR_PROPERTIES:?}"`
	}
	if secured {
		flags += ` --reverse-config "${FAILBACK_MIRROR_PROPERTIES:?}"`
	}
	return flags
}

// flag uses the form with "=" for a value that would otherwise be read as another flag.
func flag(name, value string) string {
	if strings.HasPrefix(value, "-") {
		return name + "=" + admin.ShellQuote(value)
	}
	return name + " " + admin.ShellQuote(value)
}
