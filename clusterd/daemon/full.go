package daemon

import "lockstep/actors/core"

// fullVolumeReason explains why a topic cannot be written here for lack of disk space, or is empty.
func (d *Daemon) fullVolumeReason(id core.TopicID) string {
	topic, known := d.cluster.Newest().Topic(id)
	if !known || len(d.cluster.FullVolumes()) == 0 {
		return ""
	}
	for _, p := range topic.Partitions {
		if err := d.cluster.BlockedByFullVolume(p); err != nil {
			return err.Error()
		}
	}
	return ""
}
