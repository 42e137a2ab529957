package security

import (
	"fmt"
	"net/netip"
	"strconv"
	"strings"

	"lockstep/protocol/properties"
)

// ParseConnectionOverrides reads max.connections.per.ip.overrides: address:number, separated by commas.
func ParseConnectionOverrides(list string) (map[netip.Addr]int, error) {
	overrides := map[netip.Addr]int{}
	for _, item := range properties.List(list) {
		colon := strings.LastIndexByte(item, ':')
		address, addressErr := netip.ParseAddr(strings.Trim(item[:max(colon, 0)], "[] "))
		limit, limitErr := strconv.Atoi(strings.TrimSpace(item[colon+1:]))
		if addressErr != nil || limitErr != nil || limit < 0 {
			return nil, fmt.Errorf("max.connections.per.ip.overrides %q: use address:number, as in 10.0.0.7:200, separated by commas; host names are not resolved", item)
		}
		overrides[address.Unmap()] = limit
	}
	return overrides, nil
}
