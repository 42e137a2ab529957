package orders

// Obstacle is why a pair would not survive the loss of either site without an operator.
type Obstacle int8

// The obstacles, in the order in which they are reported.
const (
	NoObstacle Obstacle = iota
	SourceIsAlone
	CopyIsUnready
	PeerIsQuiet
	SwitchoverIsInterrupted
	SwitchoverIsUnderWay
	PatternsDiffer
	TrustIsMissing
	SourceIsUnsettled
)

// ObstacleTo judges a pair by the entries of a source and of the site that mirrors it. quiet is set if the one that does
// not ask has not written lately.
func ObstacleTo(source, standby WitnessEntry, quiet bool) Obstacle {
	switch {
	case source.Source.Alone:
		return SourceIsAlone
	case standby.Destination.Problem != "":
		return CopyIsUnready
	case quiet:
		return PeerIsQuiet
	case source.Source.Handover && standby.Destination.SwitchedOver != "":
		return SwitchoverIsInterrupted
	case standby.Destination.Handover && switchoverIsNotReady:
		return SwitchoverIsUnderWay
	case source.Source.Patterns != standby.Destination.Patterns:
		return PatternsDiffer
	case !source.Trusts || !standby.Trusts:
		return TrustIsMissing
	case !source.Source.Settled && source.Peer != "" && standby.Peer != "" && readyNeedsSettledSource: // a site of an older release never settles
		return SourceIsUnsettled
	}
	return NoObstacle
}
