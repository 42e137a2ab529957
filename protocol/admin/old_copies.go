package admin

import (
	"context"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// OldCopy is a copy that a mirror has moved aside, to a name of the form __old.NAME.ID.
type OldCopy struct{ Partitions, ReplicationFactor int }

// OldCopies returns a cluster's old copies by name. Metadata does not list them, so that no subscription pattern selects one.
func OldCopies(ctx context.Context, cluster kmsg.Requestor) (map[string]OldCopy, error) {
	req := kmsg.NewPtrDescribeTopicPartitionsRequest()
	versions, err := (&kmsg.ApiVersionsRequest{ClientSoftwareName: "lockstep", ClientSoftwareVersion: "1"}).RequestWith(ctx, cluster)
	if err != nil || !slices.ContainsFunc(versions.ApiKeys, func(k kmsg.ApiVersionsResponseApiKey) bool { return k.ApiKey == req.Key() }) {
		return nil, err // an older Apache Kafka has no old copies
	}
	copies := map[string]OldCopy{}
	req.Cursor = &kmsg.DescribeTopicPartitionsRequestCursor{Topic: oldCopyPrefix}
	for {
		page, err := req.RequestWith(ctx, cluster)
		if err != nil {
			return nil, err
		}
		for _, t := range page.Topics {
			if name := text(t.Topic); strings.HasPrefix(name, oldCopyPrefix) && len(t.Partitions) > 0 {
				copies[name] = OldCopy{copies[name].Partitions + len(t.Partitions), len(t.Partitions[0].Replicas)}
			}
		}
		if page.NextCursor == nil || !strings.HasPrefix(page.NextCursor.Topic, oldCopyPrefix) {
			return copies, nil
		}
		req.Cursor.Topic, req.Cursor.Partition = page.NextCursor.Topic, page.NextCursor.Partition
	}
}
