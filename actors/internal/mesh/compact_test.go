package mesh

import (
	"crypto/sha256"
	"math/rand"
	"reflect"
	"slices"
	"testing"
	"testing/quick"

	"lockstep/actors/core/partition"
	"lockstep/actors/internal/seam"
	"lockstep/journal/log"
	"lockstep/protocol/batch"
	"lockstep/testkit/testenv"
)

// randomExcept fills every other field, so that one that is added later and not encoded fails the test.
func randomExcept[T any](r *rand.Rand, skipped ...string) (value T) {
	for field, v := range reflect.ValueOf(&value).Elem().Fields() {
		if !slices.Contains(skipped, field.Name) {
			random, _ := quick.Value(field.Type, r)
			v.Set(random)
		}
	}
	return value
}

func TestCompactFramesCarryEveryField(t *testing.T) {
	r := rand.New(rand.NewSource(1))
	for range 20 {
		push := randomExcept[seam.Message](r, "Command", "Report", "Read", "CatchUp", "Cleaning")
		report, replicate := push, randomExcept[partition.Replicate](r, "Batches", "Removal")
		push.Command, report.Report = replicate, new(randomExcept[partition.ReportDurable](r))
		for want, f := range map[*seam.Message]frame{&push: pushFrame(push, replicate), &report: reportFrame(report)} {
			if got, err := decodeReplicaMessage(f); err != nil || !reflect.DeepEqual(got, *want) {
				t.Fatalf("got %+v, %v; want %+v", got, err, *want)
			}
			f.body = f.body[:r.Intn(len(f.body))]
			if _, err := decodeReplicaMessage(f); err == nil {
				t.Fatalf("a %s cut to %d bytes was accepted", f.name, len(f.body))
			}
		}
	}
}

func TestAFollowerTakesTheLeadersDigests(t *testing.T) {
	var push partition.Replicate
	for _, size := range []int{digestFrom, digestFrom / 2, 2 * digestFrom} {
		push.Batches = append(push.Batches, batch.Build(batch.Batch{}, []batch.Record{{Value: make([]byte, size)}}))
	}
	sent := pushFrame(seam.Message{}, push)
	fields := len(sent.body) - 2*sha256.Size
	// receive reports which batches get their right digest.
	receive := func(body []byte) (right []bool, err error) {
		m, err := decodeReplicaMessage(frame{name: pushMessage, body: body, payload: slices.Concat(detachBatches(new(push))...)})
		for _, b := range m.Command.(partition.Replicate).Batches {
			right = append(right, log.Digest(b.Bytes) == sha256.Sum256(b.Bytes))
		}
		return right, err
	}
	for name, c := range map[string]struct {
		body []byte
		want []bool
	}{
		"as sent":                 {sent.body, []bool{true, true, true}},
		"from an earlier release": {sent.body[:fields], []bool{true, true, true}},
		"from a later release":    {append(slices.Clone(sent.body), 1), []bool{true, true, true}},
		"not computed again":      {slices.Concat(sent.body[:fields], make([]byte, 2*sha256.Size)), []bool{false, true, false}},
	} {
		if got, err := receive(c.body); err != nil || !slices.Equal(got, c.want) {
			t.Errorf("%s: right digests %v, %v; want %v", name, got, err, c.want)
		}
	}
	_, err := receive(sent.body[:len(sent.body)-1])
	testenv.ErrorContains(t, err, "has no digest")
}
