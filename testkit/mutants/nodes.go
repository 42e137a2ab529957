package mutants

// Nodes are the guarantees that one process has by itself and a multi-node site must enforce.
var Nodes = []Entry{
	{Name: "N1", Severity: "S1", What: "a cut-off leader vouches for a released mirror", Switches: []string{"confirm.evidenceNeedsConfirmation"}},
	{Name: "N2", Severity: "S1", What: "a claim's lease is timed by another node's clock", Switches: []string{"relay.reportsOnControllerClock"}},
	{Name: "N3", Severity: "S1", What: "a verified batch lands after its abort marker", Switches: []string{"partition.verificationGuard"}},
	{Name: "N4", Severity: "S1", What: "a rolled-back replica is elected as clean", Switches: []string{"controller.verifyAfterCrash", "controller.detectRollback"}},
	{Name: "N5", Severity: "S1", What: "an old report admits an emptied replica", Switches: []string{"highwater.reportsNameTheirBoot", "controller.restartVoidsProposals"}},
	{Name: "N6", Severity: "S1", What: "a deposed leader grants acks=1 and serves stale ends", Switches: []string{"node.fenceWithoutLease"}},
	{Name: "N7", Severity: "S1", What: "a deposed controller overwrites its successor's events", Switches: []string{"controllog.guardControlAppends"}},
	{Name: "N8", Severity: "S1", What: "nodes misread the images of a new controller", Switches: []string{"site.versionsGrowAcrossTerms", "site.sendOnlyCompleteImages"}},
	{Name: "N9", Severity: "S2", What: "a push that was lost with its connection is not repeated", Switches: []string{"mesh.reportReconnect"}},
	{Name: "N10", Severity: "S2", What: "the latest offset goes back after an election", Switches: []string{"node.withholdUnconfirmedEnd"}},
	{Name: "N11", Severity: "S1", What: "the shorter log leads after an outage", Switches: []string{"controller.recoverLongestLog"}},
	{Name: "N12", Severity: "S1", What: "a restored source passes for the original", Switches: []string{"orders.incarnationOfLeader"}},
	{Name: "N13", Severity: "S1", What: "a node takes another cluster's node for its peer", Switches: []string{"mesh.verifyPeer"}},
	{Name: "N14", Severity: "S1", What: "an audit passes without a dead leader's ledger", Switches: []string{"audit.missingNodeIsUnknown"}},
}

// byScenario names the scenario of the simulator that notices each of these rules when it is off.
var byScenario = map[string]string{
	"evidenceNeedsConfirmation": "isolated-leader",
	"reportsOnControllerClock":  "silent-release",
	"verificationGuard":         "late-batch",
	"verifyAfterCrash":          "power-loss",
	"detectRollback":            "restored-disk",
	"restartVoidsProposals":     "late-proposal",
	"fenceWithoutLease":         "isolated-leader",
	"guardControlAppends":       "deposed-controller",
	"versionsGrowAcrossTerms":   "new-controller",
	"sendOnlyCompleteImages":    "rolling-restart",
	"reportReconnect":           "lost-push",
	"withholdUnconfirmedEnd":    "lost-watermark",
	"recoverLongestLog":         "power-loss",
	"incarnationOfLeader":       "restored-source",
	"verifyPeer":                "reused-address",
	"missingNodeIsUnknown":      "lost-ledger",
}
