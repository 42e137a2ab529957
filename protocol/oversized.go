package protocol

import (
	"math"
	"reflect"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/protocol/messages"
)

// appendRequestBody appends nothing if kmsg refuses a string that exceeds the protocol's limit. The receiver rejects
// the frame, as it would have rejected the string.
func appendRequestBody(dst []byte, req kmsg.Request) []byte {
	if out := req.AppendTo(dst); out != nil {
		return out
	}
	return dst
}

// appendResponseBody shortens error messages that exceed the protocol's limit, as one that quotes a long name can.
// Any other string of that length is data and must not be cut, so the body is left out and the client's request fails.
func appendResponseBody(dst []byte, resp kmsg.Response) []byte {
	// Our own encoder, which CreateTopics uses, does not report such a string.
	if resp.Key() != messages.KeyCreateTopics {
		if out := resp.AppendTo(dst); out != nil {
			return out
		}
	}
	shortenErrorMessages(reflect.ValueOf(resp).Elem())
	if out := resp.AppendTo(dst); out != nil {
		return out
	}
	return dst
}

func shortenErrorMessages(v reflect.Value) {
	switch {
	case v.Kind() == reflect.Slice && v.Type().Elem().Kind() == reflect.Struct:
		for i := range v.Len() {
			shortenErrorMessages(v.Index(i))
		}
	case v.Kind() == reflect.Struct:
		for field, value := range v.Fields() {
			if field.Name != "ErrorMessage" {
				shortenErrorMessages(value)
			} else if message, ok := reflect.TypeAssert[*string](value); ok && message != nil && len(*message) > math.MaxInt16 {
				// The end is kept too, because it has the remedy.
				const kept = 1000
				short := (*message)[:kept] + "…" + (*message)[len(*message)-kept:]
				value.Set(reflect.ValueOf(new(strings.ToValidUTF8(short, ""))))
			}
		}
	}
}
