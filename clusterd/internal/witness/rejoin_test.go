package witness

import (
	"testing"

	"lockstep/actors/core/mirror"
	"lockstep/protocol/admin"
	"lockstep/protocol/standing"
)

func TestWriterHasNothingToRejoinWhileItsStandbyIsSync(t *testing.T) {
	for _, row := range []struct {
		side  standing.Side
		phase mirror.Phase
		want  bool
	}{
		{standing.Side{Holds: standing.HoldsWritable}, mirror.Sync, true},
		{standing.Side{Holds: standing.HoldsWritable}, mirror.Stopped, false},
		{standing.Side{Holds: standing.HoldsHandedOver}, mirror.Sync, false},
	} {
		remote, _ := describesTakeover(mirror.VerbFailover, 1, nil)(t.Context(), nil)
		remote.Mirrors[0].Topics[0].Phase = row.phase.String()
		if got := copiesAll(remote, "dr", map[string]admin.RejoinTopic{"orders": {Side: row.side, ID: orders1}}); got != row.want {
			t.Errorf("%+v: got %t", row, got)
		}
	}
}
