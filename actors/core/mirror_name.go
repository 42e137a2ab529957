package core

// Covers reports whether other is this mirror, or the mirror that its failback creates in the opposite direction.
// The empty name covers nothing.
func (n MirrorName) Covers(other MirrorName) bool {
	return n != "" && (other == n || other == n.Failback())
}

// Failback is the name of the mirror that a failback creates in the opposite direction.
func (n MirrorName) Failback() MirrorName { return n + "-failback" }
