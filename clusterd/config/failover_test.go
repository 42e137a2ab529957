package config

import (
	"testing"
)

var twoListeners = []string{"--kafka-listen", "APPS://127.0.0.1:9092,127.0.0.1:9192", "--set", "listener.security.protocol.map=APPS:PLAINTEXT"}

func TestServiceListenerIsNeverTheFirst(t *testing.T) {
	_, list := loadListeners(t, append([]string{"--failover-mirror", "dr", "--service-listener", "apps", "--advertise", "shared,east"}, twoListeners...)...)
	if list[0].Service || list[0].told != "east" || !list[1].Service || list[1].told != "shared" {
		t.Errorf("got %#v", list)
	}
}

func TestFailoverFlagsAreChecked(t *testing.T) {
	for want, args := range map[string][]string{
		"is not a valid mirror name":           {"--failover-mirror", "a b"},
		"needs --failover-mirror":              append([]string{"--service-listener", "APPS"}, twoListeners...),
		"use one of APPS, PLAINTEXT":           append([]string{"--failover-mirror", "dr", "--service-listener", "APP"}, twoListeners...),
		"is the only listener, and it closes ": {"--failover-mirror", "dr", "--service-listener", "PLAINTEXT"},
	} {
		wantRefused(t, args, want)
	}
}
