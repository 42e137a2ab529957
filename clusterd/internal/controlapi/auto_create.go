package controlapi

import (
	"slices"
	"sync"

	"lockstep/actors/core/controller"
	"lockstep/actors/core/mirror"
	"lockstep/clusterd/internal/handler"
	"lockstep/protocol/perr"
)

// AutoCreate creates the topics that a Metadata request names, except those whose names a mirror reserves (D26). It calls
// done with the refusals once this broker knows the new topics, or after a second.
func (h *Handlers) AutoCreate(names []string, done func(refused map[string]perr.Code)) {
	// A wiped or restored site has lost the patterns, and its empty topic would conflict with the writer's. Clients ask again.
	if h.Witness.SuspectsRestore(h.Cluster.Newest()) {
		done(map[string]perr.Code{})
		return
	}
	h.withMirrors(func(all []mirror.Description, _ []mirrorFailure) {
		reserved := h.reservedNames(all)
		h.createByName(slices.DeleteFunc(names, func(name string) bool { return reserved(name) != "" }), done)
	})
}

func (h *Handlers) createByName(names []string, done func(map[string]perr.Code)) {
	var mu sync.Mutex
	refused := map[string]perr.Code{}
	var made []string
	finish := handler.Countdown(len(names), func() { h.WhenKnown(made, func() { done(refused) }) })
	for _, name := range names {
		h.createTopic(controller.CreateTopic{Name: name, Partitions: -1, Replication: -1}, func(created controller.CreatedTopic) {
			mu.Lock()
			if code, why := created.Code, created.Text; code != perr.None && code != perr.TopicAlreadyExists {
				refused[name] = code
				if code == perr.PolicyViolation {
					h.OverLimit.Warn("automatic topic creation rejected", "reason", why)
				}
			} else {
				made = append(made, name)
			}
			mu.Unlock()
			finish()
		})
	}
}
