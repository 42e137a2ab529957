package parity

import (
	"context"
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/protocol/client"
	"lockstep/protocol/perr"
	"lockstep/testkit/datacenter"
)

const (
	retryFor     = 30 * time.Second
	pollInterval = 20 * time.Millisecond
)

type partition struct {
	topic string
	index int32
}

// session is the client of one sequence at one cluster. It keeps the ids and offsets that this cluster gave it.
type session struct {
	ctx         context.Context
	address     func() string
	isKafka     bool
	conn        *client.Conn
	offsets     map[partition][]int64  // of the acknowledged records
	producers   map[string][]*producer // by transactional id, oldest first; "" is idempotent only
	usesOffsets map[string]bool        // by transactional id
	usedGroups  map[string]bool        // since their deletion
	failure     error                  // a request of this step got no response
}

func newSession(ctx context.Context, isKafka bool, address func() string) *session {
	return &session{ctx: ctx, address: address, isKafka: isKafka, offsets: map[partition][]int64{}, producers: map[string][]*producer{}, usesOffsets: map[string]bool{}, usedGroups: map[string]bool{}}
}

func (s *session) hangUp() {
	if s.conn != nil {
		_ = s.conn.Close()
		s.conn = nil
	}
}

// send repeats a request while it gets a retriable error. Without a response it returns an empty one and sets s.failure.
func send[R kmsg.Response](s *session, req kmsg.Request) R {
	ctx, cancel := context.WithTimeout(s.ctx, retryFor)
	defer cancel()
	resp, err := s.try(ctx, req)
	for (err != nil || hasRetriable(reflect.ValueOf(resp))) && ctx.Err() == nil {
		datacenter.Sleep(ctx, pollInterval)
		if again, failed := s.try(ctx, req); ctx.Err() == nil {
			resp, err = again, failed
		}
	}
	if err != nil {
		s.failure, resp = err, req.ResponseKind()
	}
	return resp.(R)
}

func (s *session) try(ctx context.Context, req kmsg.Request) (resp kmsg.Response, err error) {
	if s.conn == nil {
		if s.conn, err = client.Dial(ctx, s.address(), client.Options{ClientID: "parity"}); err != nil {
			return nil, err
		}
	}
	if resp, err = s.conn.Do(ctx, req); err != nil {
		s.hangUp()
	}
	return resp, err
}

// hasRetriable does not count a missing topic, which a client retries only because it may be about to appear.
func hasRetriable(v reflect.Value) bool {
	switch v = reflect.Indirect(v); v.Kind() {
	case reflect.Struct:
		for field, value := range v.Fields() {
			if field.Name == "ErrorCode" {
				if code := perr.Code(value.Int()); code.Retriable() && code != perr.UnknownTopicOrPartition {
					return true
				}
			} else if hasRetriable(value) {
				return true
			}
		}
	case reflect.Slice:
		for i := range v.Len() {
			if hasRetriable(v.Index(i)) {
				return true
			}
		}
	default:
	}
	return false
}

// rank turns an offset into the number of records below it, which markers do not change.
func (s *session) rank(p partition, offset *int64) {
	if *offset >= 0 {
		n, _ := slices.BinarySearch(s.offsets[p], *offset)
		*offset = int64(n)
	}
}

// offset returns the offset of one of the partition's records, or otherwise none.
func (s *session) offset(p partition, choice int, none int64) int64 {
	if all := s.offsets[p]; len(all) > 0 {
		return all[choice%len(all)]
	}
	return none
}

// ignored are the fields with ids, addresses, times and free text.
var ignored = []string{"Version", "UnknownTags", "ThrottleMillis", "ErrorMessage", "TopicID", "ClusterID", "Brokers", "CurrentLeader", "LeaderEpoch",
	"ProducerID", "ProducerEpoch", "CoordinatorEpoch", "StartTimestamp", "MemberID", "LeaderID", "Generation", "DivergingEpoch", "SnapshotID"}

var errorName = regexp.MustCompile(`\b[A-Z]+(_[A-Z]+)+\b`)

// show renders a response without its ignored and zero fields. Kafka orders few lists, so all are sorted.
func show[T any](response T) string { return render(reflect.ValueOf(response)) }

func render(v reflect.Value) string {
	var parts []string
	switch v = reflect.Indirect(v); v.Kind() {
	case reflect.Struct:
		for field, value := range v.Fields() {
			switch {
			case slices.Contains(ignored, field.Name) || value.IsZero() || value.Kind() == reflect.Slice && value.Len() == 0:
			case field.Name == "ErrorCode":
				parts = append(parts, perr.Code(value.Int()).Name())
			default:
				parts = append(parts, field.Name+":"+render(value))
			}
		}
		return "{" + strings.Join(parts, " ") + "}"
	case reflect.Slice:
		for i := range v.Len() {
			parts = append(parts, render(v.Index(i)))
		}
		slices.Sort(parts)
		return "[" + strings.Join(parts, " ") + "]"
	default:
		return fmt.Sprint(v)
	}
}
