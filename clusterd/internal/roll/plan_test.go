package roll

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"
)

// site makes a pod of each description, which is a revision and a state.
func site(descriptions string) (set statefulSet, pods []pod) {
	set.Spec.Replicas, set.Status.UpdateRevision = 3, "new"
	started := time.Unix(100, 0)
	for i, description := range strings.Split(descriptions, ", ") {
		revision, state, _ := strings.Cut(description, " ")
		p := pod{Metadata: metadata{Name: fmt.Sprint(i + 1), UID: fmt.Sprint(i), Labels: map[string]string{"controller-revision-hash": revision, podIndex: fmt.Sprint(i + 1)}}}
		ready := condition{Type: "Ready", Status: "False", LastTransitionTime: started}
		c := container{Name: "clusterd", State: containerState{Running: &stateDetail{StartedAt: started}}}
		switch state {
		case "ready":
			ready.Status = "True"
			set.Status.AvailableReplicas++
		case "just ready":
			ready.Status = "True"
		case "stopping":
			ready.Status, p.Metadata.DeletionTimestamp = "True", &started
		case "behind":
			ready.LastTransitionTime = started.Add(time.Hour)
		case "crashing":
			c.State, c.LastState.Terminated = containerState{Waiting: &stateDetail{Reason: "CrashLoopBackOff"}}, &stateDetail{Message: "bad setting"}
		}
		p.Status.Conditions, p.Status.ContainerStatuses = []condition{ready}, []container{c}
		pods = append(pods, p)
	}
	return set, pods
}

func (p plan) String() (text string) {
	for _, pod := range p.remove {
		text += "delete " + pod.Metadata.Name + " "
	}
	for _, pod := range p.evict {
		text += "evict " + pod.Metadata.Name + " "
	}
	if p.done {
		text += "done"
	}
	return strings.TrimSpace(text)
}

func TestOnlyPodsThatServeNobodyBypassTheBudget(t *testing.T) {
	for pods, want := range map[string]string{
		"old ready, old ready, old ready":            "evict 3",
		"old ready, old ready, old stopping":         "",
		"old ready, old ready":                       "",
		"old ready, old ready, new joining":          "",
		"old ready, old ready, new crashing":         "",
		"old ready, old ready, new just ready":       "",
		"old ready, old ready, new ready":            "evict 2",
		"new ready, new ready, new ready":            "done",
		"new ready, new ready, new ready, old ready": "",
		"old crashing, old crashing, old crashing":   "delete 1 delete 2 delete 3",
		"old joining, old joining, new ready":        "delete 1 delete 2",
		"old joining, old joining, old ready":        "evict 1 evict 2",
		"old behind, old behind, new ready":          "evict 1 evict 2",
		"old crashing, old ready, old ready":         "delete 1",
	} {
		if got := decide(site(pods)).String(); got != want {
			t.Errorf("%s: %q, want %q", pods, got, want)
		}
	}
}

func TestAnUpgradeThatKubernetesHasNotSeenIsNotDone(t *testing.T) {
	set, pods := site("new ready, new ready, new ready")
	if set.Metadata.Generation++; decide(set, pods).done {
		t.Error("done")
	}
}

func TestOnlyNewCrashesOfAnUpdatedPodEndTheRoll(t *testing.T) {
	r := roller{restarts: map[string]int{}}
	set, pods := site("old crashing, new crashing, new ready")
	old, updated := &pods[0].Status.ContainerStatuses[0], &pods[1].Status.ContainerStatuses[0]
	updated.RestartCount = 7
	for range 3 {
		if err := r.crashing(set, pods); err != nil {
			t.Fatal(err)
		}
		old.RestartCount += fatalCrashes
	}
	updated.RestartCount += fatalCrashes
	if err := r.crashing(set, pods); !errors.Is(err, errCrashing) || !strings.Contains(err.Error(), "bad setting") {
		t.Errorf("got %v", err)
	}
}
