package config

import (
	"strings"
	"testing"
)

func TestNATSFollowsTheKafkaListeners(t *testing.T) {
	const public = "--insecure-listen --kafka-listen 0.0.0.0:9092 --advertise east:19092 "
	const sasl = "--kafka-listen SASL_PLAINTEXT://127.0.0.1:9192 --set sasl.enabled.mechanisms=SCRAM-SHA-512 "
	for args, want := range map[string]NATSPlan{
		"":                                      {Listen: "127.0.0.1:4222"},
		public:                                  {Listen: "0.0.0.0:4222", Host: "east", Secured: true},
		public + "--nats-listen 127.0.0.1:4222": {Listen: "127.0.0.1:4222"},
		public + "--nats-listen :5222":          {Listen: ":5222", Host: "east"},
		public + "--nats-url nats://shared":     {},
		sasl + "--nats-url nats://shared":       {Secured: true},
		sasl + "--nats-listen 192.0.2.1:4222":   {Listen: "192.0.2.1:4222", Secured: true},
		sasl + "--insecure-listen --kafka-listen [2001:db8::1]:9092": {Listen: "[2001:db8::1]:4222", Host: "2001:db8::1", Secured: true},
	} {
		c, err := load(t, strings.Fields(args)...)
		if got := c.PlanNATS(); err != nil || got != want {
			t.Errorf("%s: got %+v, %v; want %+v", args, got, err, want)
		}
		open := !want.Secured && !strings.HasPrefix(want.Listen, "127.")
		if warned := strings.Contains(strings.Join(c.report.warnings, ""), "forge"); warned != open {
			t.Errorf("%s: warnings %q", args, c.report.warnings)
		}
	}
}

func TestUnusableNetworkSettingsAreRefused(t *testing.T) {
	for args, want := range map[string]string{
		"--advertise 0.0.0.0":                     "wildcard",
		"--advertise [::]:9092":                   "wildcard",
		"--advertise 224.0.0.1:9092":              "multicast",
		"--advertise 192.0.2.300":                 "not a valid host",
		"--advertise east..example.org":           "not a valid host",
		"--advertise user@east:9092":              "not a valid host",
		"--nats-advertise nats://0.0.0.0:4222":    "wildcard",
		"--nats-advertise nats://u:1/hunter2@b:1": "percent-encoded",
		"--nats-listen 192.0.2.1:4222":            "--insecure-listen",
		"--nats-ca nats_test.go":                  "--nats-url",
		"--nats-url a --nats-creds missing":       "no such file",
		"--nats-url a --nats-cert nats_test.go":   "together",
	} {
		wantRefusal(t, args, want)
	}
	for _, host := range []string{"kafka_1", "123456789012", "east.example.org.", "2001:db8::1", "[fe80::1%eth0]:9092", "localhost:19092"} {
		if _, err := load(t, "--advertise", host); err != nil {
			t.Error(err)
		}
	}
}
