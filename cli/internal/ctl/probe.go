package ctl

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/protocol/admin"
	"lockstep/protocol/messages"
	"lockstep/protocol/properties"
)

// syncFetch is the Fetch version that carries MirrorReplicaInfo.
const syncFetch = 20

// probe asks the source whether it can gate, before any desired state is set (KIP, Command-Line Tool).
// A source that cannot be reached is a warning: the registration itself will be refused later.
func (c *mirrorsCommand) probe(ctx context.Context, cl *admin.Client) error {
	mirrors, err := cl.Describe(ctx, c.Mirror)
	if err != nil {
		return err
	}
	if len(mirrors) == 0 || mirrors[0].SourceBootstrap == "" {
		return fmt.Errorf("mirror %s has no bootstrap.servers: create it first", c.Mirror)
	}
	bootstrap := mirrors[0].SourceBootstrap
	seeds, err := properties.BootstrapServers(bootstrap)
	if err != nil {
		return fmt.Errorf("bootstrap.servers of mirror %s: %w", c.Mirror, err)
	}
	source, err := c.host.dial(seeds, "--source-config", c.SourceConfig)
	if err != nil {
		return err
	}
	defer source.Close()
	probing, cancel := c.host.Env.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	req := kmsg.NewPtrApiVersionsRequest()
	req.ClientSoftwareName, req.ClientSoftwareVersion = "lockstep", "1"
	res, err := req.RequestWith(probing, source)
	if err != nil && c.destinationReachesSource(ctx, cl) {
		return nil // the address is for the destination's network, as in Compose
	}
	if err != nil {
		fmt.Fprintf(c.warnings, "Warning: source %s cannot be reached (%v); topics become SYNC once the destination can reach it; check with --describe\n", bootstrap, err)
		return nil
	}
	return compatible(bootstrap, res)
}

func (c *mirrorsCommand) destinationReachesSource(ctx context.Context, cl *admin.Client) bool {
	ctx, cancel := c.host.Env.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	findings, _ := diagnose(ctx, cl, c.Mirror, false) // without findings the warning stays
	return slices.ContainsFunc(findings, func(f finding) bool { return f.Check == "bootstrap" && f.Status == "OK" })
}

func compatible(bootstrap string, res *kmsg.ApiVersionsResponse) error {
	fetch := int16(-1)
	for _, k := range res.ApiKeys {
		if k.ApiKey == messages.KeyFetch {
			fetch = k.MaxVersion
		}
	}
	feature := int16(0)
	for _, f := range res.FinalizedFeatures {
		if f.Name == "mirror.sync.version" {
			feature = f.MaxVersionLevel
		}
	}
	switch {
	case fetch < syncFetch:
		return fmt.Errorf("source %s supports Fetch up to version %d, but synchronous mirroring requires version %d: mirror it without --sync", bootstrap, fetch, syncFetch)
	case feature < 1:
		return fmt.Errorf("source %s has feature mirror.sync.version disabled: enable it there (kafka-features.sh upgrade --feature mirror.sync.version=1), or mirror without --sync", bootstrap)
	}
	return nil
}
