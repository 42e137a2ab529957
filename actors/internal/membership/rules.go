//go:build !mutants

package membership

const (
	leaseCountsFromSend = true // N6: a delayed response would keep the lease valid here after etcd has expired it
	termEndsWithLease   = true // N7: a controller that is cut off from etcd would never learn that it is deposed
)
