// Package roll replaces the outdated pods of a site on Kubernetes, each while the site can spare it.
package roll

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"
)

const (
	// sourcesKey lists the Secrets and ConfigMaps that a node reads only when it starts, such as "secrets/east-config".
	sourcesKey  = "lockstep/settings"
	checksumKey = "lockstep/settings-checksum"
	// fatalCrashes is how often an updated pod may exit before the roll fails.
	fatalCrashes = 2
)

var errCrashing = errors.New("correct the cause and upgrade again")

type roller struct {
	api      *API
	name     string
	out      io.Writer
	restarts map[string]int // by pod uid, when it was first seen
}

// Run returns when every pod of the StatefulSet is updated and ready. It prints each change to out.
func Run(ctx context.Context, api *API, name string, interval time.Duration, out io.Writer) error {
	r := roller{api: api, name: name, out: out, restarts: map[string]int{}}
	for shown := ""; ; {
		p, err := r.step(ctx)
		code := refusedWith(err)
		switch {
		case errors.Is(err, errCrashing), code == http.StatusForbidden, code == http.StatusNotFound:
			return err
		case ctx.Err() != nil:
			return fmt.Errorf("gave up at: %s. Repair the pods that are not ready, and upgrade again or run roll.sh", shown)
		case err != nil:
			p.progress = "retrying after: " + err.Error()
		}
		if p.progress != shown {
			shown = p.progress
			r.say("%s", shown)
		}
		if p.done {
			return nil
		}
		select {
		case <-time.After(interval):
		case <-ctx.Done():
		}
	}
}

func (r *roller) say(format string, args ...any) {
	_, _ = fmt.Fprintln(r.out, time.Now().Format(time.TimeOnly), fmt.Sprintf(format, args...))
}

func (r *roller) step(ctx context.Context) (plan, error) {
	set, err := request[statefulSet](ctx, r.api, http.MethodGet, r.api.statefulSet(r.name), "")
	if err == nil {
		set, err = r.noteSettings(ctx, set)
	}
	if err != nil {
		return plan{}, err
	}
	selector := url.QueryEscape("app.kubernetes.io/name=lockstep,app.kubernetes.io/instance=" + r.name)
	pods, err := request[struct{ Items []pod }](ctx, r.api, http.MethodGet, r.api.core("pods?labelSelector="+selector), "")
	if err != nil {
		return plan{}, err
	}
	p := decide(set, pods.Items)
	for _, pod := range p.remove {
		// The version keeps a pod that has become ready meanwhile.
		err = errors.Join(err, r.replace(ctx, pod, http.MethodDelete, "",
			fmt.Sprintf(`{"preconditions": {"uid": %q, "resourceVersion": %q}}`, pod.Metadata.UID, pod.Metadata.ResourceVersion)))
	}
	for _, pod := range p.evict {
		err = errors.Join(err, r.replace(ctx, pod, http.MethodPost, "/eviction", fmt.Sprintf(
			`{"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": %q}, "deleteOptions": {"preconditions": {"uid": %q}}}`, pod.Metadata.Name, pod.Metadata.UID)))
	}
	return p, errors.Join(err, r.crashing(set, pods.Items))
}

// replace does nothing if the budget refuses or the pod has changed, because the next step looks again.
func (r *roller) replace(ctx context.Context, p pod, method, suffix, body string) error {
	_, err := request[struct{}](ctx, r.api, method, r.api.core("pods/"+p.Metadata.Name+suffix), body)
	if code := refusedWith(err); code == http.StatusTooManyRequests || code == http.StatusConflict || code == http.StatusNotFound {
		return nil
	}
	if err == nil {
		r.say("replacing %s", p.Metadata.Name)
	}
	return err
}

// crashing counts only the exits during this roll, because the cause of earlier ones may have been repaired.
func (r *roller) crashing(set statefulSet, pods []pod) error {
	for _, p := range pods {
		c := p.clusterd()
		if _, seen := r.restarts[p.Metadata.UID]; !seen {
			r.restarts[p.Metadata.UID] = c.RestartCount
		}
		if p.current(set) && set.Metadata.Generation == set.Status.ObservedGeneration && c.State.Running == nil && c.RestartCount >= r.restarts[p.Metadata.UID]+fatalCrashes {
			return fmt.Errorf("pod %s keeps exiting; %w. Its log ends with:\n%s", p.Metadata.Name, errCrashing, c.lastWords())
		}
	}
	return nil
}

// noteSettings gives the StatefulSet a new revision if its Secrets or ConfigMaps have changed since the last roll. A
// checksum in the chart could not do that, because GitOps tools render it without access to the cluster.
func (r *roller) noteSettings(ctx context.Context, set statefulSet) (statefulSet, error) {
	hash := sha256.New()
	for source := range strings.FieldsSeq(set.Metadata.Annotations[sourcesKey]) {
		found, err := request[settings](ctx, r.api, http.MethodGet, r.api.core(source), "")
		if err != nil && refusedWith(err) != http.StatusNotFound { // it may be optional
			return set, err
		}
		// The uid is a salt, so that the checksum does not help to guess a password.
		_, _ = fmt.Fprintf(hash, "%s %s %q\n", source, found.Metadata.UID, found.Data)
	}
	sum, known := fmt.Sprintf("%x", hash.Sum(nil)), set.Metadata.Annotations[checksumKey]
	if sum == known {
		return set, nil
	}
	annotations := fmt.Sprintf(`"annotations": {%q: %q}`, checksumKey, sum)
	patch := fmt.Sprintf(`"metadata": {%s}`, annotations)
	if installed := known == "" && set.Metadata.Generation == 1; !installed {
		patch += fmt.Sprintf(`, "spec": {"template": {"metadata": {%s}}}`, annotations)
		r.say("the Secrets or ConfigMaps with the settings have changed")
	}
	return request[statefulSet](ctx, r.api, http.MethodPatch, r.api.statefulSet(r.name), "{"+patch+"}")
}
