package orders

// WitnessSettling follows whether the standby has everything that a source acknowledged alone (V41). Registrations do not
// show that: admin changes travel apart from the records, and a topic is registered before its backlog has been copied.
type WitnessSettling struct {
	// Asking is set while the answer to the newest question still counts.
	Asking bool

	began   bool
	subject settlingSubject
	owed    bool // the site has acted alone, and the standby has not confirmed since
	settled bool
	// settledFor is the site id of the standby that confirmed last, until the site is alone or its patterns or defaults change.
	settledFor string
}

// settlingSubject is what a confirmation is about. A standby that runs anew may have lost its disks.
type settlingSubject struct{ patterns, defaults, run string }

// SettlingFacts is what a beat knows beside the entries.
type SettlingFacts struct {
	HasSyncPattern bool
	HoldsChanges   bool // the standby confirms admin changes
	KeepsClaim     bool // the site was restored, and repeats the claim of its earlier run
	// Answered is set if the question has ended, and Confirmed if the standby had everything then.
	Answered, Confirmed bool
}

// ActsAlone voids every confirmation so far. A release calls it, because the mirror may be SYNC again before the next beat.
func (s *WitnessSettling) ActsAlone() {
	s.owed, s.settled, s.settledFor, s.Asking = true, false, "", false
}

// Settle completes the claim in next, and reports whether to put a new question to the standby. own is the site's entry at
// the witness.
func (s *WitnessSettling) Settle(own WitnessEntry, next *WitnessEntry, f SettlingFacts) (ask bool) {
	if !s.began {
		s.subject, s.settled = settlingSubject{own.Source.Patterns, own.Source.Defaults, own.AdmittedRun}, own.Source.IsSettled()
		s.owed = own.Source.Alone || s.owed && own.Run == "" // it may have acted alone before its first entry
		s.owed = s.owed || own.Source.Unconfirmed && unconfirmedOutlivesRun
		// An entry from its time as the standby does not show what it has acknowledged since it took the writes.
		s.owed = s.owed || own.Destination.Follows() && own.Destination.Patterns != "" && formerStandbyIsOwing
		if s.settled || own.Source.SettledBefore {
			s.settledFor = own.Peer
		}
	}
	claim, before := &next.Source, s.subject
	s.began, s.subject = true, settlingSubject{claim.Patterns, claim.Defaults, next.AdmittedRun}
	switch {
	case claim.Alone || !f.HasSyncPattern:
		s.ActsAlone()
		claim.Unconfirmed = true
		return false
	case s.subject != before:
		s.settled, s.Asking = false, false
	case s.Asking && f.Answered:
		s.owed, s.settled, s.Asking = s.owed && !f.Confirmed, f.Confirmed, false
	}
	if s.settled {
		s.settledFor = next.Peer
	} else if s.subject.patterns != before.patterns || s.subject.defaults != before.defaults {
		s.settledFor = ""
	}
	claim.Unconfirmed = s.owed
	claim.SettledBefore = !s.settled && s.settledFor != "" && s.settledFor == next.Peer
	// A standby that has an id confirms changes, even if its first read of the feed has yet to arrive.
	if claim.Settled = s.settled; s.settled || !f.HoldsChanges && next.Peer == "" {
		return false
	}
	if s.owed && !f.KeepsClaim && aloneUntilConfirmed {
		claim.Alone, claim.Settling = true, true
		claim.Problem = "the standby has not confirmed that it has caught up with the topics and admin changes: if this lasts, see --describe there"
	}
	ask, s.Asking = !s.Asking, true
	return ask
}
