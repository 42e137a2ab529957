package witness

import (
	"testing"
	"time"

	"lockstep/actors/core/image"
)

func TestSourceWithoutARecentBeatMayBeReplaced(t *testing.T) { // V40
	run(t, func(t *testing.T, p *pair) {
		p.after(2*time.Second, func() {})
		if p.east.MayBeReplaced() {
			t.Error("commits wait in a healthy pair")
		}
		p.after(0, func() { p.east.cutOff = true })
		if p.after(timeout, func() {}); !p.east.MayBeReplaced() {
			t.Error("commits do not wait a timeout after the last beat")
		}
	})
}

func TestSiteThatIsBehindHoldsChangesUnlessItIsEmptyOrAStandby(t *testing.T) { // V21
	s := &site{pair: &pair{}, id: "east", peer: "west"}
	service, img := New(Options{Site: s, Store: s, Mirror: "dr"}), image.Empty()
	if img.FeatureLevel, img.Behind = image.FeatureLevel3, true; service.HoldsChange(img, "") {
		t.Error("an empty site holds changes")
	}
	if img.Topics[orders1] = new(image.Topic); !service.HoldsChange(img, "") {
		t.Error("a site with a topic of its own acknowledges changes")
	}
	if img.Mirrors[orders1] = (image.MirrorTopic{Mirror: "dr", State: image.MirrorMirroring}); service.HoldsChange(img, "") {
		t.Error("a standby holds changes")
	}
}

func TestStartingSiteHoldsChanges(t *testing.T) { // V21
	s := &site{pair: &pair{}, id: "east", peer: "west"}
	service, img := New(Options{Site: s, Store: s, Mirror: "dr"}), image.Empty()
	img.FeatureLevel, service.term = image.FeatureLevel3, &term{}
	if !service.HoldsChange(img, "") {
		t.Error("a controller acknowledges changes before it knows whether it has taken over")
	}
	if service.term.askedMirror = true; service.HoldsChange(img, "") {
		t.Error("an empty site that has not taken over holds changes")
	}
	if service.term, img.Topics[orders1] = nil, new(image.Topic); !service.HoldsChange(img, "") {
		t.Error("another node acknowledges changes, although the topic may have been created after a takeover")
	}
}
