package metasync

// quiet lets a step skip its passes over all topics. Most steps only store group offsets, several times a second. It ends
// with every change of a topic here or at the source, and at the latest when the mirror is described again.
type quiet struct {
	on       bool
	changed  bool // during this step, which may already have made its passes
	followed bool // some topic follows the source
	queried  map[string]bool
}

func (q *quiet) end() { *q = quiet{changed: true} }

// settle follows a step that has made all passes without an error. It begins a quiet time unless a topic waits for something.
func (r *runner) settle() {
	if r.quiet.on || r.quiet.changed {
		return
	}
	next := quiet{on: true, queried: make(map[string]bool, len(r.topics))}
	for name, t := range r.topics {
		if t.follows() || t.suspended {
			if t.opening() || !r.readSince(t.since) || r.keepsOwnGroups(t) || t.withholdsOffsets() {
				return
			}
			next.queried[name], next.followed = true, next.followed || t.follows()
		}
	}
	r.quiet = next
}
