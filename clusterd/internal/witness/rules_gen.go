// Code generated from rules.go by go generate ./testkit/rules. DO NOT EDIT.

//go:build mutants

package witness

import "lockstep/actors/core/rules"

var secondCopyDoesNotWrite = rules.Kept("C16 secondCopyDoesNotWrite")
var switchoverWaitsForLeftovers = rules.Kept("C17 switchoverWaitsForLeftovers")
var releaseBlockedGates = rules.Kept("V6 releaseBlockedGates")
var blindTimeDoesNotCount = rules.Kept("V7 blindTimeDoesNotCount")
var failoverNeedsQuiet = rules.Kept("V7 failoverNeedsQuiet")
var patternsWaitForTakeover = rules.Kept("V8 patternsWaitForTakeover")
var shorterCopyStays = rules.Kept("V8 shorterCopyStays")
var heldReportsDoNotReopen = rules.Kept("V15 heldReportsDoNotReopen")
var lateReportsDoNotCount = rules.Kept("V15 lateReportsDoNotCount")
var vouchOnlyIfFollowed = rules.Kept("V15 vouchOnlyIfFollowed")
var witnessRecallsRelease = rules.Kept("V18 witnessRecallsRelease")
var restartedSourceAsksPeer = rules.Kept("V20 restartedSourceAsksPeer")
var resumeOnlyIfReady = rules.Kept("V20 resumeOnlyIfReady")
var laterStandbyTakesPrecedence = rules.Kept("V21 laterStandbyTakesPrecedence")
var loneWriterAsksPeer = rules.Kept("V21 loneWriterAsksPeer")
var successorShowsRestore = rules.Kept("V21 successorShowsRestore")
var turnedOffSiteAsksPeer = rules.Kept("V21 turnedOffSiteAsksPeer")
var undeletedTopicIsBehind = rules.Kept("V21 undeletedTopicIsBehind")
var handedOverSiteStaysClosed = rules.Kept("V23 handedOverSiteStaysClosed")
var handoverKeepsGate = rules.Kept("V23 handoverKeepsGate")
var stalledHandoverFailsOver = rules.Kept("V23 stalledHandoverFailsOver")
var handoverEndsReadiness = rules.Kept("V24 handoverEndsReadiness")
var standbyFinishesSwitchover = rules.Kept("V24 standbyFinishesSwitchover")
var switchoverIsAnnounced = rules.Kept("V24 switchoverIsAnnounced")
var peerWriterBlocksTakeover = rules.Kept("V26 peerWriterBlocksTakeover")
var evidenceShowsFitness = rules.Kept("V30 evidenceShowsFitness")
var restartLoopIsUnfit = rules.Kept("V30 restartLoopIsUnfit")
var unfitSourceIsReplaced = rules.Kept("V30 unfitSourceIsReplaced")
var unfitSourceKeepsGate = rules.Kept("V30 unfitSourceKeepsGate")
var unfitTakeoversAreBounded = rules.Kept("V31 unfitTakeoversAreBounded")
var closedWithoutController = rules.Kept("V32 closedWithoutController")
var unfitSourceCloses = rules.Kept("V32 unfitSourceCloses")
var suspensionStopsDecisions = rules.Kept("V33 suspensionStopsDecisions")
var otherDefaultsUnsettle = rules.Kept("V41 otherDefaultsUnsettle")
var emptyMirrorHearsTheFeed = rules.Kept("V44 emptyMirrorHearsTheFeed")
var emptyTakeoverIsRecorded = rules.Kept("V44 emptyTakeoverIsRecorded")
