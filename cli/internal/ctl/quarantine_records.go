package ctl

import (
	"cmp"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/journal/quarantine"
)

// quarantinedRecord is one line of journal quarantine --records.
type quarantinedRecord struct {
	recordJSON
	// Transactional records may belong to a transaction that never committed.
	Transactional bool `json:"transactional"`
}

// printQuarantined prints the records of the intact ranges. Replicas that cut the same bytes are printed once.
func printQuarantined(w io.Writer, ranges []quarantine.Range) error {
	printed := map[quarantine.Note]bool{}
	for _, r := range ranges {
		key := quarantine.Note{Topic: r.Topic, Partition: r.Partition, SHA256: r.SHA256}
		if r.Problem != "" || printed[key] {
			continue
		}
		printed[key] = true
		file, err := os.Open(r.Path)
		if err != nil {
			return err
		}
		if err := errors.Join(printBatches(json.NewEncoder(w), file, r.Note), file.Close()); err != nil {
			return fmt.Errorf("read %s: %w", r.Path, err)
		}
	}
	return nil
}

// printBatches decodes one batch at a time, because a range can be larger than memory.
func printBatches(out *json.Encoder, in io.Reader, note quarantine.Note) error {
	opts := kgo.ProcessFetchPartitionOpts{Topic: cmp.Or(note.TopicName, note.Topic), Partition: note.Partition}
	decompressor := kgo.DefaultDecompressor()
	for {
		var header [12]byte // base offset and length
		if _, err := io.ReadFull(in, header[:]); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		body, err := io.ReadAll(io.LimitReader(in, int64(binary.BigEndian.Uint32(header[8:]))))
		if err != nil {
			return err
		}
		decoded, _ := kgo.ProcessFetchPartition(opts, &kmsg.FetchResponseTopicPartition{RecordBatches: append(header[:], body...)}, decompressor, nil)
		if decoded.Err != nil {
			return decoded.Err
		}
		for _, record := range decoded.Records {
			if err := out.Encode(quarantinedRecord{newRecordJSON(record), record.Attrs.IsTransactional()}); err != nil {
				return err
			}
		}
	}
}
