package disk

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

// Badger treats a memtable file as new only while its length is zero, so Allocate must not extend files.
func TestAllocateKeepsLengthAndContent(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	f, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	_, err = WriteBuffers(f, [][]byte{[]byte("record")}, 0)
	if err := errors.Join(err, Allocate(f, 1<<20), Flush(f), f.Close()); err != nil {
		t.Fatal(err)
	}
	if got, err := os.ReadFile(path); err != nil || string(got) != "record" {
		t.Fatalf("read %d bytes %.20q, error %v", len(got), got, err)
	}
}
