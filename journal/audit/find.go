package audit

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"

	"lockstep/actors/core"
	"lockstep/journal/log"
)

// Found is a volume on disk.
type Found struct {
	log.Meta
	Path string
}

// FindVolumes returns the volumes directly under a directory, or else the directory itself. One whose meta file is
// damaged has no broker and the cluster of its siblings.
func FindVolumes(parent string) ([]Found, error) {
	var volumes []Found
	entries, _ := os.ReadDir(parent) // dir reports an unreadable directory
	for _, entry := range entries {
		if path := filepath.Join(parent, entry.Name()); isDir(filepath.Join(path, "log")) {
			volumes = append(volumes, Found{Path: path})
		}
	}
	if len(volumes) == 0 {
		if _, err := dir(parent); err != nil {
			return nil, fmt.Errorf("no readable journal in %s: pass the --data-dir of a clusterd, once for each site", parent)
		}
		volumes = []Found{{Path: parent}}
	}
	var cluster core.ClusterID
	var failure error
	for i := range volumes {
		d, err := dir(volumes[i].Path)
		if err == nil {
			volumes[i].Meta, err = log.ReadMeta(d)
		}
		cluster, failure = cmp.Or(cluster, volumes[i].Cluster), cmp.Or(failure, err)
	}
	if cluster == "" {
		return nil, failure
	}
	for i := range volumes {
		volumes[i].Cluster = cmp.Or(volumes[i].Cluster, cluster)
	}
	return volumes, nil
}
