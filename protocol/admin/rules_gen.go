// Code generated from rules.go by go generate ./testkit/rules. DO NOT EDIT.

//go:build mutants

package admin

import "lockstep/actors/core/rules"

var loserStopsBeforeTakeover = rules.Kept("C8 loserStopsBeforeTakeover")
var reopenDeletedTopics = rules.Kept("C8 reopenDeletedTopics")
var failbackKeepsDeletions = rules.Kept("C17 failbackKeepsDeletions")
var listBeforeMoving = rules.Kept("D22 listBeforeMoving")
var reverseInheritsSettings = rules.Kept("D22 reverseInheritsSettings")
var keptCopyIsFreedFirst = rules.Kept("V12 keptCopyIsFreedFirst")
var pairFollowsTheWriter = rules.Kept("V12 pairFollowsTheWriter")
var rejoinOnlyIfArmed = rules.Kept("V12 rejoinOnlyIfArmed")
var secondWriterStopsFirst = rules.Kept("V12 secondWriterStopsFirst")
var thirdSiteTakeoverCounts = rules.Kept("V12 thirdSiteTakeoverCounts")
