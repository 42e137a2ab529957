package disasters

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"lockstep/actors/audit"
	"lockstep/clusterd/process"
	"lockstep/journal"
	disk "lockstep/journal/audit"
	"lockstep/journal/log"
	"lockstep/journal/vfs"
	dc "lockstep/testkit/datacenter"
)

func smallSite(t *testing.T, name string, settings ...string) *dc.Datacenter {
	args := []string{"--segment-bytes", "1048576"}
	for _, s := range settings {
		args = append(args, "--set", s)
	}
	return dc.Start(t, process.Spec{Cluster: name, Brokers: 1, Args: args})
}

// says runs clusterctl audit and reports whether its exit code and output are as wanted.
func says(t *testing.T, wantCode int, want, format string, args ...any) (string, bool) {
	out, code := dc.Clusterctl(t, strings.Fields("audit "+fmt.Sprintf(format, args...))...)
	return fmt.Sprintf("exit code %d:\n%s", code, out), code == wantCode && regexp.MustCompile(want).MatchString(strings.Join(strings.Fields(out), " "))
}

func expect(t *testing.T, wantCode int, want, format string, args ...any) {
	t.Helper()
	if out, ok := says(t, wantCode, want, format, args...); !ok {
		t.Errorf("audit %s: want exit code %d and %s, got %s", fmt.Sprintf(format, args...), wantCode, want, out)
	}
}

// moment returns a time that separates what came before from what comes after.
func moment(t *testing.T) string {
	now := time.Now().UnixMilli()
	dc.Eventually(t, "the next millisecond", func() (string, bool) { return "", time.Now().UnixMilli() > now })
	return audit.FormatTime(now)
}

func (d *disaster) client(options ...kgo.Opt) *kgo.Client {
	return d.east.Client(d, append(options, kgo.DefaultProduceTopic(topic), kgo.MetadataMinAge(10*time.Millisecond))...)
}

func TestEvidenceOutlivesFoldingRecyclingAndTheTopic(t *testing.T) {
	t.Parallel()
	d := &disaster{T: t, random: rand.New(rand.NewPCG(1, 0)), requests: map[string]int{}, west: smallSite(t, "west"),
		east: smallSite(t, "east", "lockstep.ledger.retention.ms=0", "log.retention.check.interval.ms=50")}
	d.east.CreateTopic(t, topic, partitions)
	d.west.Protect(t, mirror, d.east, topic)
	d.resume()
	d.west.Kill()
	d.release()
	until := moment(t)
	before, report := auditBoth[audit.Coverage](d, "coverage", "--until", until), d.writeReport()

	for range 8 {
		d.east.MustProduce(t, topic, 0, strings.Repeat("x", 400_000))
	}
	adm := kadm.NewClient(d.east.Admin.Kafka)
	_, err := adm.DeleteRecords(t.Context(), kadm.OffsetsList{{Topic: topic, At: -1}}.Offsets())
	d.check(err)
	dc.Eventually(t, "both ledgers to be trimmed", func() (string, bool) {
		trimmed := map[journal.Stream]bool{}
		err := disk.Dump(filepath.Join(d.east.Dir, "broker-1"), "ledger/", func(e disk.Entry) error {
			if e.Type == log.RecordDrop {
				trimmed[e.Stream] = true
			}
			return nil
		})
		return fmt.Sprint(trimmed, err), len(trimmed) == partitions
	})
	d.check(d.east.Stop(dc.Patience))
	d.east.Restart(t) // a volume recycles at its start, and then only every 30 s
	dc.Eventually(t, "the first segment to be recycled", func() (string, bool) {
		found, _ := filepath.Glob(filepath.Join(d.east.Dir, "*", "log", log.SegmentName(1)))
		return fmt.Sprint(found), len(found) == 0
	})

	out, code := dc.Clusterctl(t, "journal", "dump", "--data-dir", d.east.Dir, "--topic", topic, "--partition", fmt.Sprint(d.acks[0].partition), "--offset", "0")
	if code != 0 || !strings.Contains(out, "COMMITTED under SYNC") || !strings.Contains(out, "folded range") {
		t.Errorf("journal dump of a folded offset: exit code %d\n%s", code, out)
	}
	_, err = kadm.NewClient(d.client()).DeleteTopic(t.Context(), topic)
	d.check(err)

	if after := auditBoth[audit.Coverage](d, "coverage", "--until", until); !after.Topics[0].Deleted || !reflect.DeepEqual(states(before), states(after)) {
		t.Errorf("the coverage was %+v and is now %+v", before, after)
	}
	d.checkAcks(false)
	d.checkHistory()
	expect(t, 0, `east history \d+ OK .*RECYCLED`, "report --verify %s --data-dir %s --data-dir %s", report, d.east.Dir, d.west.Dir)
	expect(t, 2, "also covers site west", "report --verify %s --data-dir %s", report, d.east.Dir)
	expect(t, 2, "recycled.*UNKNOWN", "replay --topic orders --partition 0 --until %s --data-dir %s", until, d.east.Dir)
}

