package front

import (
	"lockstep/actors/core/controller"
	"lockstep/protocol/batch"
	"lockstep/protocol/perr"
)

var topicCodecs = map[string]batch.Codec{"uncompressed": batch.None, "gzip": batch.Gzip, "snappy": batch.Snappy, "lz4": batch.LZ4, "zstd": batch.Zstd}

// topicCompression returns nil for compression.type=producer.
func topicCompression(settings controller.Layers) *batch.Compression {
	name := settings.Effective("compression.type")
	codec, fixed := topicCodecs[name]
	if !fixed {
		return nil
	}
	c := &batch.Compression{Codec: codec}
	if level, ok := controller.FindSetting("compression." + name + ".level"); ok {
		c.Level = int(settings.Number(level.Name))
	}
	return c
}

// recompress converts a produced batch to the topic's codec. Followers and mirrors copy the result as it is.
//
// The request was charged for its size on the wire, and a batch can grow a thousandfold here, so the growth is charged
// until the response. Waiting for memory could deadlock requests that each hold some; the client retries instead.
func (p *produce) recompress(b batch.Batch, rules topicRules) (batch.Batch, *batch.Invalid) {
	if rules.compression == nil {
		return b, nil
	}
	out, bad := b.Recompress(*rules.compression, rules.at(p.now.Wall, p.version))
	extra := int64(len(out.Bytes) - len(b.Bytes))
	if bad != nil || extra <= 0 {
		return out, bad
	}
	noWait := make(chan struct{})
	close(noWait)
	if !p.memory.Take(extra, noWait) {
		return b, &batch.Invalid{Code: perr.RequestTimedOut, Text: "too many bytes are in flight to convert the batch to the topic's compression.type; it was not appended, retry"}
	}
	p.grown += extra
	return out, nil
}
