// Code generated from rules.go by go generate ./testkit/rules. DO NOT EDIT.

//go:build mutants

package node

import "lockstep/actors/core/rules"

var poisonWholeVolume = rules.Kept("R12 poisonWholeVolume")
var removalsWaitForCopies = rules.Kept("R15 removalsWaitForCopies")
var journalPostponedFence = rules.Kept("C9 journalPostponedFence")
var leaderCallsFollowers = rules.Kept("C9 leaderCallsFollowers")
var postponeAfterCopying = rules.Kept("C9 postponeAfterCopying")
var rejoinAfterReconnect = rules.Kept("D7 rejoinAfterReconnect")
var reconcileAfterGap = rules.Kept("D9 reconcileAfterGap")
var startWithCurrentImage = rules.Kept("I14 startWithCurrentImage")
var failedMarkIsRetried = rules.Kept("N4 failedMarkIsRetried")
var markAfterTruncation = rules.Kept("N4 markAfterTruncation")
var rolesNeedRegistration = rules.Kept("N4 rolesNeedRegistration")
var waitForLastLeader = rules.Kept("N4 waitForLastLeader")
var fenceWithoutLease = rules.Kept("N6 fenceWithoutLease")
var dropLogsOfDeletedTopic = rules.Kept("N8 dropLogsOfDeletedTopic")
var withholdUnconfirmedEnd = rules.Kept("N10 withholdUnconfirmedEnd")
