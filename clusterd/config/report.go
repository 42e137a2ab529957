package config

import (
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// source orders the places a value can come from: the lowest wins.
type source int

const (
	fromFlag source = iota // or its LOCKSTEP_* variable
	fromFile
	fromKafkaEnv
	fromDefault
)

// origin is where a value was written.
type origin struct {
	source source
	where  string
}

func (o origin) String() string {
	if o.where == "" {
		return "--set or LOCKSTEP_SET"
	}
	return o.where
}

// report collects what the operator should hear about the configuration.
type report struct {
	origins    map[string]origin // by setting name, "--flag", or "--flag item" for one item of a list
	parsed     bool              // by kong, so a flag without an origin was given explicitly
	errs       []error
	warnings   []string
	noEffect   []string
	envApplied []string
	envIgnored []string
}

func (r *report) fail(format string, args ...any) {
	r.errs = append(r.errs, fmt.Errorf(format, args...))
}

func (r *report) warn(format string, args ...any) {
	r.warnings = append(r.warnings, fmt.Sprintf(format, args...))
}

func (r *report) setOrigin(name string, o origin) {
	if r.origins == nil {
		r.origins = map[string]origin{}
	}
	r.origins[name] = o
}

// flag names a flag in an error: as the line or variable that supplied the value, if one did.
func (c *Config) flag(name, value string) string {
	for _, key := range []string{name + " " + value, name} {
		if o := c.report.origins[key]; o.where != "" {
			return o.where
		}
	}
	return name
}

// locate adds the origins of the settings that an error about a listener mentions.
func (c *Config) locate(l Listener, err error) error {
	var places []string
	for _, name := range slices.Sorted(maps.Keys(c.Set)) {
		base, why := c.base(name, []Listener{l})
		if o := c.report.origins[name]; why == "" && o.where != "" && strings.Contains(err.Error(), base) {
			places = append(places, o.where)
		}
	}
	if len(places) == 0 {
		return err
	}
	return fmt.Errorf("%s: %w", strings.Join(places, ", "), err)
}

// maxErrors keeps a file that is not a configuration at all from flooding the terminal.
const maxErrors = 100

var lineNumber = regexp.MustCompile(`: line (\d+)`)

// combine lists errors one per line, in file order.
func combine(errs ...error) error {
	joined := errors.Join(errs...)
	if joined == nil || !strings.Contains(joined.Error(), "\n") {
		return joined
	}
	lines := strings.Split(joined.Error(), "\n")
	total := len(lines)
	lines = lines[:min(total, maxErrors)]
	position := func(text string) (n int) {
		if match := lineNumber.FindStringSubmatch(text); match != nil {
			n, _ = strconv.Atoi(match[1])
		}
		return n
	}
	slices.SortStableFunc(lines, func(a, b string) int { return position(a) - position(b) })
	if total > maxErrors {
		lines = append(lines, fmt.Sprintf("and %d more", total-maxErrors))
	}
	return fmt.Errorf("%d configuration errors:\n  %s", total, strings.Join(lines, "\n  "))
}

// LogNotices logs what Check accepted but the operator may not expect. It never logs a secret.
func (c *Config) LogNotices(log *slog.Logger) {
	r := c.report
	for _, warning := range r.warnings {
		log.Warn("check the configuration", "reason", warning)
	}
	if len(r.envApplied) > 0 {
		log.Info("applied settings from the environment", "variables", strings.Join(r.envApplied, " "))
	}
	if len(r.envIgnored) > 0 {
		log.Info("ignored environment variables that are empty or not broker settings", "variables", strings.Join(r.envIgnored, ","))
	}
	if len(r.noEffect) > 0 {
		log.Warn("these Kafka settings have no effect in clusterd", "settings", strings.Join(slices.Compact(slices.Sorted(slices.Values(r.noEffect))), ","))
	}
}
