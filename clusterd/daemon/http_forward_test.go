package daemon

import (
	"log/slog"
	"net/http"
	"testing"

	"lockstep/actors/broker"
	"lockstep/actors/core/image"
	"lockstep/clusterd/internal/httpauth"
)

func TestPanicInAForwardedGetFailsOnlyThatRequest(t *testing.T) {
	routes := newControllerRoutes(&broker.Cluster{}, &httpauth.Guard{Options: httpauth.Options{Image: image.Empty, Log: slog.New(slog.DiscardHandler)}})
	served := false
	routes.mux.HandleFunc("GET /v1/status", func(http.ResponseWriter, *http.Request) {
		served = true
		panic("bug")
	})
	if _, err := routes.serve(forwardedGet{URI: "/v1/status"}); err == nil || !served {
		t.Errorf("served: %t, error: %v", served, err)
	}
}
