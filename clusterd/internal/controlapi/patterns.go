package controlapi

import (
	"fmt"
	"slices"
	"strings"

	"lockstep/actors/core/pattern"
	"lockstep/protocol/wire"
)

// maxPatterns bounds the patterns of one request, because a mirror keeps them and matches each against every name.
const maxPatterns = 1000

// checkPatterns returns why a request's patterns are refused, or "".
func checkPatterns(lists ...[]string) string {
	all := slices.Concat(lists...)
	if len(all) > maxPatterns {
		return fmt.Sprintf("%d patterns in one request; the limit is %d: use patterns that match several topics", len(all), maxPatterns)
	}
	for _, p := range all {
		if wire.LegalName(strings.ReplaceAll(p, `\.`, ".")) {
			continue // a name is a valid pattern, and a mirror may register thousands
		}
		if _, err := pattern.Compile(p); err != nil {
			return fmt.Sprintf("invalid pattern %.100q: %v", p, err)
		}
	}
	return ""
}
