package standing

import "testing"

func TestCompare(t *testing.T) {
	writable, copied, handedOver := Side{Holds: HoldsWritable}, Side{Holds: HoldsCopy}, Side{Holds: HoldsHandedOver}
	successor := Side{Holds: HoldsWritable, TookOver: true, Era: 1}
	for name, c := range map[string]struct {
		ours, theirs Side
		want         Order
	}{
		"a new pair":                        {writable, Side{}, Lead},
		"a running mirror":                  {writable, copied, Lead},
		"after a failover":                  {successor, handedOver, Lead},
		"the old source has not heard":      {successor, Side{Holds: HoldsWritable, Gated: true}, Lead},
		"the old source had released":       {successor, writable, Conflict},
		"the successor is from a backup":    {successor, Side{Holds: HoldsWritable, Gated: true, Era: 2}, Conflict},
		"a stop that the source missed":     {Side{Holds: HoldsWritable, Era: 1}, Side{Holds: HoldsWritable, Gated: true}, Conflict},
		"the source has lost records":       {writable, Side{Holds: HoldsCopy, Ahead: true}, Conflict},
		"a third site has taken over too":   {successor, Side{Holds: HoldsHandedOver, Rival: true}, Conflict},
		"the successor was wiped":           {handedOver, Side{}, Conflict},
		"the successor forgot its takeover": {handedOver, copied, Conflict},
		"a switchover":                      {writable, Side{Holds: HoldsInTransit}, Wait},
	} {
		swapped := c.want
		if swapped == Lead {
			swapped = Follow
		}
		if got, back := Compare(c.ours, c.theirs), Compare(c.theirs, c.ours); got != c.want || back != swapped {
			t.Errorf("%s: got %d and, swapped, %d; want %d and %d", name, got, back, c.want, swapped)
		}
	}
}
