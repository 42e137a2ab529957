package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"time"

	"github.com/alecthomas/kong"

	"lockstep/actors/broker"
	"lockstep/actors/core"
	"lockstep/clusterd/config"
)

type rebuildEtcd struct {
	config.EtcdFlags
	File           string           `name:"config" placeholder:"FILE" help:"A node's properties file, for its etcd flags."`
	InsecureListen bool             `help:"Allow an unencrypted connection to an etcd that is not on loopback."`
	WithoutNode    []core.ReplicaID `env:"-" placeholder:"ID" help:"Do not wait for this node or use its journal. Control events that only it holds are lost. Repeatable."`
	Wait           time.Duration    `env:"-" default:"1m" help:"Give up after this long without progress."`
	JSON           bool             `env:"-" name:"json" help:"Print the result as JSON."`
}

// Run may be killed at any point, because the nodes do the upload.
func (c *rebuildEtcd) Run(app *kong.Context, stdout io.Writer) (err error) {
	if c.Wait < time.Second {
		return fmt.Errorf("--wait %s: use at least 1s", c.Wait)
	}
	store, err := c.OpenEtcd(c.InsecureListen, slog.New(slog.NewTextHandler(app.Stderr, nil)))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, store.Close()) }()
	rebuilt, err := broker.RebuildEtcd(context.Background(), broker.RebuildOptions{
		Store: store, Without: c.WithoutNode, Timeout: c.Wait,
		Progress: func(status string) { _, _ = fmt.Fprintln(app.Stderr, status) },
	})
	if err != nil {
		return err
	}
	if c.JSON {
		return json.NewEncoder(stdout).Encode(rebuilt)
	}
	source := fmt.Sprintf("the journal of node %d", rebuilt.Source)
	if rebuilt.Source == 0 {
		source = "the log that etcd still had"
	}
	_, err = fmt.Fprintf(stdout, "Rebuilt cluster %q from %s (term %d, index %d).\nNodes %v resume without a restart.\n",
		rebuilt.Cluster, source, rebuilt.Term, rebuilt.Index, rebuilt.Nodes)
	return err
}
