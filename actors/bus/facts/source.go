package facts

import "lockstep/actors/core"

// Source is what a Kafka connection to a mirror's source has shown about its NATS.
type Source struct {
	Cluster core.ClusterID
	Broker  string            // host:port of the broker that responded
	NATSURL string            // its setting lockstep.nats.url; empty if it has no NATS for anonymous clients
	Grants  bool              // it serves OpenMirrorLink
	Config  map[string]string // the mirror's settings; read-only
}
