package shell

import (
	"log/slog"

	"lockstep/actors/internal/eventlog"
)

func eventFields[E any](event E) []slog.Attr { return eventlog.Fields(event) }
