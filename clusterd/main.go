// Clusterd is one Kafka cluster in one process: several logical brokers, each with its own volume and
// listener, and mirrors to and from other clusters.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"slices"
	"syscall"

	"github.com/alecthomas/kong"
	"github.com/coreos/go-systemd/v22/journal"

	"lockstep/clusterd/config"
	"lockstep/clusterd/daemon"
	"lockstep/clusterd/demo"
)

type program struct {
	Version versionFlag `env:"-" help:"Print the version and exit."`

	Serve serve        `cmd:"" default:"withargs" help:"Run a cluster, or with --etcd one node of it (the default)."`
	Demo  demo.Command `cmd:"" help:"Start two clusters, kill one under load, fail over and back, and verify that no acknowledged record is lost."`

	RebuildEtcd rebuildEtcd `cmd:"" help:"Rebuild the emptied or restored etcd of a multi-node site from the journals of its running nodes."`
	Roll        rollCommand `cmd:"" help:"Replace the outdated pods of a site on Kubernetes. The Helm chart runs this as a Job."`
}

type serve struct {
	config.Config
	CheckConfig    bool `env:"-" help:"Check the flags, settings and files, and exit."`
	RefuseLoopback bool `env:"-" help:"Exit if every Kafka listener is on loopback. The image's default command sets this."`
}

var errLoopback = errors.New(`every Kafka listener is on loopback, which a published port of a container does not reach.
For a trial without authentication, add -p 127.0.0.1:9092-9094:9092-9094 before the image's name, and this after it:
  serve --kafka-listen 0.0.0.0:9092 --advertise 127.0.0.1 --insecure-listen
To stay on loopback, as with --network host, add only: serve`)

// Run serves until SIGTERM or SIGINT.
func (s *serve) Run(file *config.File, app *kong.Context) error {
	file.Into(&s.Config)
	if err := s.Check(); err != nil {
		return configError{err}
	}
	listeners, _ := s.Listeners() // Check has seen the errors
	if s.RefuseLoopback && !slices.ContainsFunc(listeners, func(l config.Listener) bool { return !l.Loopback() }) {
		return configError{errLoopback}
	}
	level := slog.LevelInfo
	if s.Debug {
		level = slog.LevelDebug
	}
	log := slog.New(slog.NewTextHandler(app.Stderr, &slog.HandlerOptions{Level: level}))
	s.LogNotices(log)
	if s.CheckConfig {
		log.Info("the configuration is valid")
		return nil
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, os.Interrupt)
	defer stop()
	defer notifyWhenStopping(ctx, log)()
	ignoreHangups(log)
	respectMemoryLimit(ctx, log)
	go limitHeapGrowth(ctx)
	return daemon.Run(ctx, s.Config, log, readyWriter{os.Stdout, log})
}

// Exit codes: 0 closed cleanly, 1 could not start or serve, wrong arguments included. The cluster itself ends the
// process with 3 when it gives up: panics over and over, or the control quorum lost.
const exitError = 1

func main() {
	var stderr io.Writer = os.Stderr
	if connected, _ := journal.StderrIsJournalStream(); connected {
		stderr = journalWriter{stderr}
	}
	os.Exit(run(os.Args[1:], os.Stdout, stderr))
}

func run(args []string, stdout, stderr io.Writer) int {
	ended := -1
	failed := func(err error) int {
		fmt.Fprintf(stderr, "clusterd: %v\n", err)
		if errors.As(err, new(configError)) && supervised() {
			return exitConfig
		}
		return exitError
	}
	file, err := config.ReadFile(args)
	if err != nil {
		return failed(configError{err})
	}
	var p program
	parser := kong.Must(&p, kong.Name("clusterd"), kong.Description("A Kafka cluster in one process or on several machines, mirrored synchronously to others."),
		kong.DefaultEnvars("LOCKSTEP"), kong.Writers(stdout, stderr), kong.Exit(func(code int) { ended = code }),
		kong.BindTo(stdout, (*io.Writer)(nil)), kong.Resolvers(file), kong.Bind(file))
	ctx, err := parser.Parse(args)
	if ended >= 0 {
		return ended // --help
	}
	if err != nil {
		return failed(configError{fmt.Errorf("%w; clusterd --help lists commands and flags", err)})
	}
	if err := ctx.Run(); err != nil {
		return failed(err)
	}
	return 0
}
