package witness

import (
	"context"
	"fmt"
	"net/url"
	"strings"

	"lockstep/actors/core"
	"lockstep/actors/core/orders"
	"lockstep/journal"
	"lockstep/protocol/wire"
)

// A third site knows nothing of the witness, so it can take the pair's topics over while the pair has a writer of its
// own. If the other site of the pair then took them from there, both would serve the clients (V26).

func (t *term) noteWriter(peer core.ClusterID, entry orders.WitnessEntry) {
	if !entry.Source.Writes || entry.History.Behind {
		peer = ""
	}
	t.locked(func() { t.loneWriter = peer })
}

// findWriter serves a site whose mirror was deleted or wiped. The key of its last entry still names the other site.
func (t *term) findWriter(ctx context.Context) {
	ctx, cancel := t.env.WithTimeout(ctx, storeTimeout)
	defer cancel()
	prefix := entryKey(t.Mirror, t.Site.ID(), "")
	found, err := t.Store.Txn(ctx, journal.Txn{Gets: []journal.Get{{Range: journal.KeysUnder(prefix)}}})
	if err != nil || len(found.Gets[0]) != 1 {
		return
	}
	if name, err := url.PathUnescape(strings.TrimPrefix(found.Gets[0][0].Key, prefix)); err == nil {
		if _, peer, err := t.read(ctx, core.ClusterID(name)); err == nil {
			t.noteWriter(core.ClusterID(name), peer.WitnessEntry)
		}
	}
}

// RefuseTakeover says why this site must not take topics over by a mirror of a third site, or returns "". ofPair says
// whether they are the pair's, which a site without its own mirror cannot tell. The service may be nil.
func (s *Service) RefuseTakeover(name core.MirrorName, source core.ClusterID, ofPair bool) string {
	if s == nil || !peerWriterBlocksTakeover {
		return ""
	}
	var writer core.ClusterID
	s.locked(func() {
		if t := s.term; t != nil && (ofPair || t.peerKey.Cluster == "") {
			writer = t.loneWriter
		}
	})
	if writer == "" || writer == source {
		return ""
	}
	return fmt.Sprintf("cluster %s, the other site of this pair, takes writes by itself, and both would then serve clients: "+
		"run --pair --mirror %s at cluster %[1]s first. If it is lost for good, take the topics over here with --failover --force --mirror %[3]s",
		writer, wire.ShellQuote(s.Mirror), wire.ShellQuote(name))
}
