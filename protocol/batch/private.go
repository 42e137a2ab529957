package batch

// IsPrivate reports whether a batch is for mirrors only, like a begin record or the marker of a move. The control batches
// that consumers know from Kafka all belong to a producer.
func (b Batch) IsPrivate() bool { return b.IsControl() && b.ProducerID < 0 }

// WithoutNote returns a transaction marker as Kafka writes it, and any other batch as it is.
func (b Batch) WithoutNote() Batch {
	if !b.IsControl() {
		return b
	}
	plain := b
	_ = b.Each(maxControl, func(r Record) bool { // a batch that cannot be read has no note
		if len(r.Headers) > 0 && r.Headers[0].Key == noteHeader {
			b.Attributes &^= attrHorizon | codecMask
			plain = Build(b, []Record{{Timestamp: r.Timestamp, Key: r.Key, Value: r.Value}})
		}
		return false
	})
	return plain
}
