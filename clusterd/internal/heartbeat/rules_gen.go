// Code generated from rules.go by go generate ./testkit/rules. DO NOT EDIT.

//go:build mutants

package heartbeat

import "lockstep/actors/core/rules"

var holderFollowsControl = rules.Kept("C16 holderFollowsControl")
var newcomerWaitsAfterOutage = rules.Kept("C16 newcomerWaitsAfterOutage")
var oneRunPerMirror = rules.Kept("C16 oneRunPerMirror")
var refusalLasts = rules.Kept("C16 refusalLasts")
var idleMirrorDoesNotVouch = rules.Kept("V44 idleMirrorDoesNotVouch")
