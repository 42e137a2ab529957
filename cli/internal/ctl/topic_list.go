package ctl

import (
	"fmt"
	"io"
	"regexp"
	"regexp/syntax"
	"slices"
	"strings"
	"unicode"

	"github.com/alecthomas/kong"

	"lockstep/actors/core/pattern"
)

// topicList is a flag that holds topic names and regular expressions. It may be repeated.
type topicList []string

var (
	spacedAlternative = regexp.MustCompile(`\s*\|\s*`)
	// shellGlob finds a star that repeats one plain character, as in "orders-*".
	shellGlob = regexp.MustCompile(`(^|(?:^|[^\\])[A-Za-z0-9_-])\*`)
	notInName = regexp.MustCompile(`[^A-Za-z0-9._-]`)
)

// Decode implements kong.MapperValue.
func (l *topicList) Decode(ctx *kong.DecodeContext) error {
	var text string
	if err := ctx.Scan.PopValueInto("topics", &text); err != nil {
		return err
	}
	items, err := parseTopicList(text)
	if err == nil && len(items) == 0 && ctx.Value.Name != "exclude" {
		// An unset shell variable must not turn a command for some topics into one for all.
		err = fmt.Errorf("%q names no topic: give names or patterns, or '.*' for all topics", text)
	}
	*l = append(*l, items...)
	return err
}

// parseTopicList splits at commas, semicolons and white space, none of which a topic name can contain. Inside
// brackets they belong to the pattern, as in "t[0-9]{1,3}".
func parseTopicList(text string) (items []string, err error) {
	text = spacedAlternative.ReplaceAllString(strings.ReplaceAll(text, `\,`, ","), "|")
	depth, start := 0, 0
	for i, r := range text {
		switch {
		case strings.ContainsRune("([{", r):
			depth++
		case strings.ContainsRune(")]}", r):
			depth--
		case depth <= 0 && (r == ',' || r == ';' || unicode.IsSpace(r)):
			items, start = append(items, text[start:i]), i+len(string(r))
		}
	}
	items = slices.DeleteFunc(append(items, text[start:]), func(item string) bool { return item == "" })
	for _, item := range items {
		if err := checkTopicPattern(item); err != nil {
			return nil, err
		}
	}
	return items, nil
}

func checkTopicPattern(item string) error {
	if shellGlob.MatchString(item) {
		return fmt.Errorf("%q looks like a shell wildcard, but patterns are regular expressions: write %q (or {0,} to repeat one character)", item, shellGlob.ReplaceAllString(item, "$1.*"))
	}
	if _, err := pattern.Compile(item); err != nil {
		return fmt.Errorf("%q is not a valid regular expression: %w", item, err)
	}
	tree, err := syntax.Parse(item, syntax.Perl)
	if err != nil {
		return err
	}
	if bad := impossibleLiteral(tree); bad != "" {
		return fmt.Errorf("%q contains %q, which no topic name can contain: remove it", item, bad)
	}
	if tree.Op == syntax.OpCharClass && strings.Contains(item, ",") {
		return fmt.Errorf("%q is a character class, not a list: remove the brackets", item)
	}
	return nil
}

func impossibleLiteral(re *syntax.Regexp) string {
	if re.Op == syntax.OpLiteral {
		return notInName.FindString(string(re.Rune))
	}
	for _, sub := range re.Sub {
		if bad := impossibleLiteral(sub); bad != "" {
			return bad
		}
	}
	return ""
}

// selectTopics returns a function that reports whether an item matches a whole name. An empty list matches every name.
func selectTopics(items []string) func(name string) bool {
	list := pattern.NewList(items)
	return func(name string) bool { return len(list) == 0 || list.Match(name) }
}

// warnUnmatched names the items that match none of the topics, because a typo must not look like success.
func warnUnmatched(w io.Writer, items, topics []string, where string) {
	for _, item := range items {
		if !slices.ContainsFunc(topics, pattern.NewMatcher(item).Match) {
			fmt.Fprintf(w, "Warning: %q matches no topic %s\n", item, where)
		}
	}
}
