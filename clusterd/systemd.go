package main

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"regexp"
	"syscall"

	systemd "github.com/coreos/go-systemd/v22/daemon"
)

// exitConfig is EX_CONFIG. The unit does not restart after it, because the same configuration would fail again.
const exitConfig = 78

// configError is a mistake in the flags, the variables or the files that they name.
type configError struct{ error }

// supervised reports whether a unit of Type=notify started this process. Other callers rely on exit code 1.
func supervised() bool { return os.Getenv("NOTIFY_SOCKET") != "" }

func notify(log *slog.Logger, state string) {
	if _, err := systemd.SdNotify(false, state); err != nil {
		log.Warn("cannot notify systemd", "state", state, "err", err)
	}
}

// readyWriter tells systemd when the ready line is written, which is once every port is open.
type readyWriter struct {
	io.Writer
	log *slog.Logger
}

func (w readyWriter) Write(line []byte) (int, error) {
	notify(w.log, systemd.SdNotifyReady)
	return w.Writer.Write(line)
}

// journalWriter starts each line with the priority that journald reads from there. A line that slog did not write is an error.
type journalWriter struct{ io.Writer }

var (
	logLevel   = regexp.MustCompile(`^time=\S+ level=([A-Z]+)`)
	priorities = map[string]string{"DEBUG": "<7>", "INFO": "<6>", "WARN": "<4>", "ERROR": "<3>"}
)

func (w journalWriter) Write(text []byte) (int, error) {
	var out []byte
	for line := range bytes.Lines(text) {
		level := "ERROR"
		if m := logLevel.FindSubmatch(line); m != nil {
			level = string(m[1])
		}
		out = append(append(out, priorities[level]...), line...)
	}
	if _, err := w.Writer.Write(out); err != nil {
		return 0, err
	}
	return len(text), nil
}

// ignoreHangups keeps SIGHUP, which log rotation and certificate tools send, from ending the process.
func ignoreHangups(log *slog.Logger) {
	hangups := make(chan os.Signal, 1)
	signal.Notify(hangups, syscall.SIGHUP)
	go func() {
		for range hangups {
			log.Info("SIGHUP has no effect: certificates are reloaded when they change, and other settings need a restart")
		}
	}()
}

func notifyWhenStopping(ctx context.Context, log *slog.Logger) (cancel func() bool) {
	return context.AfterFunc(ctx, func() { notify(log, systemd.SdNotifyStopping) })
}
