// Code generated from rules.go by go generate ./testkit/rules. DO NOT EDIT.

//go:build mutants

package group

import "lockstep/actors/core/rules"

var cutAbortsItsReaders = rules.Kept("R12 cutAbortsItsReaders")
var ageByUptime = rules.Kept("D1 ageByUptime")
var keepMirroredOffsets = rules.Kept("D22 keepMirroredOffsets")
var neverRewindLiveGroups = rules.Kept("D22 neverRewindLiveGroups")
var offsetsFollowTruncation = rules.Kept("D22 offsetsFollowTruncation")
var rewindAfterRejoin = rules.Kept("D22 rewindAfterRejoin")
var answerOnlyDurable = rules.Kept("D25 answerOnlyDurable")
var keepMembersOnRestart = rules.Kept("D25 keepMembersOnRestart")
var neverReuseGeneration = rules.Kept("D25 neverReuseGeneration")
var matchTopicID = rules.Kept("F34 matchTopicID")
var keepGroupsInUse = rules.Kept("G4 keepGroupsInUse")
var keepSubscribedOffsets = rules.Kept("G5 keepSubscribedOffsets")
var boundGroups = rules.Kept("I61 boundGroups")
var fenceMemberEpochs = rules.Kept("K848 fenceMemberEpochs")
var waitForRelease = rules.Kept("K848 waitForRelease")
var waitForRevocation = rules.Kept("K848 waitForRevocation")
var pendingUntilTheEnd = rules.Kept("T13 pendingUntilTheEnd")
var revisionsOutrankMarkers = rules.Kept("X7 revisionsOutrankMarkers")
var highestRevisionWins = rules.Kept("X16 highestRevisionWins")
var noEarlyStart = rules.Kept("X17 noEarlyStart")
var dropMembersOnMove = rules.Kept("X19 dropMembersOnMove")
var silentMembersBlockNoCopy = rules.Kept("X19 silentMembersBlockNoCopy")
var offsetsMoveWithTopics = rules.Kept("X20 offsetsMoveWithTopics")
var asyncCopyKeepsMark = rules.Kept("X21 asyncCopyKeepsMark")
var noStartAtFormerWriter = rules.Kept("X21 noStartAtFormerWriter")
