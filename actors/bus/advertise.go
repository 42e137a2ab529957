package bus

import (
	"cmp"
	"net"
	"strconv"
	"strings"

	"lockstep/protocol/properties"
)

// URL is the address that destinations connect to, without credentials.
func (b *Bus) URL() string { return properties.RedactURL(b.advertised("")) }

// AnonymousURL is the broker setting lockstep.nats.url. It is empty if a destination needs a Grant, so that one too old
// to ask for it uses the Kafka port instead of publishing floors that would be dropped.
func (b *Bus) AnonymousURL() string {
	if url := b.advertised(""); !b.options.Secured && !strings.Contains(url, "@") {
		return url
	}
	return ""
}

// advertised is the URL for a destination that reaches the Kafka port under kafkaHost, which may be empty.
func (b *Bus) advertised(kafkaHost string) string {
	if b.options.Advertise != "" || b.server == nil {
		return cmp.Or(b.options.Advertise, b.options.URL)
	}
	addr, ok := b.server.Addr().(*net.TCPAddr)
	if !ok {
		return "" // shutting down
	}
	if !addr.IP.IsUnspecified() {
		kafkaHost = ""
	}
	return "nats://" + net.JoinHostPort(cmp.Or(kafkaHost, b.options.AdvertiseHost, addr.IP.String()), strconv.Itoa(addr.Port))
}
