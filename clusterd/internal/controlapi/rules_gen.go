// Code generated from rules.go by go generate ./testkit/rules. DO NOT EDIT.

//go:build mutants

package controlapi

import "lockstep/actors/core/rules"

var formerWriterLeavesNames = rules.Kept("C11 formerWriterLeavesNames")
var refuseSharedPrefix = rules.Kept("C13 refuseSharedPrefix")
var standbyMayHaveAcked = rules.Kept("C14 standbyMayHaveAcked")
var reverseInheritsSettings = rules.Kept("D22 reverseInheritsSettings")
var acceptanceListsGaps = rules.Kept("I71 acceptanceListsGaps")
var witnessUpgradesWeakAcks = rules.Kept("V9 witnessUpgradesWeakAcks")
var backupPassesNoDeletionOn = rules.Kept("V21 backupPassesNoDeletionOn")
var closedTopicCountsAsGated = rules.Kept("V43 closedTopicCountsAsGated")
