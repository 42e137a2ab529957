package front

import (
	"fmt"
	"slices"

	"lockstep/actors/core/pattern"
)

// maxPatterns is how many patterns one request may have: each is matched with every name, and a mirror keeps them.
const maxPatterns = 1000

// checkPatterns says why a request's patterns are not taken, "" if they are.
func checkPatterns(lists ...[]string) string {
	all := slices.Concat(lists...)
	if len(all) > maxPatterns {
		return fmt.Sprintf("%d patterns in one request; the limit is %d: use patterns that match several topics", len(all), maxPatterns)
	}
	for _, p := range all {
		if _, err := pattern.Compile(p); err != nil {
			return fmt.Sprintf("invalid pattern %.100q: %v", p, err)
		}
	}
	return ""
}
