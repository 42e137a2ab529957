package witness

import (
	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/actors/core/mirror"
	"lockstep/actors/core/orders"
	"lockstep/actors/core/pattern"
	"lockstep/actors/shell"
	"lockstep/clusterd/internal/routing"
)

// watchActingWriter follows whether the site has taken over and is not followed yet. It then serves the clients even if they
// delete every topic that it took over (V44). It asks the mirror on its own goroutine, because that may wait for a disk.
func (t *term) watchActingWriter() {
	for t.env.WaitFor(period(t.currentTimeout())/2, t.ctx.Done()) == shell.TimedOut {
		img := t.Site.Newest()
		own, err := shell.Call(t.ctx, t.env, t.Site.ToMirror(t.Mirror), mirror.BeginBeat{})
		if err == nil && own.ActingWriter && routing.EndsTakeover(t.Mirror, img, t.Site.Registrations()) {
			own.ActingWriter = false
			_, err = shell.Call(t.ctx, t.env, t.Site.ToMirror(t.Mirror), mirror.ForgetTakeover{})
		}
		var retired pattern.Selector
		if err == nil && own.ActingWriter && !t.cleared.Load() {
			var described mirror.Described
			described, err = shell.Call(t.ctx, t.env, t.Site.ToMirror(t.Mirror), mirror.DescribeBriefly{})
			retired = pattern.Selection{Rules: described.Mirror.Patterns.Retired, Exclude: described.Mirror.Patterns.Exclude}.Compile()
		}
		t.locked(func() {
			if t.askedMirror = true; err == nil {
				t.actingWriter, t.retired = own.ActingWriter, retired
			}
		})
	}
}

// writesSinceTakeover reports whether this process is the controller of an acting writer, and a topic is one that the
// other site would copy once it rejoins. The image does not show that for a topic that was created after the takeover.
func (s *Service) writesSinceTakeover(img *image.Image, id core.TopicID) (selected bool) {
	if !orders.IsUngated(img, id, s.Mirror) || !laterTopicsAreWithheld {
		return false
	}
	s.locked(func() { selected = s.term != nil && s.term.retired.Select(img.Topics[id].Name) == pattern.Sync })
	return selected
}

// mayBeActingWriter is also true until the controller has asked the mirror for the first time.
func (s *Service) mayBeActingWriter() (acting bool) {
	s.locked(func() {
		acting = s.term != nil && (s.term.actingWriter || !s.term.askedMirror && startingSiteHoldsChanges) && laterTopicsAreWithheld
	})
	return acting
}
