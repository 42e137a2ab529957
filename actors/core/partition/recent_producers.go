package partition

// RecentProducers lists the producers of the open and the most recently ended transactions. An id may repeat.
func (t Transactions) RecentProducers() (ids []int64) {
	for _, txn := range t.Open {
		ids = append(ids, txn.ProducerID)
	}
	for _, txn := range t.ended {
		if len(ids) == 0 || ids[len(ids)-1] != txn.ProducerID {
			ids = append(ids, txn.ProducerID)
		}
	}
	return ids
}
