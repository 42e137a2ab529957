package control

import "lockstep/actors/core/controller"

// batchEpochRaises merges consecutive epoch raises that became durable together into one publication, followed by their
// replies. Each publication copies the topic table of every image, and a failover raises the epoch of every partition.
func batchEpochRaises(released []controller.Effect) []controller.Effect {
	var out, replies []controller.Effect
	var batch controller.Publish
	flush := func() {
		if len(replies) > 0 {
			out = append(append(out, batch), replies...)
			batch, replies = controller.Publish{}, nil
		}
	}
	for i := 0; i < len(released); i++ {
		if publish, ok := released[i].(controller.Publish); ok && i+1 < len(released) {
			// A refusal has no publication, so the one before it belongs to another command.
			if reply, ok := released[i+1].(controller.EpochRaised); ok && reply.Code == 0 {
				batch.Facts, replies = append(batch.Facts, publish.Facts...), append(replies, reply)
				i++
				continue
			}
		}
		flush()
		out = append(out, released[i])
	}
	flush()
	return out
}
