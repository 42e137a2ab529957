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

// phrases describes bounds.
type phrases []string

func (p *phrases) when(on bool, what string) {
	if on {
		*p = append(*p, what)
	}
}

func (p *phrases) count(n int, what string) { p.when(n > 0, fmt.Sprintf("%d %s", n, what)) }

func (b Bounds) String() string {
	var p phrases
	p.count(b.Destinations, "destinations")
	p.count(b.Records, "records")
	p.count(b.SrcElections, "source elections")
	p.count(b.DstElections, "destination elections")
	p.count(b.Unclean, "unclean")
	p.count(b.SrcCrashes, "source crashes")
	p.count(b.DstCrashes, "destination crashes")
	p.count(b.Losses, "unnoticed losses of the source")
	p.count(b.Wipes, "replaced follower disks")
	p.count(b.Ticks, "clock steps")
	p.count(b.Releases, "releases")
	p.count(b.Retries, "retries of an idempotent producer")
	p.when(b.MinISR > 1, fmt.Sprintf("%d min ISR", b.MinISR))
	p.count(b.Floors, "floors in flight")
	p.count(b.Answers, "answers in flight")
	p.count(b.Window, "stream responses in flight")
	p.count(b.StreamFaults, "stream faults")
	p.when(b.Graceful, "old leaders may stay in ISR")
	p.when(b.SrcSync, "source syncs apart")
	p.when(b.DstSync, "destination syncs apart")
	p.when(b.Lag, "images lag")
	p.when(b.Outside, "one destination broker outside the ISR")
	p.when(b.Fenced, "which counts as dead at first")
	p.when(b.Unregistered, "registration a step")
	p.when(b.Start != quiet, "starts with a "+b.Start+" at the destination")
	return strings.Join(p, ", ")
}
