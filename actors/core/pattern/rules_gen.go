// Code generated from rules.go by go generate ./testkit/rules. DO NOT EDIT.

//go:build mutants

package pattern

import "lockstep/actors/core/rules"

var boundPatterns = rules.Kept("I61 boundPatterns")
