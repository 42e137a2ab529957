package wire

import "errors"

// ErrNewerFormat reports a journal event or snapshot whose id or version this build does not know.
// Checksums are verified before decoding, so the entry is not damaged.
var ErrNewerFormat = errors.New("written by a newer clusterd")
