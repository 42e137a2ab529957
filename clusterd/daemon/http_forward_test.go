package daemon

import (
	"log/slog"
	"net/http"
	"testing"

	"lockstep/actors/broker"
	"lockstep/actors/core/group"
	"lockstep/actors/core/image"
	"lockstep/actors/shell"
	"lockstep/clusterd/internal/httpauth"
	"lockstep/journal/memory"
	"lockstep/testkit/testenv"
)

func smallCluster(t *testing.T) *broker.Cluster {
	clock := shell.NewRealClock()
	t.Cleanup(clock.Close)
	cluster, err := broker.Start(broker.Options{Cluster: "east", Control: memory.New(memory.Options{}), Clock: clock, Logger: slog.New(slog.DiscardHandler),
		Groups: group.DefaultSettings(), Volumes: []broker.Volume{{ID: 1, Store: memory.New(memory.Options{}), Dir: t.TempDir()}}})
	testenv.Must(t, err)
	t.Cleanup(cluster.Close)
	return cluster
}

func TestPanicInAForwardedGetFailsOnlyThatRequest(t *testing.T) {
	routes := newControllerRoutes(smallCluster(t), &httpauth.Guard{Image: image.Empty, Log: slog.New(slog.DiscardHandler)})
	served := false
	routes.mux.HandleFunc("GET /v1/status", func(http.ResponseWriter, *http.Request) {
		served = true
		panic("bug")
	})
	if _, err := routes.serve(forwardedGet{URI: "/v1/status"}); err == nil || !served {
		t.Errorf("served: %t, error: %v", served, err)
	}
}
