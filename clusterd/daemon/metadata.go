package daemon

import "lockstep/clusterd/internal/metasync"

func (d *Daemon) startMetadataSync() error {
	o := metasync.Options{Cluster: d.cluster, Secrets: d.secrets, Log: d.log, Client: d.host.Client}
	for _, l := range d.listeners {
		o.Listeners = append(o.Listeners, l.Policy)
	}
	return d.metadata.Start(o)
}
