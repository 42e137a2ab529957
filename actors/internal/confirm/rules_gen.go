// Code generated from rules.go by go generate ./testkit/rules. DO NOT EDIT.

//go:build mutants

package confirm

import "lockstep/actors/core/rules"

var ageFromRequest = rules.Kept("N1 ageFromRequest")
var evidenceNeedsConfirmation = rules.Kept("N1 evidenceNeedsConfirmation")
var refusalNeedsConfirmation = rules.Kept("N1 refusalNeedsConfirmation")
var leaseCoversAge = rules.Kept("N2 leaseCoversAge")
var timeOfSlowerClock = rules.Kept("N2 timeOfSlowerClock")
