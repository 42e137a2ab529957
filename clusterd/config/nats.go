package config

import (
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
)

// natsSchemes are what a NATS client dials.
var natsSchemes = []string{"nats", "tls", "ws", "wss"}

// validateNATS looks at the addresses of NATS. A client given one that it cannot dial tries for ever, and the cluster
// would only be slower, without a word.
func (c *Config) validateNATS() error {
	var errs []error
	for _, l := range []struct{ flag, value string }{{"--nats-url", c.NATSURL}, {"--nats-advertise", c.NATSAdvertise}} {
		if l.value == "" {
			continue
		}
		for server := range strings.SplitSeq(l.value, ",") {
			if err := checkNATS(strings.TrimSpace(server)); err != nil {
				errs = append(errs, fmt.Errorf("%s %q: %w; use nats://host:port, separated by commas", c.flag(l.flag, ""), l.value, err))
			}
		}
	}
	if strings.Contains(c.NATSURL, "@") && c.NATSAdvertise == "" {
		errs = append(errs, fmt.Errorf("%s contains credentials, which Kafka clients could read as lockstep.nats.url: set --nats-advertise to the URL that mirrors should use", c.flag("--nats-url", "")))
	}
	return errors.Join(errs...)
}

func checkNATS(server string) error {
	if !strings.Contains(server, "://") {
		server = "nats://" + server
	}
	u, err := url.Parse(server)
	switch {
	case err != nil:
		return fmt.Errorf("invalid URL")
	case !slices.Contains(natsSchemes, u.Scheme):
		return fmt.Errorf("scheme %q is not one of %s", u.Scheme, strings.Join(natsSchemes, ", "))
	case u.Hostname() == "" || strings.Count(u.Host, ":") > 1 && u.Host[0] != '[':
		return fmt.Errorf("the URL has no host")
	case u.Port() != "" && !validPort(u.Port()):
		return fmt.Errorf("port %q is not a number from 1 to 65535", u.Port())
	case u.Path != "" && u.Path != "/" || u.RawQuery != "" || u.Fragment != "":
		return fmt.Errorf("unexpected %q after the address", strings.TrimPrefix(server, u.Scheme+"://"+u.Host))
	}
	return nil
}

func validPort(text string) bool {
	_, port, err := splitPort("host:" + text)
	return err == nil && port > 0
}
