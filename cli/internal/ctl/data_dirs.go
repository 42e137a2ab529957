package ctl

import (
	"os"
	"path/filepath"
	"strings"
)

type dataDirs struct {
	DataDir []string `name:"data-dir" required:"" sep:"none" help:"Data directory of a broker, or the directory that holds a cluster's broker-N directories; repeatable."`
}

// AfterApply replaces a cluster's directory with those of its brokers, so that the --data-dir of clusterd works here too.
func (d *dataDirs) AfterApply() error {
	var dirs []string
	for _, dir := range d.DataDir {
		entries, _ := os.ReadDir(dir) // the command reports an unreadable directory
		before := len(dirs)
		for _, entry := range entries {
			path := filepath.Join(dir, entry.Name())
			if _, err := os.Stat(filepath.Join(path, "log")); err == nil && strings.HasPrefix(entry.Name(), "broker-") {
				dirs = append(dirs, path)
			}
		}
		if len(dirs) == before {
			dirs = append(dirs, dir)
		}
	}
	d.DataDir = dirs
	return nil
}
