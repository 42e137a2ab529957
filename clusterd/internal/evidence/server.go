package evidence

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"lockstep/actors/audit"
	"lockstep/actors/core"
	"lockstep/actors/core/access"
	"lockstep/clusterd/internal/httpauth"
)

const (
	maxQueryBytes = 128 << 20 // a report's heads, one for each ledger
	smallQuery    = 64 << 10
	// viewLifetime lets the many requests of a comparison share one view of the volumes.
	viewLifetime = 10 * time.Second
)

var errForbidden = errors.New("not authorized")

// Server answers audits from the site's own directories. At most two run at a time: a full check, and any other.
type Server struct {
	recorder     *Recorder
	lookups      chan *audit.Site
	verification chan *audit.Site
	expiry       *time.Timer
}

// NewServer makes the handlers for a running site.
func NewServer(cluster core.ClusterID, dirs []string, recorder *Recorder, heard func() map[core.MirrorKey]int64) *Server {
	lane := func() chan *audit.Site {
		c := make(chan *audit.Site, 1)
		c <- &audit.Site{Cluster: cluster, Dirs: dirs, Running: true, Heard: heard}
		return c
	}
	s := &Server{recorder: recorder, lookups: lane(), verification: lane()}
	s.expiry = time.AfterFunc(viewLifetime, func() {
		site := <-s.lookups
		site.Close()
		s.lookups <- site
	})
	s.expiry.Stop()
	return s
}

func authorize(asker access.Asker, q *audit.Query) error {
	onTopics := access.Describe
	if q.Kind == audit.KindDigest || q.Kind == audit.KindRecords {
		onTopics = access.Read // a hash confirms a guess of the content
	}
	q.Visible = func(topic string) bool { return asker.May(onTopics, access.Topic, topic) }
	if (q.Kind == audit.KindHistory || q.Kind == audit.KindHeads) && !seesHistory(asker) {
		return fmt.Errorf("%w: the history and reports need DESCRIBE_CONFIGS on the cluster", errForbidden)
	}
	for kind, name := range map[access.ResourceType]string{access.ClusterMirror: q.Mirror, access.Group: q.Group, access.TransactionalID: q.TransactionalID} {
		if q.Kind == audit.KindReplay && name != "" && !asker.May(access.Describe, kind, name) {
			return fmt.Errorf("%w: a replay of %q needs DESCRIBE on it", errForbidden, name)
		}
	}
	return nil
}

func seesHistory(asker access.Asker) bool {
	return asker.May(access.DescribeConfigs, access.Cluster, access.ClusterName)
}

func (s *Server) source(asker access.Asker) audit.Source {
	return func(ctx context.Context, q audit.Query) (audit.Evidence, error) {
		if err := authorize(asker, &q); err != nil {
			return audit.Evidence{}, err
		}
		e, err := s.ask(ctx, q)
		for i := range e.Holders {
			if !asker.May(access.Read, access.Topic, e.Topics[0].Name) {
				e.Holders[i].Record = ""
			}
		}
		return e, err
	}
}

func (s *Server) ask(ctx context.Context, q audit.Query) (audit.Evidence, error) {
	lane := s.lookups
	if q.Kind == audit.KindHeads {
		lane = s.verification
	}
	var site *audit.Site
	select {
	case site = <-lane:
	case <-ctx.Done():
		return audit.Evidence{}, ctx.Err()
	}
	defer func() { lane <- site }()
	if q.Kind == audit.KindLogs || q.Kind == audit.KindDigest || q.Kind == audit.KindRecords {
		defer s.expiry.Reset(viewLifetime)
		return site.Ask(ctx, q)
	}
	s.recorder.Flush(ctx)
	site.Close()
	defer site.Close()
	return site.Ask(ctx, q)
}

// Evidence answers the audit.Query in the request's body.
func (s *Server) Evidence(w http.ResponseWriter, r *http.Request) {
	asker, limit := httpauth.Asker(r), int64(smallQuery)
	if seesHistory(asker) {
		limit = maxQueryBytes
	}
	var q audit.Query
	decoder := json.NewDecoder(http.MaxBytesReader(w, r.Body, limit))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&q); err != nil {
		http.Error(w, "the body is not an audit query: "+err.Error(), http.StatusBadRequest)
		return
	}
	e, err := s.source(asker)(r.Context(), q)
	respond(w, e, err)
}

// Coverage answers with the audit.Coverage of this site alone.
func (s *Server) Coverage(w http.ResponseWriter, r *http.Request) {
	since, err := strconv.ParseInt(cmp.Or(r.FormValue("since"), "0"), 10, 64)
	if err != nil || since < 0 {
		http.Error(w, fmt.Sprintf("since=%.40q: use Unix milliseconds", r.FormValue("since")), http.StatusBadRequest)
		return
	}
	c, err := audit.Cover(r.Context(), []audit.Source{s.source(httpauth.Asker(r))}, audit.Query{Topic: r.FormValue("topic"), SinceMs: since})
	respond(w, c, err)
}

func respond[T audit.Evidence | audit.Coverage](w http.ResponseWriter, body T, err error) {
	switch {
	case errors.Is(err, errForbidden):
		http.Error(w, err.Error(), http.StatusForbidden)
	case err != nil:
		http.Error(w, err.Error(), http.StatusBadRequest)
	default:
		w.Header().Set("Content-Type", "application/json")
		w.Header().Set("Cache-Control", "no-store")
		_ = json.NewEncoder(w).Encode(body) // the client has gone
	}
}
