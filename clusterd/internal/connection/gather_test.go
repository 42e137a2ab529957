package connection

import (
	"bytes"
	"testing"

	"lockstep/protocol"
	"lockstep/protocol/messages"
)

func TestGatheredResponseHasTheSameBytes(t *testing.T) {
	for version := int16(4); version <= 20; version++ {
		response := &messages.FetchResponse{Version: version}
		for _, sets := range [][][]byte{{bytes.Repeat(placeholder, 20_000), nil}, {{}, {1}, make([]byte, gatherMin)}} {
			topic := messages.FetchResponseTopic{Topic: "orders"}
			for _, set := range sets {
				topic.Partitions = append(topic.Partitions, messages.FetchResponsePartition{Records: set})
			}
			response.Responses = append(response.Responses, topic)
		}
		want, sets := protocol.AppendResponse(nil, 7, response), largeRecords(response)
		if len(sets) != 3 {
			t.Fatalf("version %d: %d record sets, want 3", version, len(sets))
		}
		if !bytes.Equal(bytes.Join(gather(7, response, sets), nil), want) {
			t.Errorf("version %d: the bytes differ", version)
		}
		if !bytes.Equal(protocol.AppendResponse(nil, 7, response), want) {
			t.Errorf("version %d: the response was changed", version)
		}
	}
}
