// Code generated from rules.go by go generate ./testkit/rules. DO NOT EDIT.

//go:build mutants

package target

import "lockstep/actors/core/rules"

var armedBeforeOthers = rules.Kept("C15 armedBeforeOthers")
var gatedEpochsOnly = rules.Kept("C15 gatedEpochsOnly")
var refusedCountsAsReleased = rules.Kept("C15 refusedCountsAsReleased")
var unknownDecidesNothing = rules.Kept("C15 unknownDecidesNothing")
var neverByLogEnd = rules.Kept("F38 neverByLogEnd")
