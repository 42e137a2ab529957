package log

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"lockstep/journal/vfs"
)

func TestOpenUpgradesOlderFormatsAndRefusesNewerOnes(t *testing.T) {
	dir, err := vfs.NewReal(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	reopen := func() error {
		l, _, err := Open(Options{Dir: dir, Cluster: "east", Broker: 1})
		if err != nil {
			return err
		}
		return l.Close()
	}
	if err := reopen(); err != nil {
		t.Fatal(err)
	}
	original, err := ReadMeta(dir)
	if err != nil {
		t.Fatal(err)
	}
	setVersion := func(version int) {
		file := metaFile{FormatVersion: version, Cluster: "east", Broker: 1, Volume: original.Volume.String()}
		file.CRC = file.checksum()
		text, err := file.render()
		if err := errors.Join(err, os.WriteFile(filepath.Join(dir.String(), metaName), text, 0o600)); err != nil {
			t.Fatal(err)
		}
	}

	setVersion(1)
	if err := reopen(); err != nil {
		t.Fatal(err)
	}
	if meta, version, err := readMeta(dir); err != nil || meta != original || version != dataVersion {
		t.Errorf("after the upgrade: %+v, version %d, error %v", meta, version, err)
	}
	setVersion(dataVersion + 1)
	if err := reopen(); !errors.Is(err, ErrNewerFormat) {
		t.Errorf("opening a newer format: %v", err)
	}
}
