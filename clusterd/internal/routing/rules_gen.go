// Code generated from rules.go by go generate ./testkit/rules. DO NOT EDIT.

//go:build mutants

package routing

import "lockstep/actors/core/rules"

var failbackCopyIsNotReady = rules.Kept("V8 failbackCopyIsNotReady")
var closeConnections = rules.Kept("V14 closeConnections")
var closedAfterTakeover = rules.Kept("V14 closedAfterTakeover")
var closedAfterWholeMove = rules.Kept("V14 closedAfterWholeMove")
var closedWhenEmptied = rules.Kept("V14 closedWhenEmptied")
var closedWhileAnyCopy = rules.Kept("V14 closedWhileAnyCopy")
var closedUntilContact = rules.Kept("V15 closedUntilContact")
var closedWhenIsolated = rules.Kept("V15 closedWhenIsolated")
var closedWithoutTopics = rules.Kept("V15 closedWithoutTopics")
var leftoversOpenNothing = rules.Kept("V19 leftoversOpenNothing")
var closedUntilCleared = rules.Kept("V21 closedUntilCleared")
var unpairedTakeoverIsShown = rules.Kept("V26 unpairedTakeoverIsShown")
var leftOutTopicsDoNotKeepOpen = rules.Kept("V44 leftOutTopicsDoNotKeepOpen")