// states leaves out the counts, which are upper bounds where a period ends inside a range.
func states(c audit.Coverage) []audit.Interval {
	intervals := slices.Clone(c.Topics[0].Intervals)
	for i := range intervals {
		intervals[i].Offsets = 0
	}
	return intervals
}

func TestCompareAndReplayOfACompactedAndTrimmedTopic(t *testing.T) {
	t.Parallel()
	d := &disaster{T: t, east: smallSite(t, "east", "log.cleaner.backoff.ms=20"), west: smallSite(t, "west", "log.cleaner.backoff.ms=86400000")}
	adm, sites := kadm.NewClient(d.client()), fmt.Sprintf("--http %s --http %s", d.west.HTTP, d.east.HTTP)
	_, err := adm.CreateTopic(t.Context(), 1, 1, map[string]*string{"cleanup.policy": new("compact,delete"), "segment.ms": new("1"), "min.cleanable.dirty.ratio": new("0")}, topic)
	d.check(err)
	d.west.Protect(t, mirror, d.east, topic)
	at := func(offset int64) kadm.Offsets { return kadm.OffsetsList{{Topic: topic, At: offset}}.Offsets() }
	produce := func(client *kgo.Client, keys ...string) {
		for _, key := range keys {
			d.check(client.ProduceSync(t.Context(), kgo.KeyStringRecord(key, moment(t))).FirstErr())
		}
	}
	compacted := func(offset int) {
		dc.Eventually(t, "compaction", func() (string, bool) {
			return says(t, 0, "east/1 COMPACTED", "ack --topic orders --partition 0 --offset %d --http %s", offset, d.east.HTTP)
		})
	}

	plain, transactional := d.client(), d.client(kgo.TransactionalID("payments"))
	d.check(transactional.BeginTransaction())
	produce(transactional, "a", "b")
	d.check(adm.CommitAllOffsets(t.Context(), "billing", at(1)))
	until := moment(t)
	d.check(transactional.EndTransaction(t.Context(), kgo.TryCommit))
	d.check(adm.CommitAllOffsets(t.Context(), "billing", at(2)))
	produce(plain, "a", "b", "a", "c", "d", "e")
	_, err = adm.DeleteRecords(t.Context(), at(2)) // the begin record and "a"
	d.check(err)
	compacted(4)
	expect(t, 0, "orders-0 OK 8 0 0 none east to west; 2 trimmed", "compare %s", sites)
	expect(t, 0, "COMMITTED under SYNC.*east/1 DELETED", "ack --topic orders --partition 0 --offset 1 %s", sites)

	// Compaction removes east's record at the one offset where both sites have written.
	d.west.Kill()
	d.east.Release(t, mirror)
	produce(plain, "a", "a", "f", "g", "h")
	compacted(10)
	d.east.CreateTopic(t, "refunds", 1)
	d.east.MustProduce(t, "refunds", 0, "never copied")
	dc.Eventually(t, "its commit on disk", func() (string, bool) { return "", d.east.Consume(t, "refunds", 0).HW == 1 })
	d.east.Kill()
	d.west.Restart(t)
	sites = fmt.Sprintf("--http %s --data-dir %s", d.west.HTTP, d.east.Dir)
	expect(t, 2, "orders-0 BEHIND 8 0 0 10.*refunds-0 MISSING", "compare %s", sites)
	expect(t, 2, "Only at east, and not compared: refunds", "compare --shared-only %s", sites)
	expect(t, 1, `no mirror "rd"`, "history --mirror rd %s", sites)
	d.mirrors("--failover --wait")
	produce((&disaster{T: t, east: d.west}).client(), "w")
	expect(t, 2, "orders-0 LOST 8 0 5 10.*refunds-0 LOST 0 0 1 0", "compare %s", sites)

	for subject, want := range map[string][2]string{
		"--topic orders --partition 0": {`east, [^w]*written [^L]*Log start 0, log end 3,.*OPEN-TRANSACTION`, "Log start 2, log end 15"},
		"--group billing":              {"east, .*orders 0 1", "east, .*orders 0 2"},
		"--transactional-id payments":  {"Ongoing.*orders-0", "CompleteCommit"},
		"--mirror dr":                  {"orders SYNC", "orders STOPPED"},
	} {
		expect(t, 0, want[0], "replay %s %s --until %s", subject, sites, until)
		expect(t, 0, want[1], "replay %s %s", subject, sites)
	}
	expect(t, 2, "no record of it", "replay --group nobody %s", sites)
	expect(t, 2, "UNKNOWN", "ack --topic orders --partition 0 --offset 99 %s", sites)
	expect(t, 1, `no topic "order"`, "coverage --topic order %s", sites)
	expect(t, 1, "is not a time", "coverage --since yesterday %s", sites)
	expect(t, 1, "must be before", "history --since 1h --until 2h %s", sites)
	expect(t, 1, "two sites, not 1", "compare --data-dir %s", d.east.Dir)
}

