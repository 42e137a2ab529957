package main

import (
	"bytes"
	"fmt"
	"io"
	"log/slog"
	"regexp"
	"strings"
	"testing"
)

func TestOnlyAConfigurationErrorStopsTheUnitFromRestarting(t *testing.T) {
	t.Setenv("NOTIFY_SOCKET", t.TempDir()+"/unused")
	for args, want := range map[string]int{
		"--set log.retention.hours=week": exitConfig,
		"--config /does/not/exist":       exitConfig,
		"--brokers x":                    exitConfig,
		// The address may come up later in the boot.
		"--insecure-listen --kafka-listen 192.0.2.1:9092": exitError,
	} {
		if code := run(append(strings.Fields(args), "--data-dir", t.TempDir()), io.Discard, io.Discard); code != want {
			t.Errorf("%s: exit code %d, want %d", args, code, want)
		}
	}
}

func TestJournalLinesStartWithTheirPriority(t *testing.T) {
	var out bytes.Buffer
	w := journalWriter{&out}
	log := slog.New(slog.NewTextHandler(w, &slog.HandlerOptions{Level: slog.LevelDebug}))
	log.Debug("a")
	log.Info("b level=ERROR")
	log.Warn("c\nd")
	log.Error("e")
	_, _ = fmt.Fprint(w, "clusterd: first\nsecond\n")
	if got := strings.Join(regexp.MustCompile(`(?m)^<\d>`).FindAllString(out.String(), -1), ""); got != "<7><6><4><3><3><3>" {
		t.Errorf("priorities %s in:\n%s", got, &out)
	}
}

func TestTheImageRefusesToBeUnreachable(t *testing.T) {
	args := []string{"--check-config", "--refuse-loopback", "--data-dir", t.TempDir()}
	var out bytes.Buffer
	if code := run(args, io.Discard, &out); code != exitError {
		t.Fatalf("exit code %d", code)
	}
	advice := regexp.MustCompile(`serve (--.*)`).FindStringSubmatch(out.String())[1]
	if code := run(append(args, strings.Fields(advice)...), io.Discard, &out); code != 0 {
		t.Errorf("the advice fails: %s", &out)
	}
}
