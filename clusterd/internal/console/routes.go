package console

import (
	"cmp"
	"context"
	"embed"
	"encoding/json"
	"fmt"
	"math"
	"net/http"
	"net/url"
	"slices"
	"strconv"

	"lockstep/actors/core"
	"lockstep/actors/core/access"
	"lockstep/clusterd/internal/httpauth"
	"lockstep/protocol/admin"
)

//go:embed web
var web embed.FS

// contentPolicy allows only the embedded files. Trusted Types make the browser refuse to parse any string as HTML.
const contentPolicy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'"

const (
	defaultPageSize = 100
	maxPageSize     = 10_000
)

// Page serves the file in the path value "file", or the page itself.
func Page(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Security-Policy", contentPolicy)
	w.Header().Set("Cache-Control", "no-cache")
	http.ServeFileFS(w, r, web, "web/"+cmp.Or(r.PathValue("file"), "index.html"))
}

// Status serves the verdict, the links and the problems.
func (c *Console) Status(w http.ResponseWriter, r *http.Request) {
	v := c.view(r)
	status := v.status()
	status.AgeMs = (c.Cluster.Now().Mono - v.now.Mono) / 1e6
	respond(w, status)
}

// Topics serves a page of the topic list.
func (c *Console) Topics(w http.ResponseWriter, r *http.Request) {
	query, err := url.ParseQuery(r.URL.RawQuery)
	offset, badOffset := integer(query, "offset", 0, math.MaxInt32)
	limit, badLimit := integer(query, "limit", defaultPageSize, maxPageSize)
	state := admin.Protection(query.Get("state"))
	if state != "" && !slices.Contains(topicStates, state) {
		err = fmt.Errorf("unknown state %.40q: use one of %v", state, topicStates)
	}
	for name := range query {
		if !slices.Contains([]string{"search", "state", "offset", "limit"}, name) {
			err = fmt.Errorf("unknown parameter %.40q: use search, state, offset or limit", name)
		}
	}
	if err = cmp.Or(err, badOffset, badLimit); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	respond(w, c.view(r).topicPage(query.Get("search"), state, offset, limit))
}

func integer(query url.Values, name string, fallback, most int) (int, error) {
	if !query.Has(name) {
		return fallback, nil
	}
	n, err := strconv.Atoi(query.Get(name))
	if err != nil || n < 0 || n > most {
		return 0, fmt.Errorf("invalid %s %.40q: use a number from 0 to %d", name, query.Get(name), most)
	}
	return n, nil
}

// Topic serves the topic in the path value "name".
func (c *Console) Topic(w http.ResponseWriter, r *http.Request) {
	v, name := c.view(r), r.PathValue("name")
	t := v.byName[name]
	if t == nil || !v.sees(t) {
		http.Error(w, fmt.Sprintf("topic %.249q does not exist, or you lack DESCRIBE on it", name), http.StatusNotFound)
		return
	}
	ctx, cancel := context.WithTimeout(r.Context(), actorTimeout)
	defer cancel()
	groups, err := c.readGroups(ctx)
	if err != nil {
		http.Error(w, fmt.Sprintf("cannot read the consumer groups: %v; try again", err), http.StatusServiceUnavailable)
		return
	}
	respond(w, v.topicDetail(t, groups))
}

// Failover serves the preview of each mirror that copies to this site.
func (c *Console) Failover(w http.ResponseWriter, r *http.Request) {
	v := c.view(r)
	ctx, cancel := context.WithTimeout(r.Context(), actorTimeout)
	defer cancel()
	all := readiness{Mirrors: []mirrorPreview{}, Applications: v.problems(v.sortedFindings((*finding).isApplication))}
	for _, m := range v.mirrors {
		if !m.copying() {
			continue
		}
		if !v.seesMirror(string(m.Mirror)) {
			all.HiddenMirrors++
			continue
		}
		unfiltered := c.previewMetadata(ctx, m.Mirror, access.Asker{})
		report := unfiltered
		if v.asker.Settings.On {
			report = c.previewMetadata(ctx, m.Mirror, v.asker)
		}
		all.Mirrors = append(all.Mirrors, v.preview(m, report, unfiltered))
	}
	respond(w, all)
}

// previewMetadata never fails, because the preview of the records is still needed without it.
func (c *Console) previewMetadata(ctx context.Context, mirror core.MirrorName, asker access.Asker) *metadataReport {
	report := &metadataReport{}
	if err := c.Metadata.Service().Describe(ctx, mirror, true, asker, report); err != nil {
		report.Unknown = admin.UnknownApplications(err).Unknown
	}
	return report
}

func (c *Console) view(r *http.Request) view {
	v := view{assessment: c.current(), asker: httpauth.Asker(r), httpFlags: flag("--http", r.Host)}
	broker := max(c.Cluster.Newest().Controller, 1) // it runs in this process, and is live if any broker is
	const login = " --command-config " + admin.ClientProperties
	if v.kafkaFlags = flag("--bootstrap-server", c.Bootstrap[broker]); c.Secured {
		v.kafkaFlags += login
	}
	if r.TLS != nil || r.Header.Get("Authorization") != "" {
		v.httpFlags += login
	}
	return v
}

func respond[T admin.Status | topicPage | topicDetail | readiness](w http.ResponseWriter, body T) {
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Cache-Control", "no-store")
	_ = json.NewEncoder(w).Encode(body) // fails only if the client has gone
}

// topicStates are the values of the state filter.
var topicStates = []admin.Protection{admin.ProtectionBlocked, admin.ProtectionLost, admin.ProtectionUnknown, admin.ProtectionMoved,
	admin.ProtectionUnproven, admin.ProtectionNotSync, admin.ProtectionAsync, admin.ProtectionFull, admin.ProtectionDeleted}
