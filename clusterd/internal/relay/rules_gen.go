// Code generated from rules.go by go generate ./testkit/rules. DO NOT EDIT.

//go:build mutants

package relay

import "lockstep/actors/core/rules"

var resendUntilDurable = rules.Kept("R11 resendUntilDurable")
var reportsOfLeaderOnly = rules.Kept("C7 reportsOfLeaderOnly")
var reportsOnControllerClock = rules.Kept("N2 reportsOnControllerClock")
