package witness

import (
	"lockstep/actors/core/mirror"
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
		if err == nil {
			t.locked(func() { t.actingWriter = own.ActingWriter })
		}
	}
}
