package pair

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"lockstep/actors/core"
	"lockstep/clusterd/process"
	"lockstep/journal"
	"lockstep/journal/journaltest"
	"lockstep/journal/quorum"
	"lockstep/journal/volume"
	harness "lockstep/testkit/datacenter"
)

func TestDataOfANewerReleaseIsRefusedAsSuch(t *testing.T) {
	t.Parallel()
	unknown := []byte{0x7f, 0xff, 0, 0} // event id or snapshot version 32767
	for name, write := range map[string]func(t *testing.T, dir string, volumes []quorum.Member){
		"format version of one directory": func(t *testing.T, dir string, _ []quorum.Member) {
			path := filepath.Join(dir, "broker-2", "log", "meta")
			meta, err := os.ReadFile(path)
			meta = bytes.Replace(meta, []byte(`"formatVersion": `), []byte(`"formatVersion": 9`), 1)
			noError(t, errors.Join(err, os.WriteFile(path, meta, 0o600)))
		},
		"controller event": func(t *testing.T, _ string, volumes []quorum.Member) {
			control, err := quorum.Open(volumes, quorum.Options{})
			noError(t, err)
			journaltest.Append(t, control, "control/controller", core.Entry{Kind: core.EntryEvent, Payload: unknown})
			noError(t, control.Close())
		},
		"partition snapshot": func(t *testing.T, _ string, volumes []quorum.Member) {
			streams, err := volumes[0].Journal.Streams("partition/")
			if err != nil || len(streams) == 0 {
				t.Fatalf("partition streams: %v, %v", streams, err)
			}
			journaltest.Settle(t, func(done journal.Done) { volumes[0].Journal.Snapshot(streams[0], unknown, done) })
		},
	} {
		t.Run(name, func(t *testing.T) {
			site := harness.Start(t, process.Spec{Cluster: "east"})
			site.CreateTopic(t, "orders", 1)
			site.MustProduce(t, "orders", 0, "first")
			noError(t, site.Stop(harness.Patience))
			editVolumes(t, site.Dir, func(volumes []quorum.Member) { write(t, site.Dir, volumes) })

			restarted, err := process.Start(t.Context(), site.Spec)
			if err == nil {
				restarted.Kill()
				t.Fatal("clusterd started")
			}
			if !strings.Contains(err.Error(), "written by a newer clusterd") || strings.Contains(err.Error(), "restore") {
				t.Error(err)
			}
		})
	}
}

func editVolumes(t *testing.T, dir string, edit func([]quorum.Member)) {
	t.Helper()
	var members []quorum.Member
	for id := core.ReplicaID(1); id <= 3; id++ {
		v, err := volume.Open(volume.Options{Dir: filepath.Join(dir, fmt.Sprintf("broker-%d", id)), Cluster: "east", Broker: id})
		noError(t, err)
		defer func() { noError(t, v.Close()) }()
		members = append(members, quorum.Member{ID: id, Journal: v})
	}
	edit(members)
}
