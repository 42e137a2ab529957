package ctl

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"
)

// A command on more than maxListed topics prints summaries instead of a line for each. Its JSON has every topic.

// barInterval is the time between two lines of a progress bar.
const barInterval = 2 * time.Second

// bracketed names a few topics in full, and abridges many.
func bracketed(names []string) string {
	if len(names) <= maxListed {
		return fmt.Sprint(names)
	}
	return someOf(slices.Sorted(slices.Values(names)))
}

// abridged joins descriptions of topics, up to maxListed of them.
func abridged(texts []string) string {
	if len(texts) <= maxListed {
		return strings.Join(texts, ", ")
	}
	return someOf(texts)
}

func setOf(names []string) map[string]bool {
	set := make(map[string]bool, len(names))
	for _, name := range names {
		set[name] = true
	}
	return set
}

// topicNote is a warning or an error about a topic.
type topicNote struct {
	topic string
	note  error
}

// folded keeps only the first of many notes that differ in nothing but their topic, and adds which others it applies to.
func folded(notes []topicNote) (list []error) {
	reason := func(n topicNote) string {
		return strings.ReplaceAll(strings.ReplaceAll(n.note.Error(), "topic "+n.topic, ""), strconv.Quote(n.topic), "")
	}
	alike, seen := map[string][]string{}, map[string]bool{}
	notes = slices.DeleteFunc(slices.Clone(notes), func(n topicNote) bool { // a wait notes the same at every poll
		repeated := seen[n.note.Error()]
		seen[n.note.Error()] = true
		return repeated
	})
	for _, n := range notes {
		alike[reason(n)] = append(alike[reason(n)], n.topic)
	}
	for _, n := range notes {
		switch topics := alike[reason(n)]; {
		case len(topics) <= maxListed:
			list = append(list, n.note)
		case topics[0] == n.topic:
			list = append(list, fmt.Errorf("%w\nThe same applies to %d other topics: %s", n.note, len(topics)-1, bracketed(topics[1:])))
		}
	}
	return list
}

func warningOf(topic, text string) topicNote {
	return topicNote{printable(topic), errors.New("Warning: topic " + printable(topic) + ": " + printable(text))}
}

func printFolded(w io.Writer, notes []topicNote) {
	for _, note := range folded(notes) {
		fmt.Fprintln(w, note)
	}
}

func countPhases(topics map[string]bool, phases map[string]string) map[string]int {
	counts := map[string]int{}
	for name := range topics {
		counts[phases[name]]++
	}
	return counts
}

// progressBar shows how many topics are done, and counts the others by phase.
func progressBar(total int, waiting map[string]int) string {
	const width = 20
	done := total
	var counts []string
	for _, phase := range slices.Sorted(maps.Keys(waiting)) {
		done -= waiting[phase]
		counts = append(counts, fmt.Sprintf("%d %s", waiting[phase], printable(cmp.Or(phase, "not listed yet"))))
	}
	filled := width * done / total
	bar := fmt.Sprintf("[%s%s] %d of %d topics", strings.Repeat("#", filled), strings.Repeat(".", width-filled), done, total)
	if len(counts) > 0 {
		bar += "; waiting for " + strings.Join(counts, ", ")
	}
	return bar
}
