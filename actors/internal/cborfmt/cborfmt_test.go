package cborfmt

import (
	"reflect"
	"testing"
	"time"

	"lockstep/testkit/testenv"
)

func TestValuesBeyondTheLibraryDefaultsSurvive(t *testing.T) {
	type message struct {
		Text string
		List []int32
		Time time.Time
	}
	want := message{"\xff", make([]int32, 200_000), time.Unix(1, 1).UTC()}
	data, err := Encoder.Marshal(want)
	testenv.Must(t, err)
	var got message
	if err := Decoder.Unmarshal(data, &got); err != nil || !reflect.DeepEqual(got, want) {
		t.Fatalf("got %q, %d elements, %s, %v", got.Text, len(got.List), got.Time, err)
	}
}
