package pattern

import "strings"

// SplitAtCommas splits a list of patterns at commas, except those that are escaped or inside brackets, as in a{1,3}.
func SplitAtCommas(value string) (items []string) {
	start, depth := 0, 0
	add := func(end int) {
		if item := strings.TrimSpace(value[start:end]); item != "" {
			items = append(items, item)
		}
		start = end + 1
	}
	for i := 0; i < len(value); i++ {
		switch value[i] {
		case '\\':
			i++
		case '(', '[', '{':
			depth++
		case ')', ']', '}':
			depth = max(0, depth-1)
		case ',':
			if depth == 0 {
				add(i)
			}
		}
	}
	add(len(value))
	return items
}
