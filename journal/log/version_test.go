package log

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"lockstep/journal/vfs"
	"lockstep/testkit/testenv"
)

func TestOpenUpgradesOlderFormatsAndRefusesNewerOnes(t *testing.T) {
	dir, err := vfs.NewReal(t.TempDir())
	testenv.Must(t, err)
	reopen := func() error {
		l, _, err := Open(Options{Dir: dir, Cluster: "east", Broker: 1})
		if err != nil {
			return err
		}
		return l.Close()
	}
	testenv.Must(t, reopen())
	original, err := ReadMeta(dir)
	testenv.Must(t, err)
	setVersion := func(version int) {
		file := metaFile{FormatVersion: version, Cluster: "east", Broker: 1, Volume: original.Volume.String()}
		file.CRC = file.checksum()
		text, err := file.render()
		testenv.Must(t, errors.Join(err, os.WriteFile(filepath.Join(dir.String(), metaName), text, 0o600)))
	}

	setVersion(1)
	testenv.Must(t, reopen())
	if meta, version, err := readMeta(dir); err != nil || meta != original || version != dataVersion {
		t.Errorf("after the upgrade: %+v, version %d, error %v", meta, version, err)
	}
	setVersion(dataVersion + 1)
	if err := reopen(); !errors.Is(err, ErrNewerFormat) {
		t.Errorf("opening a newer format: %v", err)
	}
}
