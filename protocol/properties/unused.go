package properties

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Unused returns the keys of a client file that Kgo does not apply, sorted and formatted for a message. Connection
// tuning, which cannot change the result of a command, is left out.
func Unused(kv map[string]string) []string {
	var names []string
	for _, name := range slices.Sorted(maps.Keys(kv)) {
		if !Follows(name) && !OfNoConsequence(name) {
			names = append(names, DisplayKey(name))
		}
	}
	return names
}

// checkUnused refuses an unknown key that was probably meant to secure the connection. Any other belongs to the
// application that shares the file.
func checkUnused(kv map[string]string, name string) error {
	if Follows(name) || about(name) || OfNoConsequence(name) {
		return nil
	}
	const protocol = "security.protocol"
	dotted := strings.ToLower(strings.NewReplacer("_", ".", "-", ".").Replace(name))
	if meant := Nearest(dotted, securityNames, 2); meant != "" && kv[meant] == "" {
		return fmt.Errorf("unknown setting %s; did you mean %s?", DisplayKey(name), meant)
	}
	if strings.HasSuffix(dotted, "."+protocol) && kv[protocol] == "" && !strings.EqualFold(kv[name], "PLAINTEXT") {
		return fmt.Errorf("%s is not read, so the connection would be plaintext; set %s without a prefix", DisplayKey(name), protocol)
	}
	return nil
}

// jvmTuning reports whether a security setting only concerns the JVM or a SASL mechanism that may not be the selected one.
func jvmTuning(name string) bool {
	return slices.ContainsFunc([]string{
		"sasl.kerberos.", "sasl.oauthbearer.", "sasl.login.refresh.", "sasl.login.retry.", "sasl.login.connect.", "sasl.login.read.",
		"ssl.keymanager.algorithm", "ssl.trustmanager.algorithm", "ssl.secure.random.implementation", "ssl.client.auth",
	}, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
}
