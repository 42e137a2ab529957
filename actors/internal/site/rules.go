//go:build !mutants

package site

const (
	confirmTermBeforeReply  = true // N7: a deposed controller would respond from state that its successor has changed
	versionsGrowAcrossTerms = true // N8: leaders ignore an image whose version is below one that they have applied
	sendOnlyCompleteImages  = true // N8: nodes would drop the replicas and gates that a new controller has not yet published
	repeatReportsPerSession = true // N8: an idle leader would never repeat a report that was lost with its session
	coordinatorNeedsLease   = true // N7: a deposed coordinator would return offsets and transactions that its successor has changed
	onlyLeadersLowerOffsets = true // N6: the late truncation of a deposed leader would rewind the groups that read from its successor
)
