package mirror

import "slices"

// runsKept bounds Pairing.Runs.
const runsKept = 16

// PairingNews is what a beat has learned about the pair.
type PairingNews struct {
	// FreshID becomes the site's id if it has none.
	FreshID string
	// Peer is the other site's id, or "" if it has none. It is nil if there is no news of that.
	Peer *string
	// Run is this site's current run, or "". AdmittedRun is the one that the source names, which must not be forgotten.
	Run, AdmittedRun string
}

func (s *State) updatePairing(news *PairingNews, out *outcome) Pairing {
	if news == nil {
		return Pairing{PeerUnnamed: true}
	}
	p := s.pairing
	if p.Site == "" {
		// A mirror that already had a witness comes from an older release, and so may the entry of the other site.
		p.Site, p.PeerUnnamed = news.FreshID, s.witnessed
	}
	if news.Peer != nil {
		p.Peer, p.PeerUnnamed = *news.Peer, *news.Peer == ""
	}
	if news.Run != "" && !slices.Contains(p.Runs, news.Run) {
		p.Runs = append(slices.Clone(p.Runs), news.Run)
		if len(p.Runs) > runsKept {
			oldest := slices.IndexFunc(p.Runs, func(run string) bool { return run != news.AdmittedRun })
			p.Runs = slices.Delete(p.Runs, oldest, oldest+1)
		}
	}
	if s.follows() != (p.RoleChanges%2 == 1) {
		p.RoleChanges++
	}
	if was := s.pairing; p.RoleChanges != was.RoleChanges || p.Site != was.Site || p.Peer != was.Peer || p.PeerUnnamed != was.PeerUnnamed || !slices.Equal(p.Runs, was.Runs) {
		out.Events = append(out.Events, PairingChanged{Pairing: p})
	}
	return p
}
