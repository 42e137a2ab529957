package partition

// Resync makes a follower join its leader again. It follows a time in which pushed batches were discarded: the leader
// still counts those as in flight, and on an idle partition nothing else would reveal the gap.
type Resync struct{}

func (Resync) isCommand() {}

func (d *decision) resync() {
	if d.s.seat == seatFollower && d.s.joined {
		d.emit(Left{})
		d.joinLeader()
	}
}
