package admin

// NodeStatus is the "node" field of each broker in GET /v1/brokers of a multi-node site.
type NodeStatus struct {
	Rack       string `json:"rack"`
	Epoch      int64  `json:"epoch"` // the broker epoch; 0 without a lease
	Controller bool   `json:"controller"`
	Leaving    bool   `json:"leaving"`
	Draining   bool   `json:"draining"`
	// Stale says why the responding node's view of the site may be out of date.
	Stale string `json:"stale,omitempty"`

	// The rest count the partitions that have a replica on the node.
	Replicas int `json:"replicas"`
	InSync   int `json:"in_sync"`
	Leaders  int `json:"leaders"`
	Moving   int `json:"moving"` // being reassigned or handed over
	Offline  int `json:"offline"`
	// OfflineReason names the first offline partition, why it has no leader, and the remedy.
	OfflineReason string `json:"offline_reason,omitempty"`
}
