package controlapi

import (
	"maps"
	"slices"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/actors/core/orders"
)

// UpgradesWeakAcks reports whether a topic treats acks=0 and acks=1 as acks=all by default, because an automatic failover
// would lose such records (V9). The setting acts only while a mirror gates the topic. It covers ungated topics too, so that
// a request that is on its way when the gating begins is upgraded as well.
func (h *Handlers) UpgradesWeakAcks(topic core.TopicID) bool {
	if !witnessUpgradesWeakAcks {
		return false
	}
	img := h.Broker.Image()
	gates := img.Sync[topic].Gates
	// The flags cover a rejoin, which can register topics before the patterns that record the witness. That record covers a
	// source that was restarted without the flags.
	if len(gates) == 0 {
		return h.hasWitness() || slices.ContainsFunc(img.Patterns, func(p image.MirrorPatterns) bool { return p.Witnessed })
	}
	return slices.ContainsFunc(gates, func(g image.Gate) bool { return h.IsPairMirror(img, g.Key) })
}

// IsPairMirror reports whether a mirror belongs to a pair with a witness. The pair's failback mirror counts too, because it
// fails over without --force (V10).
func (h *Handlers) IsPairMirror(img *image.Image, key core.MirrorKey) bool {
	var flagged core.MirrorName
	if h.hasWitness() {
		flagged = h.Witness.Mirror
	}
	return key.Mirror == flagged || img.PatternsOf(key).Witnessed || orders.IsWitnessedFailback(img, flagged, key)
}

func (h *Handlers) hasWitness() bool { return h.Witness != nil && h.Witness.Decides(h.Witness.Mirror) }

// withUpgrade changes the default and leaves the operator's own --set in force.
func withUpgrade(static map[string]string) map[string]string {
	settings := map[string]string{"lockstep.weak.acks": "upgrade"}
	maps.Copy(settings, static)
	return settings
}
