package mutants

// Witness are the guarantees of automatic failover for which the model has a counterexample.
var Witness = []Entry{
	{Name: "witness-V1", Severity: "S1", What: "a release and a failover are announced at once", Switches: []string{"orders.witnessComparesBoth"}},
	{Name: "witness-V2", Severity: "S1", What: "a source acknowledges alone while its bit is clear",
		Switches: []string{"orders.releasedPatternsAreAlone", "orders.ungatedTopicsAreAlone", "orders.sourceJudgedSamePatterns", "mirror.newPatternsVoidTicket"}},
	{Name: "witness-V4", Severity: "S1", What: "a restored witness has forgotten a decision", Switches: []string{"orders.lostBeatEndsTrust", "orders.trustNeedsPeerBeat"}},
	{Name: "witness-V5", Severity: "S1", What: "a site acts on a write that failed or was withdrawn",
		Switches: []string{"orders.actOnlyWhenConfirmed", "orders.onlyOneSiteAlone", "registration.releaseNeedsNewestTicket", "mirror.failoverNeedsNewestTicket"}},
	{Name: "witness-V8", Severity: "S1", What: "a topic loses SYNC between the write and the failover", Switches: []string{"mirror.failoverChecksAgain"}},
	{Name: "witness-V10", Severity: "S1", What: "an operator relies on a witness that has lost data", Switches: []string{"orders.lostBeatWarnsOperator"}},
	{Name: "witness-V11", Severity: "S1", What: "a site that restarts without the flags bypasses the witness",
		Switches: []string{"registration.releaseNeedsWitness", "mirror.failoverNeedsWitness"}},
	{Name: "witness-V17", Severity: "S1", What: "the entry of another pair hides a release", Switches: []string{"orders.onlyOwnPairIsEvidence"}},
	{Name: "witness-V18", Severity: "S1", What: "a restored site withdraws its decision", Switches: []string{"orders.aloneOutlastsARestart"}},
	{Name: "witness-V20", Severity: "S1", What: "a site that restarts trusts a restored witness", Switches: []string{"orders.onlyTrustIsInherited", "orders.resumeNeedsSameHistory"}},
	{Name: "witness-V21", Severity: "S1", What: "a restored source acknowledges alone", Switches: []string{"orders.olderJournalIsBehind",
		"orders.unclearedSiteRefusesWrites", "orders.shorterLogIsBehind", "orders.waitingRecordsDoNotCount", "orders.behindSiteDoesNotRelease"}},
	{Name: "witness-V22", Severity: "S1", What: "only the wrong standby takes over from an empty source", Switches: []string{"mirror.onlyArmedOutlivesSource", "mirror.orphanKeepsGate"}},
	{Name: "witness-V41", Severity: "S1", What: "a failover undoes an admin change from a release", Switches: []string{"orders.aloneUntilConfirmed"}},
	{Name: "witness-V43", Severity: "S1", What: "a failover overlooks a topic that has acknowledged records", Switches: []string{"mirror.additionsNeedSettledSource"}},
	{Name: "witness-V46", Severity: "S2", What: "a topic from a backup prevents the takeover", Switches: []string{"mirror.deletionOutlivesRestore"}},
}
