package config

import (
	"regexp"
	"slices"
	"strings"

	"lockstep/protocol/properties"
)

// value decodes an entry. The first release took the backslashes of this file literally, and its files hold regular
// expressions, distinguished names and JAAS strings that Java's decoding would change without an error.
func (f *File) value(e properties.Entry) string {
	switch {
	case e.Raw == e.Value || strings.HasSuffix(e.Key, ".password"):
	case hasLiteralBackslashes(e):
		f.report.warn(`%s: the backslashes in %s are not Java escapes and are kept as written; Kafka would drop them`, f.origin(e), properties.DisplayKey(e.Key))
		return e.Raw
	case strings.Contains(e.Raw, `\\`):
		f.report.warn(`%s: each \\ in %s is read as one backslash, as in Kafka`, f.origin(e), properties.DisplayKey(e.Key))
	}
	return e.Value
}

func hasLiteralBackslashes(e properties.Entry) bool {
	if strings.HasSuffix(e.Key, "sasl.jaas.config") {
		if _, _, err := properties.ParseLogin(e.Raw); err != nil {
			return false
		}
		_, _, err := properties.ParseLogin(e.Value)
		return err != nil || !escapesOnly(e.Value, `\"'`)
	}
	// A regular expression has no need for \, but needs \\, to match the escaped comma of a distinguished name.
	if strings.HasSuffix(e.Key, "ssl.principal.mapping.rules") && strings.Contains(e.Raw, `\\`) && escapesOnly(e.Value, ",") {
		return true
	}
	if strings.Contains(escape.ReplaceAllString(e.Raw, ""), "=") {
		// Whoever escapes for Java escapes every equals sign or none, so \= and \# belong to a distinguished name.
		return !escapesOnly(e.Raw, `\tnrfu :!`)
	}
	return !escapesOnly(e.Raw, `\tnrfu :!=#`)
}

var escape = regexp.MustCompile(`\\.`)

// escapesOnly reports whether every backslash in text is followed by one of the allowed characters.
func escapesOnly(text, allowed string) bool {
	return !slices.ContainsFunc(escape.FindAllString(text, -1), func(pair string) bool { return !strings.Contains(allowed, pair[1:]) })
}
