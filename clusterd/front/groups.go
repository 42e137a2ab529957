package front

import (
	"context"
	"log/slog"

	"lockstep/actors/core/group"
	"lockstep/actors/shell"
	"lockstep/protocol/perr"
)

// askGroup asks the coordinator of a group if this broker is it (D25). Otherwise, and when the
// coordinator stepped away, answer is called with a zero reply and a code that makes the client look again.
func askGroup[R any](f *Front, id string, request shell.Request[group.Command, R], answer func(R, perr.Code)) {
	var none R
	if id == "" {
		answer(none, perr.InvalidGroupId)
		return
	}
	if f.cluster.GroupOwner(f.broker.Image(), id) != f.broker.ID() {
		answer(none, perr.NotCoordinator)
		return
	}
	shell.Ask(f.cluster.ToGroups(group.Shard(id)), request, func(reply R, failed *shell.Failed) {
		if failed != nil {
			f.log.Log(context.Background(), failureLevel(failed), "a group coordinator failed", "group", id, "reason", failed.Text)
			answer(none, perr.NotCoordinator)
			return
		}
		answer(reply, perr.None)
	})
}

// failureLevel keeps a node without a controller from warning once per request. It has already logged the cause.
func failureLevel(failed *shell.Failed) slog.Level {
	if failed.Code == perr.NotCoordinator {
		return slog.LevelDebug
	}
	return slog.LevelWarn
}
