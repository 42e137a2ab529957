// Code generated from rules.go by go generate ./testkit/rules. DO NOT EDIT.

//go:build mutants

package orders

import "lockstep/actors/core/rules"

var mirrorsForgetTheirHW = rules.Kept("R8 mirrorsForgetTheirHW")
var cleanedIsNotCompared = rules.Kept("R11 cleanedIsNotCompared")
var lossLowersHW = rules.Kept("R12 lossLowersHW")
var postponeOnlyWholeLogs = rules.Kept("R12 postponeOnlyWholeLogs")
var raiseEpochAfterPanic = rules.Kept("R12 raiseEpochAfterPanic")
var gatesEndPostponement = rules.Kept("C2 gatesEndPostponement")
var checkEpochForEvidence = rules.Kept("C4 checkEpochForEvidence")
var checkLedgerForEvidence = rules.Kept("C4 checkLedgerForEvidence")
var onlyWriterGivesEvidence = rules.Kept("C4 onlyWriterGivesEvidence")
var postponeNoTransaction = rules.Kept("C9 postponeNoTransaction")
var postponeOnlyCommitted = rules.Kept("C9 postponeOnlyCommitted")
var displacedStandbyStays = rules.Kept("C16 displacedStandbyStays")
var overwrittenBeatIsNotLost = rules.Kept("C16 overwrittenBeatIsNotLost")
var bringBackOnlyCurrent = rules.Kept("F34 bringBackOnlyCurrent")
var compactionWaitsForMirrors = rules.Kept("F52 compactionWaitsForMirrors")
var retentionWaitsForMirrors = rules.Kept("F52 retentionWaitsForMirrors")
var tombstonesWaitForReplicas = rules.Kept("F52 tombstonesWaitForReplicas")
var viewsIncludeAcks = rules.Kept("I14 viewsIncludeAcks")
var loneMirrorStatesNoFloor = rules.Kept("N4 loneMirrorStatesNoFloor")
var incarnationOfLeader = rules.Kept("N12 incarnationOfLeader")
var witnessComparesBoth = rules.Kept("V1 witnessComparesBoth")
var releasedPatternsAreAlone = rules.Kept("V2 releasedPatternsAreAlone")
var sourceJudgedSamePatterns = rules.Kept("V2 sourceJudgedSamePatterns")
var thirdWriterIsAlone = rules.Kept("V2 thirdWriterIsAlone")
var ungatedTopicsAreAlone = rules.Kept("V2 ungatedTopicsAreAlone")
var lostBeatEndsTrust = rules.Kept("V4 lostBeatEndsTrust")
var trustNeedsPeerBeat = rules.Kept("V4 trustNeedsPeerBeat")
var actOnlyWhenConfirmed = rules.Kept("V5 actOnlyWhenConfirmed")
var onlyOneSiteAlone = rules.Kept("V5 onlyOneSiteAlone")
var witnessRemembersClaim = rules.Kept("V8 witnessRemembersClaim")
var lostBeatWarnsOperator = rules.Kept("V10 lostBeatWarnsOperator")
var keepOtherPairsEntry = rules.Kept("V17 keepOtherPairsEntry")
var onlyOwnPairIsEvidence = rules.Kept("V17 onlyOwnPairIsEvidence")
var onlyTrustIsInherited = rules.Kept("V20 onlyTrustIsInherited")
var resumeNeedsSameHistory = rules.Kept("V20 resumeNeedsSameHistory")
