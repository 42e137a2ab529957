package image

// replaces reports whether m may overwrite current. After a topic has moved to another mirror, the old one still
// publishes it as stopped, or as gone when the mirror is deleted. Neither may make the topic writable.
func (m MirrorTopic) replaces(current MirrorTopic) bool {
	switch {
	case current.Mirror == "" || m.Mirror == "" || m.Mirror == current.Mirror:
		return true
	case m.State == MirrorStopped:
		return current.State == MirrorStopped && m.Session >= current.Session
	default:
		return m.State != MirrorNone
	}
}
