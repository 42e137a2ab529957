package properties

import (
	"fmt"
	"strings"
	"testing"
)

func TestCheckNATSRefusals(t *testing.T) {
	for text, want := range map[string]string{
		"lockstep.nats.url=nats://u:hunter2@a":                     "journal",
		"mirror.lockstep.nats.url=a,hunter2@b":                     "journal",
		"lockstep.nats.url=http://a":                               "scheme",
		"lockstep.nats.creds.file=/secrets/a":                      "set lockstep.nats.url",
		"lockstep.nats.ca.file=/elsewhere/ca.pem":                  "--mirror-secrets",
		"lockstep.nats.url=a\nlockstep.nats.password=${env:OTHER}": "--mirror-secrets",
	} {
		kv, err := Parse(text)
		if err == nil {
			err = CheckNATS(kv, &Places{})
		}
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: got %v, want %q", text, err, want)
		}
	}
	const stored = "nats://u:hunter2@a"
	if n, err := ReadNATS(map[string]string{NATSURLSetting: stored}, &Places{}); err != nil || n.URL != stored {
		t.Errorf("a URL that is already stored: %q, %v", n.URL, err)
	}
}

func FuzzNATSURLHidesItsPassword(f *testing.F) {
	for _, seed := range [][2]string{{"nats://u:", ""}, {"", "://"}, {"nats://a,tls://u:1/", ",@"}, {"u:%", "#"}} {
		f.Add(seed[0], seed[1])
	}
	f.Fuzz(func(t *testing.T, before, after string) {
		url := before + "hunter2" + after + "@host:4222"
		_, err := NATSServers(url)
		if shown := fmt.Sprint(RedactURL(url), err); strings.Contains(shown, "hunter2") || !strings.Contains(shown, "host:4222") {
			t.Errorf("%q is shown as %q", url, shown)
		}
	})
}
