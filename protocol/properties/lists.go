package properties

import (
	"errors"
	"fmt"
	"net"
	"regexp"
	"strconv"
	"strings"
)

// List splits a comma-separated value into its trimmed, non-empty items.
func List(value string) []string {
	var items []string
	for item := range strings.SplitSeq(value, ",") {
		if item = strings.TrimSpace(item); item != "" {
			items = append(items, item)
		}
	}
	return items
}

var (
	listenerScheme = regexp.MustCompile(`^[\w-]+://`)
	hostText       = regexp.MustCompile(`^[\w.:%-]+$`)
)

// BootstrapServers parses host:port pairs separated by commas. As in Kafka, a listener name such as PLAINTEXT:// may
// precede an address and has no meaning.
func BootstrapServers(value string) ([]string, error) {
	var servers []string
	for _, item := range List(value) {
		address := listenerScheme.ReplaceAllString(item, "")
		host, port, err := net.SplitHostPort(address)
		if n, portErr := strconv.ParseUint(port, 10, 16); err != nil || portErr != nil || n == 0 || !hostText.MatchString(host) {
			return nil, fmt.Errorf("%.200q is not host:port; separate addresses with commas, without quotes or comments", item)
		}
		servers = append(servers, address)
	}
	if len(servers) == 0 {
		return nil, errors.New("the list is empty; name at least one broker as host:port")
	}
	return servers, nil
}
