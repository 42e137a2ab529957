// Package ctl implements clusterctl, the administration tool of a clusterd. Under the
// names kafka-cluster-mirrors and kafka-cluster-mirrors.sh it is the KIP's tool, with the KIP's flags.
package ctl

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/alecthomas/kong"
	"github.com/willabides/kongplete"
)

// Exit codes: 0 done, 1 error, 2 checked and not as wanted.
const (
	exitError    = 1
	exitUnwanted = 2
)

// errUnwanted marks the outcome of a check that was carried out and did not find what was wanted.
var errUnwanted = errors.New("check failed")

type program struct {
	Version versionFlag `help:"Print the version and exit."`

	Status     statusCommand     `cmd:"" help:"Show whether a site's topics are protected now, and how to fix what is wrong. Exits with code 2 unless all are."`
	Mirrors    mirrorsCommand    `cmd:"" help:"Manage cluster mirrors (same flags as kafka-cluster-mirrors.sh)."`
	Doctor     doctorCommand     `cmd:"" help:"Check a site and the connections of its mirrors to their sources."`
	Targets    targetsCommand    `cmd:"" help:"Compare the destinations of a lost source and recommend a failover target."`
	Topics     topicsCommand     `cmd:"" help:"List, create, describe, alter and delete topics."`
	Produce    produceCommand    `cmd:"" help:"Write each line of standard input to a topic, with acks=all."`
	Consume    consumeCommand    `cmd:"" help:"Print the records of a topic, one per line."`
	Groups     groupsCommand     `cmd:"" help:"Show consumer groups and their lag."`
	Users      usersCommand      `cmd:"" help:"List, set and delete SCRAM users."`
	ACLs       aclsCommand       `cmd:"" name:"acls" help:"List, add and remove ACLs, including those on mirrors."`
	Brokers    brokersCommand    `cmd:"" help:"List, stop and start brokers, or add, drain, remove and replace nodes."`
	Partitions partitionsCommand `cmd:"" help:"Recover offline partitions that have no eligible leader."`
	Audit      auditCommand      `cmd:"" help:"Prove from the journals what was acknowledged, protected and decided. Exits with code 2 unless the verdict is good."`
	Journal    journalCommand    `cmd:"" help:"Dump, verify and rebuild journals."`
	Completion completionCommand `cmd:"" help:"Print a shell completion script."`
}

// mirrorsProgram is the same tool under the KIP's name.
type mirrorsProgram struct {
	Version versionFlag `help:"Print the version and exit."`

	mirrorsCommand
}

// Main runs the command line of this process and exits with its status.
func Main() { os.Exit(run(os.Args, os.Stdout, os.Stderr)) }

func run(args []string, stdout, stderr io.Writer) int {
	code, _ := Host{}.Run(args, stdout, stderr) // the error has been printed
	return code
}

// Run runs a command line. It returns the exit code, and the error that it has printed.
func (h Host) Run(args []string, stdout, stderr io.Writer) (int, error) {
	name := filepath.Base(args[0])
	var grammar any = &program{}
	if strings.TrimSuffix(name, ".sh") == "kafka-cluster-mirrors" {
		grammar = &mirrorsProgram{}
	}
	ended := -1
	parser, err := kong.New(grammar, kong.Name(name), kong.UsageOnError(), kong.Writers(stdout, stderr),
		kong.Exit(func(code int) { ended = code }), kong.BindTo(stdout, (*io.Writer)(nil)), kong.Bind(h))
	if err != nil {
		panic(err) // the grammar is ours
	}
	if kongplete.Complete(parser); ended >= 0 {
		return ended, nil // the shell asked for completions
	}
	if len(args) == 1 && len(parser.Model.Children) > 0 {
		// kong's own error names only the first five commands.
		var commands []string
		for _, command := range parser.Model.Children {
			commands = append(commands, command.Name)
		}
		fmt.Fprintf(stderr, "%s: expected a command: %s; see %[1]s --help\n", name, strings.Join(commands, ", "))
		return exitError, nil
	}
	ctx, err := parser.Parse(args[1:])
	if ended >= 0 {
		return ended, nil // --help
	}
	if err == nil {
		err = ctx.Run()
	}
	switch {
	case err == nil:
		return 0, nil
	case errors.Is(err, errUnwanted):
		fmt.Fprintln(stderr, err)
		return exitUnwanted, err
	default:
		fmt.Fprintf(stderr, "%s: %v\n", name, err)
		return exitError, err
	}
}
