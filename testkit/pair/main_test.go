package pair

import (
	"os"
	"testing"

	"lockstep/testkit/binaries"
	"lockstep/testkit/testenv"
)

func TestMain(m *testing.M) {
	testenv.Parallel(6)
	// A plain go test has time for one or two tests of each subject.
	testenv.Sample(
		TestNothingIsLostWhenTheSourceDiesUnderLoad,
		TestWhileBothLive,
		TestProducersAreToldWhoIsMissingAndAReleaseLetsThemGoOn,
		TestABrokerOfTheSourceStopsAndStartsUnderLoad,
		TestADestinationUnderItsMinISRFreezesTheSource,
		TestAnIsolatedSourceAcksNothingAndHearsLater,
		TestASourceThatComesBackAfterAFailoverStops,
		TestASwitchoverUnderLoadLosesAndDoublesNothing,
		TestASwitchoverKeepsTransactionsWhole,
		TestATopicMovesThereAndBack,
		TestFailbackQuarantinesDivergentTail,
		TestFailbackAsksBeforeRemovingAcknowledgedRecords,
		TestRestoredSourceDoesNotCutReportedRecords,
		TestADestinationThatLostItsDisksStartsAnew,
		TestOneFlippedByteIsNoticedAndRefilled,
		TestAnOperatorAcceptsALoss,
		TestConsumerProtocolGroupResumesAfterAFailover,
		TestAddedPartitionsWaitForTheDestination,
		TestPatternGateSurvivesRestartAndObeysRelease,
		TestRetentionIsTheSources,
		TestWithoutNATSEverythingStillWorks,
		TestKafkaFilesRunAMirrorOverMutualTLS,
		TestSitesThatMirrorEachOtherDoNotResurrectACLs,
		TestPauseResumeAndDelete,
	)
	code := m.Run()
	binaries.Remove()
	os.Exit(code)
}
