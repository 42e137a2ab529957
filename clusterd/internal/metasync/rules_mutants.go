//go:build mutants

package metasync

import "lockstep/actors/core/rules"

var (
	limitOffsetsToCopy       = rules.Kept("D22 limitOffsetsToCopy")
	copyBeforeOpening        = rules.Kept("D22 copyBeforeOpening")
	followBrokerDefaults     = rules.Kept("D22 followBrokerDefaults")
	noCleanupOnStaleSettings = rules.Kept("D22 noCleanupOnStaleSettings")
)
