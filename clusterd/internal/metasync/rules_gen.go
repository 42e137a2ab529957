// Code generated from rules.go by go generate ./testkit/rules. DO NOT EDIT.

//go:build mutants

package metasync

import "lockstep/actors/core/rules"

var confirmedSettingsOnEveryNode = rules.Kept("D22 confirmedSettingsOnEveryNode")
var copyBeforeOpening = rules.Kept("D22 copyBeforeOpening")
var feedSendsConsistentACLs = rules.Kept("D22 feedSendsConsistentACLs")
var finalOffsetsWithinCommittedLog = rules.Kept("D22 finalOffsetsWithinCommittedLog")
var finalReadSkipsACopy = rules.Kept("D22 finalReadSkipsACopy")
var followBrokerDefaults = rules.Kept("D22 followBrokerDefaults")
var limitOffsetsToCopy = rules.Kept("D22 limitOffsetsToCopy")
var noCleanupOnStaleSettings = rules.Kept("D22 noCleanupOnStaleSettings")
var offsetsAwaitMovedSource = rules.Kept("D22 offsetsAwaitMovedSource")
var changesAreCountedFirst = rules.Kept("V21 changesAreCountedFirst")
var changesWaitForFailback = rules.Kept("V40 changesWaitForFailback")
var confirmOnlyWhatIsStored = rules.Kept("V40 confirmOnlyWhatIsStored")
var lateChangesFail = rules.Kept("V40 lateChangesFail")
var newControllerHoldsChanges = rules.Kept("V40 newControllerHoldsChanges")
var rejoinFailsHeldChanges = rules.Kept("V40 rejoinFailsHeldChanges")
var rewindsWaitForStandby = rules.Kept("V40 rewindsWaitForStandby")
var suspendUnlessTrusted = rules.Kept("V42 suspendUnlessTrusted")
var comparisonFollowsRestart = rules.Kept("V45 comparisonFollowsRestart")
var doubtReachesCopies = rules.Kept("V45 doubtReachesCopies")
var restoredStandbyFollows = rules.Kept("V45 restoredStandbyFollows")
var undeletedIsUncompared = rules.Kept("V45 undeletedIsUncompared")
var mirrorsSwitchTogether = rules.Kept("X9 mirrorsSwitchTogether")
var topicsOpenTogether = rules.Kept("X9 topicsOpenTogether")
var undecidedTopicsWait = rules.Kept("X9 undecidedTopicsWait")
var resolveBeforeOpening = rules.Kept("X10 resolveBeforeOpening")
var resolvedOnlyOnce = rules.Kept("X12 resolvedOnlyOnce")
var offsetsOutliveRestoredSource = rules.Kept("X16 offsetsOutliveRestoredSource")
var abortPrecedesFirstCopy = rules.Kept("X20 abortPrecedesFirstCopy")
var deletionsAwaitComparison = rules.Kept("X20 deletionsAwaitComparison")
var newFeedNamesDeletions = rules.Kept("X20 newFeedNamesDeletions")
var switchoverAwaitsDeletions = rules.Kept("X20 switchoverAwaitsDeletions")
var deletedOffsetsStayDeleted = rules.Kept("X24 deletedOffsetsStayDeleted")
var offsetsAloneWait = rules.Kept("X26 offsetsAloneWait")
var noCommitDuringHandOver = rules.Kept("X27 noCommitDuringHandOver")
var silenceEndsNoHandOver = rules.Kept("X27 silenceEndsNoHandOver")
var thirdSiteMissesNoChange = rules.Kept("X27 thirdSiteMissesNoChange")
