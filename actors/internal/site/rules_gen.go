// Code generated from rules.go by go generate ./testkit/rules. DO NOT EDIT.

//go:build mutants

package site

import "lockstep/actors/core/rules"

var onlyLeadersLowerOffsets = rules.Kept("N6 onlyLeadersLowerOffsets")
var confirmTermBeforeReply = rules.Kept("N7 confirmTermBeforeReply")
var coordinatorNeedsLease = rules.Kept("N7 coordinatorNeedsLease")
var repeatReportsPerSession = rules.Kept("N8 repeatReportsPerSession")
var sendOnlyCompleteImages = rules.Kept("N8 sendOnlyCompleteImages")
var versionsGrowAcrossTerms = rules.Kept("N8 versionsGrowAcrossTerms")
