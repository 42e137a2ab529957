package config

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"lockstep/actors/core/access"
	"lockstep/protocol/properties"
)

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// hasVolume reports whether dir holds the data of one broker, or of a whole cluster.
func hasVolume(dir string) bool {
	return firstMatch(dir, "log/meta", "broker-*/log/meta") != ""
}

func firstMatch(dir string, patterns ...string) string {
	for _, pattern := range patterns {
		if matches, _ := fs.Glob(os.DirFS(dir), pattern); len(matches) > 0 {
			return matches[0]
		}
	}
	return ""
}

// shellSyntax finds quotes, a home directory, a variable, a trailing comment or a second path, none of which is interpreted.
var shellSyntax = regexp.MustCompile(`^["'“‘~\[]|\$\{|^\$|\s[#;]|[\s;]\.?/`)

// checkNewDir refuses to format a directory that belongs to Kafka, or whose name is probably a mistake.
func (c *Config) checkNewDir(dir string) error {
	if hasVolume(dir) {
		return nil
	}
	flag := c.flag("--data-dir", dir)
	segment := "*-[0-9]*/" + strings.Repeat("[0-9]", 20) + ".log"
	if found := firstMatch(dir, "meta.properties", "__cluster_metadata-0", "recovery-point-offset-checkpoint", segment); found != "" {
		return fmt.Errorf("%s %q contains Apache Kafka data (%s), which clusterd cannot read; nothing was changed. Use an empty directory and copy the topics with a mirror", flag, dir, found)
	}
	if shellSyntax.MatchString(dir) && !exists(dir) {
		return fmt.Errorf("%s %q: quotes, ~, variables and comments are not interpreted in a path; write plain paths separated by commas, or create the directory if this is its name", flag, dir)
	}
	return nil
}

// checkNotAbandoned keeps a variable that was meant for Kafka from replacing an existing cluster with an empty one.
func (c *Config) checkNotAbandoned(defaultDir string) {
	if hasVolume(defaultDir) && !slices.ContainsFunc(c.DataDir, hasVolume) {
		c.report.fail("%s would start an empty cluster, but %s already holds one; choose with --data-dir", c.flag("--data-dir", ""), defaultDir)
	}
}

// trimItems cleans up a list flag that was written as "a, b,". A path that exists as written is kept, spaces included.
func trimItems(list []string) []string {
	var items []string
	for _, item := range list {
		if !exists(item) {
			item = strings.TrimSpace(item)
		}
		if item != "" {
			items = append(items, item)
		}
	}
	return items
}

// warnOfMissingSecrets names items of --mirror-secrets that match nothing. They may appear later, so this is no error.
func (c *Config) warnOfMissingSecrets() {
	for _, item := range c.MirrorSecrets {
		item, server := properties.SplitPlace(item)
		if server == "" && c.Set[access.AuthorizerClass] == "" {
			c.report.warn("%s %q: without an authorizer, any client can have a mirror send this secret to a server of its choice; append =HOST to pin it to the source", c.flag("--mirror-secrets", item), item)
		}
		name, isEnv := strings.CutPrefix(item, "env:")
		if _, set := os.LookupEnv(name); isEnv && !set || filepath.IsAbs(item) && !exists(item) {
			c.report.warn("%s %q does not exist", c.flag("--mirror-secrets", item), item)
		}
	}
}
