// Package model explores every schedule of a small mirrored partition, within bounds, by driving the
// shipped machines: breadth-first, so that the first counterexample is a shortest one.
package model

import (
	"fmt"
	"strings"
)

// Bounds is what may happen, and how often. Outside them nothing is claimed.
type Bounds struct {
	Destinations int `default:"1" help:"Destination clusters, 1 or 2."`
	Records      int `default:"2" help:"Records produced."`
	SrcElections int `default:"1" help:"Clean elections at the source."`
	DstElections int `default:"1" help:"Clean elections at each destination."`
	Unclean      int `default:"0" help:"Unclean elections at the source."`
	SrcCrashes   int `default:"0" help:"Source broker crashes. Unsynced data is lost; a restarted leader is assigned a new epoch or its old one."`
	DstCrashes   int `default:"0" help:"Crashes of a broker of a destination."`
	Losses       int `default:"0" help:"Restarts of the source with empty disks, unnoticed."`
	Wipes        int `default:"0" help:"Restarts of a follower with an empty disk, at any site. Its earlier reports may still arrive."`
	Ticks        int `default:"0" help:"Clock steps of 11 s, at which lagging followers leave the ISR and floor reports are resent."`
	Releases     int `default:"0" help:"Releases of the first destination; each may be followed by a registration under a new epoch."`
	Retries      int `default:"0" help:"Retries of the latest record. Makes the producer idempotent."`
	MinISR       int `name:"min-isr" default:"1" help:"min.insync.replicas of every cluster, pinned for its mirrors."`
	Floors       int `default:"2" help:"Floor reports in flight. Each may be delayed, lost or duplicated; the newest evicts the oldest."`
	Answers      int `default:"1" help:"Mirror fetch responses in flight, delivered in any order."`
	Window       int `default:"0" help:"Responses in flight on a fetch stream, which replaces --answers."`
	StreamFaults int `default:"0" help:"With --window: lost connections, and appends that a full volume refuses."`

	Graceful bool   `help:"Elections may also leave the old leader in the ISR."`
	SrcSync  bool   `default:"true" negatable:"" help:"Model fsync on the source as a separate step."`
	DstSync  bool   `default:"true" negatable:"" help:"Model fsync on destinations as a separate step."`
	Lag      bool   `default:"true" negatable:"" help:"Deliver elections and ISR changes as separate steps, to the new leader first; a stale leader keeps running."`
	Outside  bool   `help:"The second broker of each destination starts outside the ISR."`
	Fenced   bool   `help:"With --outside: the second broker of each destination starts fenced."`
	Start    string `default:"quiet" enum:"quiet,removal,restart" help:"Initial state: quiet, removal (record 1 is on the destination's leader, whose lagging follower is about to leave the ISR) or restart (that follower crashed before reading it)."`
	// Under mutants it shows the loss itself instead of the first step that makes it possible.
	AcksOnly bool `help:"Check only that acknowledged records survive (I01) and that the high watermark never decreases (I14)."`
	// Unregistered starts without a gate: registration is one of the steps.
	Unregistered bool `help:"Registration is a step, not given at the start."`
}

func (b Bounds) String() string {
	var parts []string
	say := func(n int, what string) {
		if n > 0 {
			parts = append(parts, fmt.Sprintf("%d %s", n, what))
		}
	}
	say(b.Destinations, "destinations")
	say(b.Records, "records")
	say(b.SrcElections, "source elections")
	say(b.DstElections, "destination elections")
	say(b.Unclean, "unclean")
	say(b.SrcCrashes, "source crashes")
	say(b.DstCrashes, "destination crashes")
	say(b.Losses, "unnoticed losses of the source")
	say(b.Wipes, "replaced follower disks")
	say(b.Ticks, "clock steps")
	say(b.Releases, "releases")
	say(b.Retries, "retries of an idempotent producer")
	if b.MinISR > 1 {
		say(b.MinISR, "min ISR")
	}
	say(b.Floors, "floors in flight")
	say(b.Answers, "answers in flight")
	say(b.Window, "stream responses in flight")
	say(b.StreamFaults, "stream faults")
	for _, f := range []struct {
		on   bool
		what string
	}{
		{b.Graceful, "old leaders may stay in ISR"}, {b.SrcSync, "source syncs apart"}, {b.DstSync, "destination syncs apart"},
		{b.Lag, "images lag"}, {b.Outside, "one destination broker outside the ISR"}, {b.Fenced, "which counts as dead at first"}, {b.Unregistered, "registration a step"},
	} {
		if f.on {
			parts = append(parts, f.what)
		}
	}
	if b.Start != quiet {
		parts = append(parts, "starts with a "+b.Start+" at the destination")
	}
	return strings.Join(parts, ", ")
}
