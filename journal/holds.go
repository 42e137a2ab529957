package journal

// MayHold is false only if nothing was ever written to the stream. It does no I/O, and is true for a journal that
// does not implement a method of the same name.
func MayHold(j Journal, s Stream) bool {
	index, ok := j.(interface{ MayHold(Stream) bool })
	return !ok || index.MayHold(s)
}
