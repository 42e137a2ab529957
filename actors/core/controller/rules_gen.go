// Code generated from rules.go by go generate ./testkit/rules. DO NOT EDIT.

//go:build mutants

package controller

import "lockstep/actors/core/rules"

var stateUncleanElection = rules.Kept("R11 stateUncleanElection")
var acceptOnlyLoss = rules.Kept("R12 acceptOnlyLoss")
var bumpOnInPlaceRestart = rules.Kept("R12 bumpOnInPlaceRestart")
var dropLossyFromISR = rules.Kept("R12 dropLossyFromISR")
var electLongestLog = rules.Kept("R12 electLongestLog")
var keepOnlyInSync = rules.Kept("R12 keepOnlyInSync")
var raiseEpochOnRestart = rules.Kept("R12 raiseEpochOnRestart")
var refuseLossyLeader = rules.Kept("R12 refuseLossyLeader")
var newPrefixAtEachStart = rules.Kept("C13 newPrefixAtEachStart")
var prefixProducerIDs = rules.Kept("C13 prefixProducerIDs")
var skipUsedProducerIDs = rules.Kept("C13 skipUsedProducerIDs")
var fencePartitionEpoch = rules.Kept("D2 fencePartitionEpoch")
var publishOnlyDurable = rules.Kept("D9 publishOnlyDurable")
var denyBeforeAllow = rules.Kept("D22 denyBeforeAllow")
var followWritersPolicies = rules.Kept("D22 followWritersPolicies")
var ignoreEchoedPolicies = rules.Kept("D22 ignoreEchoedPolicies")
var keepLocalPolicies = rules.Kept("D22 keepLocalPolicies")
var keepNewerPolicies = rules.Kept("D22 keepNewerPolicies")
var keepStandbyChanges = rules.Kept("D22 keepStandbyChanges")
var keepUnsharedPolicies = rules.Kept("D22 keepUnsharedPolicies")
var lostUsersStay = rules.Kept("D22 lostUsersStay")
var mutualCopiesSurvive = rules.Kept("D22 mutualCopiesSurvive")
var restoreLostPolicies = rules.Kept("D22 restoreLostPolicies")
var revokedStaysRevoked = rules.Kept("D22 revokedStaysRevoked")
var unacknowledgedPoliciesYield = rules.Kept("D22 unacknowledgedPoliciesYield")
var writerKeepsItsPolicies = rules.Kept("D22 writerKeepsItsPolicies")
var compareAllThatAreBack = rules.Kept("N4 compareAllThatAreBack")
var detectRollback = rules.Kept("N4 detectRollback")
var rememberEligible = rules.Kept("N4 rememberEligible")
var verifyAfterCrash = rules.Kept("N4 verifyAfterCrash")
var restartVoidsProposals = rules.Kept("N5 restartVoidsProposals")
var onlyLeadersYield = rules.Kept("N6 onlyLeadersYield")
var ignoreStaleLogEnds = rules.Kept("N11 ignoreStaleLogEnds")
var recoverLongestLog = rules.Kept("N11 recoverLongestLog")
var waitForWeakAcks = rules.Kept("N11 waitForWeakAcks")
var refuseOlderNodes = rules.Kept("N13 refuseOlderNodes")
