// Code generated from rules.go by go generate ./testkit/rules. DO NOT EDIT.

//go:build mutants

package controllog

import "lockstep/actors/core/rules"

var resumeCatchUp = rules.Kept("I65 resumeCatchUp")
var epochsSpanRebuilds = rules.Kept("N5 epochsSpanRebuilds")
var awaitUnknownNodes = rules.Kept("N7 awaitUnknownNodes")
var confirmBarriers = rules.Kept("N7 confirmBarriers")
var copyBeforeEffects = rules.Kept("N7 copyBeforeEffects")
var detectEtcdRollback = rules.Kept("N7 detectEtcdRollback")
var electAfterKnownTerm = rules.Kept("N7 electAfterKnownTerm")
var guardControlAppends = rules.Kept("N7 guardControlAppends")
var rebuildFromAllNodes = rules.Kept("N7 rebuildFromAllNodes")
