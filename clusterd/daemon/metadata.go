package daemon

import (
	"lockstep/actors/core"
	"lockstep/actors/core/access"
	"lockstep/clusterd/internal/metasync"
)

func (d *Daemon) startMetadataSync() error {
	authorizer, err := access.ReadSettings(d.config.Set)
	if err != nil {
		return err
	}
	o := metasync.Options{Access: authorizer, Cluster: d.cluster, Secrets: d.secrets, Log: d.log, Client: d.host.Client}
	if d.host.Witness != nil {
		o.WitnessedMirror = d.config.FailoverMirror
	}
	for _, l := range d.listeners {
		o.Listeners = append(o.Listeners, l.Policy)
	}
	d.metadata.Start(o)
	return nil
}

// failingTask is a metadata task in the state FAILING.
type failingTask struct {
	Mirror core.MirrorName `json:"mirror"`
	Task   string          `json:"task"`
	State  string          `json:"state"`
}

func (d *Daemon) failingTasks() (failing []failingTask) {
	sync := metasync.Of(d.cluster)
	if sync == nil {
		return nil
	}
	for _, t := range sync.Tasks() {
		if t.Failing() {
			failing = append(failing, failingTask{t.Mirror, t.Task, "FAILING"})
		}
	}
	return failing
}
