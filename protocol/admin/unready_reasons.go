package admin

// OtherMirrorReason is part of AutomaticFailover.Reason if the pair would survive the loss of either of its sites, but
// its writes also wait for a SYNC mirror at a third one.
const OtherMirrorReason = "which no witness can release"

// ClientObstacleReason is part of AutomaticFailover.Reason if the standby would take over, but a setting or a permission
// could make the writer's clients fail there.
const ClientObstacleReason = "clients could fail there"
