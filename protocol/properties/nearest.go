package properties

import "strings"

// Nearest returns the known name that is fewest edits away from name, ignoring case; "" if all need more than maxEdits.
func Nearest(name string, known []string, maxEdits int) string {
	name = strings.ToLower(name)
	best, least := "", maxEdits+1
	for _, candidate := range known {
		if len(name) > len(candidate)+maxEdits {
			continue
		}
		if d := distance(name, candidate); d < least {
			best, least = candidate, d
		}
	}
	return best
}

// distance is the Levenshtein distance.
func distance(a, b string) int {
	row := make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := range len(a) {
		corner := row[0]
		row[0] = i + 1
		for j := range len(b) {
			change := corner
			if a[i] != b[j] {
				change++
			}
			corner = row[j+1]
			row[j+1] = min(change, row[j]+1, row[j+1]+1)
		}
	}
	return row[len(b)]
}
