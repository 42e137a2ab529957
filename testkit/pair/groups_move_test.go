package pair

import (
	"testing"
)

func TestOffsetThatIsBrieflyAheadOfTheCopyIsNotSkipped(t *testing.T) {
	t.Parallel()
	east, west := mirroredPair(t, singleBroker("dc1"), singleBroker("dc2"), 1)
	// Each commit is one record ahead, as it is for a busy group whose offsets overtake the records.
	for end := int64(1); end <= 5; end++ {
		east.commitOffset(t, "billing", "orders", end+1)
		east.appendRecords(t, "orders", 1)
		west.awaitGroupOffset(t, "billing", "orders", end)
		report, err := west.admin.DescribeMetadata(t.Context(), "dr", false)
		noError(t, err)
		for _, task := range report.Tasks {
			if task.SkippedCount > 0 {
				t.Fatalf("with %d records: %+v", end, task)
			}
		}
	}
	west.awaitMetadata(t, "billing the source's offset is beyond the end of the copy")
}
