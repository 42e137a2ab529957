package config

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"

	"lockstep/actors/core/access"
	"lockstep/protocol/properties"
)

// NATSPlan is how the site offers NATS to its destinations.
type NATSPlan struct {
	Listen  string // empty with an external server
	Host    string // advertised in place of the host of Listen, if set
	Secured bool   // destinations need credentials from the Kafka port
}

// PlanNATS derives the NATS set-up from the Kafka listeners, so that NATS is as reachable and as protected as they are.
func (c *Config) PlanNATS() NATSPlan {
	listeners, _ := c.Listeners() // Check reports the errors
	plan := NATSPlan{Listen: c.NATSListen, Secured: c.Set[access.AuthorizerClass] != "" ||
		slices.ContainsFunc(listeners, func(l Listener) bool { return l.Protocol.TLS() || l.Protocol.SASL() })}
	host, port, err := net.SplitHostPort(c.NATSListen)
	if err != nil || len(listeners) == 0 {
		return plan
	}
	public := listeners[max(0, slices.IndexFunc(listeners, func(l Listener) bool { return !loopback(l.host) }))]
	follows := c.natsDefaulted && !loopback(public.host)
	if follows {
		// A port that opens by default is never anonymous, even with --insecure-listen.
		plan.Listen, plan.Secured = net.JoinHostPort(public.host, port), true
	}
	if follows || unspecified(host) {
		plan.Host, _ = public.Advertised(0, 0)
	}
	return plan
}

// validateNATS looks at the addresses of NATS. A client given one that it cannot dial tries for ever, and the cluster
// would only be slower, without a word.
func (c *Config) validateNATS() error {
	var errs []error
	for _, l := range []struct{ flag, value string }{{"--nats-url", c.NATSURL}, {"--nats-advertise", c.NATSAdvertise}} {
		servers, err := properties.NATSServers(l.value)
		for _, server := range servers {
			if why := undialable(server.Hostname()); why != "" && l.flag == "--nats-advertise" {
				err = errors.New(why)
			}
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("%s %q: %w; use nats://host:port, separated by commas", c.flag(l.flag, ""), properties.RedactURL(l.value), err))
		}
	}
	if strings.Contains(c.NATSURL, "@") && c.NATSAdvertise == "" {
		errs = append(errs, fmt.Errorf("%s contains credentials, which would be handed to mirrors as lockstep.nats.url: set --nats-advertise to the URL that mirrors should use", c.flag("--nats-url", "")))
	}
	if host, _, _ := net.SplitHostPort(c.NATSListen); !loopback(host) && !c.PlanNATS().Secured {
		c.report.warn("anyone who can publish on this site's NATS can forge replication progress; enable TLS or SASL on a Kafka listener to require credentials")
	}
	return errors.Join(append(errs, c.validateNATSFiles()...)...)
}

func (c *Config) validateNATSFiles() (errs []error) {
	for _, f := range []struct{ flag, path string }{{"--nats-ca", c.NATSCA}, {"--nats-cert", c.NATSCert}, {"--nats-key", c.NATSKey}, {"--nats-creds", c.NATSCreds}} {
		if f.path == "" {
			continue
		}
		if c.NATSURL == "" {
			errs = append(errs, fmt.Errorf("%s applies to an external NATS server: set --nats-url, or remove it; the embedded server needs no files", c.flag(f.flag, "")))
		} else if _, err := os.Stat(f.path); err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", c.flag(f.flag, ""), err))
		}
	}
	if (c.NATSCert == "") != (c.NATSKey == "") {
		errs = append(errs, errors.New("--nats-cert and --nats-key must be set together"))
	}
	return errs
}

// undialable says why no client could connect to an advertised host. Names are not resolved, because the clients' DNS
// may differ from ours.
func undialable(host string) string {
	if ip, err := netip.ParseAddr(host); err == nil {
		if ip = ip.Unmap(); ip.IsUnspecified() || ip.IsMulticast() || ip == netip.AddrFrom4([4]byte{255, 255, 255, 255}) {
			return "clients cannot connect to a wildcard, multicast or broadcast address"
		}
		return ""
	}
	badLabel := func(label string) bool { return label == "" || len(label) > 63 || label[0] == '-' }
	// A container's default host name can consist of digits alone, so only dotted numbers count as a mistyped address.
	mistypedIP := strings.Contains(host, ".") && strings.Trim(host, "0123456789.") == ""
	if !hostName.MatchString(host) || len(host) > 254 || mistypedIP || slices.ContainsFunc(strings.Split(strings.TrimSuffix(host, "."), "."), badLabel) {
		return "not a valid host name or IP address"
	}
	return ""
}
