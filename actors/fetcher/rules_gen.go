// Code generated from rules.go by go generate ./testkit/rules. DO NOT EDIT.

//go:build mutants

package fetcher

import "lockstep/actors/core/rules"

var askBrokersInTurn = rules.Kept("R3 askBrokersInTurn")
var askLeadersForEpochs = rules.Kept("R3 askLeadersForEpochs")
var checkAnotherIncarnation = rules.Kept("R3 checkAnotherIncarnation")
var distrustUnusedMetadata = rules.Kept("R3 distrustUnusedMetadata")
var fenceAnswers = rules.Kept("R3 fenceAnswers")
var fenceSubscriptions = rules.Kept("R3 fenceSubscriptions")
var lookForSuccessor = rules.Kept("R3 lookForSuccessor")
var lowerEpochMustLast = rules.Kept("R3 lowerEpochMustLast")
var reportsOfAdoptedEpoch = rules.Kept("R3 reportsOfAdoptedEpoch")
var confirmOneAppend = rules.Kept("R5 confirmOneAppend")
var streamReportsDurableFloor = rules.Kept("R5 streamReportsDurableFloor")
var offsetsFollowAppends = rules.Kept("R8 offsetsFollowAppends")
var compareBatchEpochs = rules.Kept("R11 compareBatchEpochs")
var compareTails = rules.Kept("R11 compareTails")
var destinationDecidesUnclean = rules.Kept("R11 destinationDecidesUnclean")
var fetchFromDurable = rules.Kept("R14 fetchFromDurable")
var listsNothingAboveFloor = rules.Kept("R14 listsNothingAboveFloor")
var oldFetchIsAsync = rules.Kept("R14 oldFetchIsAsync")
var syncModeAtOnce = rules.Kept("C1 syncModeAtOnce")
var freshnessFromSending = rules.Kept("C4 freshnessFromSending")
var renewOnlyConfirmed = rules.Kept("C4 renewOnlyConfirmed")
var readAsyncWhileRefused = rules.Kept("C5 readAsyncWhileRefused")
var progressOfOneResponse = rules.Kept("C7 progressOfOneResponse")
var shareTimeOfAddresses = rules.Kept("C8 shareTimeOfAddresses")
var newEpochAfterAcceptedCut = rules.Kept("C14 newEpochAfterAcceptedCut")
var rejoinComparesEpochStarts = rules.Kept("C14 rejoinComparesEpochStarts")
var actOnlyIfAdmitted = rules.Kept("C16 actOnlyIfAdmitted")
var refusedCopyKeepsItsTopics = rules.Kept("C16 refusedCopyKeepsItsTopics")
var clampStatedOffsets = rules.Kept("A26 clampStatedOffsets")
var verifyBatchesAgain = rules.Kept("A26 verifyBatchesAgain")
var askWhoAnswers = rules.Kept("F34 askWhoAnswers")
var checkedByID = rules.Kept("F34 checkedByID")
var oneSourceClusterForAll = rules.Kept("F34 oneSourceClusterForAll")
var othersMustAgree = rules.Kept("F34 othersMustAgree")
var throttleReads = rules.Kept("F51 throttleReads")
var throttleRecordsAlone = rules.Kept("F51 throttleRecordsAlone")