func TestTamperingIsNamed(t *testing.T) {
	t.Parallel()
	d := &disaster{T: t, east: smallSite(t, "east")}
	d.east.CreateTopic(t, topic, 1)
	original, report := filepath.Join(d.east.Dir, "broker-1", "log"), filepath.Join(t.TempDir(), "report.html")
	duplicate := func() string {
		dir := filepath.Join(t.TempDir(), "log")
		d.check(os.CopyFS(dir, os.DirFS(original)))
		return dir
	}
	d.check(d.east.Stop(dc.Patience))
	backup := duplicate()
	d.east.Restart(t)
	for i := range 5 {
		d.east.MustProduce(t, topic, 0, fmt.Sprint(i))
	}
	d.check(d.east.Stop(dc.Patience))
	expect(t, 2, "Wrote .*UNPROTECTED", "report --out %s --data-dir %s", report, original)
	expect(t, 1, "name a new file", "report --out %s --data-dir %s", report, original)
	expect(t, 0, "OK", "report --verify %s --data-dir %s", report, duplicate())
	expect(t, 2, `journal of broker 1 \d+ ALTERED truncated`, "report --verify %s --data-dir %s", report, backup)

	var all []log.Record
	d.check(disk.Dump(original, "", func(e disk.Entry) error {
		e.Entry.Payload = slices.Clone(e.Entry.Payload)
		all = append(all, e.Record)
		return nil
	}))
	victim := slices.IndexFunc(all, func(r log.Record) bool { return r.Stream.IsLedger() && r.Entry.Last == 3 })
	at := all[victim].Pos
	edited := func(edit func([]byte) []byte) string {
		file := filepath.Join(duplicate(), log.SegmentName(at.Segment))
		content, err := os.ReadFile(file)
		d.check(err)
		d.check(os.WriteFile(file, edit(content), 0o600))
		return filepath.Dir(file)
	}
	const place = `\.seg at offset \d+: .*\(entry \d+\)`
	for dir, want := range map[string]string{
		edited(func(b []byte) []byte { b[at.Offset+100] ^= 1; return b }):                                        place,
		edited(func(b []byte) []byte { clear(b[at.Offset:][:at.Length]); return b }):                             place,
		edited(func(b []byte) []byte { return slices.Delete(b, int(at.Offset), int(at.Offset)+int(at.Length)) }): place,
		edited(func(b []byte) []byte { return b[:at.Offset] }):                                                   `the journal is truncated: index \d+ was durable`,
		d.rewrite(slices.Concat(all[:victim], all[victim+1:])):                                                   fmt.Sprintf("entry %d of %s is missing", all[victim].Seq, all[victim].Stream),
	} {
		expect(t, 2, want, "report --verify %s --data-dir %s", report, dir)
		expect(t, 2, "offset 0: UNKNOWN.*"+want, "ack --topic orders --partition 0 --offset 0 --data-dir %s", dir)
	}
	created := slices.IndexFunc(all, func(r log.Record) bool { return strings.Contains(string(r.Entry.Payload), "ANONYMOUS") })
	all[created].Entry.Payload = []byte(strings.ReplaceAll(string(all[created].Entry.Payload), "ANONYMOUS", "other"))
	expect(t, 2, `history record \d+ was altered`, "history --data-dir %s", d.rewrite(all))
}

// rewrite stores records in a new log with valid checksums and a valid chain.
func (d *disaster) rewrite(records []log.Record) string {
	dir, err := vfs.NewReal(filepath.Join(d.TempDir(), "log"))
	d.check(err)
	l, _, err := log.Open(log.Options{Dir: dir, Cluster: "east", Broker: 1, SegmentBytes: 1 << 20, Witness: log.NewWitness(), Sink: func(log.Group) error { return nil }})
	d.check(err)
	l.Submit(&log.Item{Records: slices.DeleteFunc(records, func(r log.Record) bool { return r.Type == log.RecordSegments })})
	d.check(l.Close())
	return dir.String()
}
