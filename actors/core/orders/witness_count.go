package orders

// A series notices a restore of the witness only within one run. So each entry also counts the site's beats over all its
// runs, and the site stores that count (V4).

// Recount breaks a series that has not begun if the site's entry has fewer beats than the witness has confirmed.
func (s WitnessSeries) Recount(own WitnessEntry, stored int64) WitnessSeries {
	counted := own.Beats != 0 // release 0.3 does not count
	if s.Confirmed == 0 && counted && own.Beats < stored && lostCountEndsTrust {
		s.Broken, s.Resumed = true, false
	}
	s.Counted = stored != 0 && own.Beats >= stored
	return s
}

// NextCount is Beats of the site's next entry. After a restore of the witness it stays behind the stored count until the
// other site has written, so that the site's next run notices the restore too.
func (v WitnessView) NextCount(stored int64) int64 {
	if v.Series.Broken && !v.Series.Trusts(v.Peer) {
		return v.Own.Beats
	}
	return max(v.Own.Beats, stored) + 1
}
