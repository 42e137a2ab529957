package daemon

import (
	"net"
	"strconv"
	"strings"

	"lockstep/actors/broker"
)

// flagSettings returns what DescribeConfigs shows of a broker besides the settings table.
func (d *Daemon) flagSettings(b *broker.Broker, lines []net.Listener) map[string]string {
	var bound, advertised []string
	for i, l := range d.listeners {
		at := l.Addresses[b.ID()]
		bound = append(bound, l.Name+"://"+lines[i].Addr().String())
		advertised = append(advertised, l.Name+"://"+net.JoinHostPort(at.Host, strconv.Itoa(int(at.Port))))
	}
	number := strconv.Itoa(int(b.ID()))
	return map[string]string{
		"lockstep.nats.url": d.bus.AnonymousURL(), "node.id": number, "broker.id": number,
		"listeners": strings.Join(bound, ","), "advertised.listeners": strings.Join(advertised, ","),
		"log.dirs": b.Dir(),
	}
}
