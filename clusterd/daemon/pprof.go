package daemon

import (
	"net/http"
	"net/http/pprof"
)

// profile serves Go's runtime profiles. It omits pprof's cmdline page, because arguments can contain passwords.
func (h *httpServer) profile(w http.ResponseWriter, r *http.Request) {
	switch name := r.PathValue("name"); {
	case !h.daemon.config.Pprof:
		http.Error(w, "profiling is off: start clusterd with --pprof", http.StatusNotFound)
	case !localOrNamed(r):
		http.Error(w, "without a login, profiles can be read only from the clusterd host", http.StatusForbidden)
	case name == "profile":
		pprof.Profile(w, r)
	case name == "trace":
		pprof.Trace(w, r)
	default:
		pprof.Index(w, r)
	}
}
