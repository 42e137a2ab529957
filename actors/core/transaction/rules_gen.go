// Code generated from rules.go by go generate ./testkit/rules. DO NOT EDIT.

//go:build mutants

package transaction

import "lockstep/actors/core/rules"

var abortOpenAtHandover = rules.Kept("C8 abortOpenAtHandover")
var answerWhenEnded = rules.Kept("C12 answerWhenEnded")
var commitProgressLast = rules.Kept("C12 commitProgressLast")
var failInterruptedCommit = rules.Kept("C12 failInterruptedCommit")
var requireOwnProducer = rules.Kept("C13 requireOwnProducer")
var answerOnlyDurable = rules.Kept("D25 answerOnlyDurable")
var boundShards = rules.Kept("I61 boundShards")
var resumePrepared = rules.Kept("T10 resumePrepared")
var bumpAtFence = rules.Kept("T14 bumpAtFence")
var fenceOlderEpochs = rules.Kept("T14 fenceOlderEpochs")
var retryOfOwnEnd = rules.Kept("T14 retryOfOwnEnd")
var successorsLast = rules.Kept("T14 successorsLast")
var announceOffsets = rules.Kept("X3 announceOffsets")
var markersCarryOffsets = rules.Kept("X5 markersCarryOffsets")
var largeOffsetsGoFirst = rules.Kept("X6 largeOffsetsGoFirst")
var markerDecidesAll = rules.Kept("X10 markerDecidesAll")
var openWithOffsetsAborts = rules.Kept("X10 openWithOffsetsAborts")
var incompleteCopyAborts = rules.Kept("X11 incompleteCopyAborts")
var displacedTransactionEnds = rules.Kept("X12 displacedTransactionEnds")
var inheritedKeepsOutcome = rules.Kept("X12 inheritedKeepsOutcome")
var inheritedStaysCovered = rules.Kept("X13 inheritedStaysCovered")
var ownMarkersComeFirst = rules.Kept("X13 ownMarkersComeFirst")
var heirSkipsFirstEpoch = rules.Kept("X14 heirSkipsFirstEpoch")
var successorEndsInherited = rules.Kept("X14 successorEndsInherited")
var namedAtHandover = rules.Kept("X18 namedAtHandover")
var announcePartial = rules.Kept("X22 announcePartial")
var nameTakenOver = rules.Kept("X22 nameTakenOver")
var noCommitBesideMovedPart = rules.Kept("X22 noCommitBesideMovedPart")
var noWritesBesideMovedPart = rules.Kept("X22 noWritesBesideMovedPart")
var partialCopyAborts = rules.Kept("X22 partialCopyAborts")
var splitByHandoverAborts = rules.Kept("X22 splitByHandoverAborts")
var fenceSurvivesMove = rules.Kept("X23 fenceSurvivesMove")
var newerProducerReplacesOwn = rules.Kept("X23 newerProducerReplacesOwn")
var numbersFollowInherited = rules.Kept("X23 numbersFollowInherited")
var newEpochIsMirrored = rules.Kept("X28 newEpochIsMirrored")
var noEpochAtFormerWriter = rules.Kept("X28 noEpochAtFormerWriter")
