package disk

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"lockstep/testkit/testenv"
)

// Badger treats a memtable file as new only while its length is zero, so Allocate must not extend files.
func TestAllocateKeepsLengthAndContent(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	f, err := os.Create(path)
	testenv.Must(t, err)
	_, err = WriteBuffers(f, [][]byte{[]byte("record")}, 0)
	testenv.Must(t, errors.Join(err, Allocate(f, 1<<20), Flush(f), f.Close()))
	if got, err := os.ReadFile(path); err != nil || string(got) != "record" {
		t.Fatalf("read %d bytes %.20q, error %v", len(got), got, err)
	}
}
