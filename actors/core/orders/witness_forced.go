package orders

// AloneFirst reports whether the site was alone when the other last followed it (V25). next is the entry that it is about
// to write, and v.Own is empty unless it is the site's. wrote is the bit of the loop's last write, which the witness may have lost.
func (v WitnessView) AloneFirst(next WitnessEntry, hasSyncPattern, wrote bool) bool {
	// A failover ends the patterns, possibly before its site writes to the witness. The source then no longer counts as alone.
	if v.Peer.Run != "" && v.Peer.Destination.Follows() && (next.Source.Alone || hasSyncPattern) {
		return next.Source.Alone
	}
	return (v.Own.Source.AloneFirst || wrote && aloneFirstOutlastsWitness) && !next.Destination.Follows()
}

// IsOverruledBy reports whether a source that acknowledges alone must leave the clients to a site that failed over by force.
func (e WitnessEntry) IsOverruledBy(peer WitnessEntry) bool {
	return e.Source.AloneFirst && !peer.Source.AloneFirst && peer.Destination.FailedOver && !peer.IsRestoredStandby() && forcedFailoverClosesSource
}
