// Package cborfmt holds the CBOR options of messages between nodes. It is apart from package codec so that the machines'
// types with unexported fields can marshal themselves with the same options.
package cborfmt

import (
	"math"

	"github.com/fxamacker/cbor/v2"
)

// Encoder and Decoder handle values that contain no interfaces.
var Encoder, Decoder = Modes(cbor.NewTagSet())

// Modes returns an encoder and a decoder that know the given types.
func Modes(tags cbor.TagSet) (cbor.EncMode, cbor.DecMode) {
	encoder, err := cbor.EncOptions{Time: cbor.TimeRFC3339Nano}.EncModeWithTags(tags)
	if err != nil {
		panic(err)
	}
	decoder, err := cbor.DecOptions{
		UTF8:              cbor.UTF8DecodeInvalid, // clients choose group names and offset metadata
		FieldNameMatching: cbor.FieldNameMatchingCaseSensitive,
		// The decoder checks every count against the input's length before it allocates.
		MaxArrayElements: math.MaxInt32,
		MaxMapPairs:      math.MaxInt32,
	}.DecModeWithTags(tags)
	if err != nil {
		panic(err)
	}
	return encoder, decoder
}
