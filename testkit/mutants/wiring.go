package mutants

// Wiring are bugs planted outside the machines. The simulator finds them because it runs the shipped wiring.
var Wiring = []Entry{
	{Name: "fsync", Severity: "S1", What: "an effect runs before its fsync", Switches: []string{"shell.effectsWaitForFsync"}},
	{Name: "image", Severity: "S2", What: "replicas act on a stale image after a missed update", Switches: []string{"node.reconcileAfterGap"}},
	{Name: "push", Severity: "S2", What: "a lost follower push is not repeated", Switches: []string{"node.rejoinAfterReconnect"}},
	{Name: "acks", Severity: "S1", What: "the Produce handler treats acks=all as acks=1", Switches: []string{"front.passAcksAll"}},
	{Name: "fetch", Severity: "S1", What: "a fetch stream reports a floor that is not durable", Switches: []string{"fetcher.streamReportsDurableFloor"}},
	{Name: "bus", Severity: "S1", What: "the bus alters a floor", Switches: []string{"bus.busSendsFloorUnchanged"}},
	{Name: "open", Severity: "S2", What: "a topic opens before its final group offsets are copied", Switches: []string{"metasync.copyBeforeOpening"}},
	{Name: "clamp", Severity: "S1", What: "a copied offset points beyond the end of the copy", Switches: []string{"metasync.limitOffsetsToCopy"}},
}
