package roll

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

const podIndex = "apps.kubernetes.io/pod-index"

// plan is the next step of a roll.
type plan struct {
	remove   []pod // outdated and serving nobody, so the disruption budget need not allow it
	evict    []pod
	progress string
	done     bool
}

func decide(set statefulSet, pods []pod) (p plan) {
	if set.Metadata.Generation != set.Status.ObservedGeneration { // the revision is still the previous one
		return plan{progress: "waiting for Kubernetes to see the change"}
	}
	var finished int
	var working, broken []pod // the outdated ones
	var reasons []string
	for _, pod := range pods {
		if !pod.ready() {
			reasons = append(reasons, fmt.Sprintf("; %s is %s", pod.Metadata.Name, pod.trouble()))
		}
		switch id, _ := strconv.Atoi(pod.Metadata.Labels[podIndex]); {
		case pod.Metadata.DeletionTimestamp != nil, id > set.Spec.Replicas: // Kubernetes removes it
		case pod.current(set) && pod.ready():
			finished++
		case pod.current(set):
		case pod.ready():
			working = append(working, pod)
		default:
			broken = append(broken, pod)
		}
	}
	for _, pod := range broken {
		// With a wrong etcd address, for example, all pods run and none becomes ready. The budget would keep them for ever.
		if pod.clusterd().State.Running == nil || len(working) == 0 && pod.neverReady() {
			p.remove = append(p.remove, pod)
		} else {
			p.evict = append(p.evict, pod)
		}
	}
	// A pod counts as available after minReadySeconds, in which it takes its leaderships back.
	if len(reasons) == 0 && len(working) > 0 && set.Status.AvailableReplicas >= set.Spec.Replicas {
		p.evict = working[len(working)-1:]
	}
	p.progress = fmt.Sprintf("%d of %d pods are updated and ready%s", finished, set.Spec.Replicas, strings.Join(reasons, ""))
	p.done = finished == set.Spec.Replicas && len(pods) == finished
	return p
}

func (p pod) current(set statefulSet) bool {
	return p.Metadata.Labels["controller-revision-hash"] == set.Status.UpdateRevision
}

func (p pod) condition(name string) condition {
	if i := slices.IndexFunc(p.Status.Conditions, func(c condition) bool { return c.Type == name }); i >= 0 {
		return p.Status.Conditions[i]
	}
	return condition{}
}

func (p pod) ready() bool {
	return p.condition("Ready").Status == "True" && p.Metadata.DeletionTimestamp == nil
}

// neverReady reports whether the running process has been unready since it started.
func (p pod) neverReady() bool {
	return !p.condition("Ready").LastTransitionTime.After(p.clusterd().State.Running.StartedAt)
}

func (p pod) clusterd() container {
	if i := slices.IndexFunc(p.Status.ContainerStatuses, func(c container) bool { return c.Name == "clusterd" }); i >= 0 {
		return p.Status.ContainerStatuses[i]
	}
	return container{}
}

// trouble says why a pod is not ready.
func (p pod) trouble() string {
	if p.Metadata.DeletionTimestamp != nil {
		return "stopping"
	}
	if scheduled := p.condition("PodScheduled"); scheduled.Status == "False" {
		return "not scheduled: " + scheduled.Message
	}
	for _, c := range slices.Concat(p.Status.InitContainerStatuses, p.Status.ContainerStatuses) {
		if c.Name == "wait-for-dns" && c.State.Running != nil {
			return "waiting for DNS caches to expire"
		}
		if w := c.State.Waiting; w != nil && w.Reason != "PodInitializing" && w.Reason != "ContainerCreating" {
			return "in " + w.Reason
		}
	}
	if p.clusterd().State.Running != nil {
		return "joining the site or catching up"
	}
	return "starting"
}

// lastWords is the end of the log of the process that exited last.
func (c container) lastWords() string {
	return strings.TrimSpace(cmp.Or(c.State.Terminated, c.LastState.Terminated, &stateDetail{}).Message)
}
