package metasync

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"maps"
	"strings"
	"sync"
	"time"

	"github.com/google/uuid"

	"lockstep/actors/broker"
	"lockstep/actors/core"
	"lockstep/actors/core/controller"
	"lockstep/actors/core/mirror"
	"lockstep/actors/shell"
)

// checkpoint is what survives a restart, so that a failover and its preview work while the source is down. Each key
// uses one group of fields. The JSON names are stored on disk and must not change.
type checkpoint struct {
	// Under topicKey.
	Settings        topicSettings    `json:"settings,omitempty"` // as last read from the source
	Matched         bool             `json:"matched,omitempty"`  // the source trusted those settings, and all of them apply here
	Pinned          pins             `json:"pinned,omitempty"`
	Opened          bool             `json:"opened,omitempty"`
	OpenedAt        int64            `json:"openedAt,omitempty"`        // in Unix ms; 0 if an older release opened it
	OpenedData      core.Incarnation `json:"openedData,omitzero"`       // of the copy that opened; zero if an older release did that
	KeptOwnTail     bool             `json:"keptOwnTail,omitempty"`     // it opened before its rejoin had cut what this site wrote earlier
	Suspended       bool             `json:"suspended,omitempty"`       // retention and compaction wait for a confirmation
	SourceSuspended bool             `json:"sourceSuspended,omitempty"` // they wait at the source or its settings are in doubt, so every copy of this copy must wait
	OffsetsWarning  string           `json:"offsetsWarning,omitempty"`
	RejoinedAt      int64            `json:"rejoinedAt,omitempty"`      // when it became a copy again, in Unix ms
	Resolved        bool             `json:"resolved,omitempty"`        // the coordinators have inherited its transactions
	Resolutions     []resolution     `json:"resolutions,omitempty"`     // some of them, for the operator
	Unlisted        int32            `json:"unlisted,omitempty"`        // how many more there were
	DeletedOffsets  []deletedOffset  `json:"deletedOffsets,omitempty"`  // that commit markers still carry
	OrphanedTrusted bool             `json:"orphanedTrusted,omitempty"` // a trusted run of the source lacked it, so it is no sign of a later restore
	CleanupStated   bool             `json:"cleanupStated,omitempty"`   // an operator has given a kept copy its retention or policy
	// Under namesKey and handedOnKey: the source's topics, principals or groups with settings.
	Names  []string `json:"names,omitempty"`
	Listed bool     `json:"listed,omitempty"`
	// Under handedOnKey: this site has taken topics over from that cluster.
	TookOver bool `json:"tookOver,omitempty"`
	// Under successKey.
	LastSuccess map[task]time.Time `json:"lastSuccess,omitempty"`
	TrustedFeed uuid.UUID          `json:"trustedFeed,omitzero"` // the newest run of the source that was shown not to be restored
	// Under standbyKey: the mirror of another site reports what it has stored.
	Confirms bool `json:"confirms,omitempty"`
	// Under changeCountKey.
	Changes int64 `json:"changes,omitempty"`
	Beats   int64 `json:"beats,omitempty"` // see NoteBeats
}

// predatesRejoin reports whether a topic has become a copy again since it opened. It may be stopping again already.
func (c checkpoint) predatesRejoin(t *mirroredTopic) bool {
	otherCopy := t.Phase == mirror.Stopping && c.OpenedData != (core.Incarnation{}) && c.OpenedData != t.Incarnation
	return c.Opened && (!t.stopping() || otherCopy)
}

const topicKeyPrefix = "topic/"

func topicKey(id core.TopicID) string { return topicKeyPrefix + hex.EncodeToString(id[:]) }

func namesKey(mirror core.MirrorName, t task) string {
	return "mirror/" + string(mirror) + "/" + string(t)
}

// handedOnKey holds the groups whose settings were copied from a site that has since handed topics to the cluster.
func handedOnKey(cluster core.ClusterID) string { return "successor/" + string(cluster) }

func successKey(mirror core.MirrorName) string { return "mirror/" + string(mirror) }

// checkpoints caches the controller's checkpoints. It shows a value only once that is durable.
type checkpoints struct {
	env     shell.Env
	cluster *broker.Cluster
	feed    *changeLog // told when a topic is suspended or resumed, or its pins change
	saving  sync.Mutex // makes an update atomic without blocking readers

	mu     sync.RWMutex
	values map[string]checkpoint // nil until loaded
}

// edits are changes by key. An edit replaces the maps and slices of its checkpoint and never modifies them.
type edits map[string]func(*checkpoint)

func erase(c *checkpoint) { *c = checkpoint{} }

func (c *checkpoints) load(ctx context.Context, cluster *broker.Cluster) error {
	loaded, err := call(ctx, c.env, cluster.ToController(), controller.LoadCheckpoints{})
	if err != nil {
		return err
	}
	values := map[string]checkpoint{}
	for key, text := range loaded.Values {
		var value checkpoint
		if err := json.Unmarshal([]byte(text), &value); err != nil {
			return fmt.Errorf("checkpoint %s: %w", key, err)
		}
		values[key] = value
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.cluster, c.values = cluster, values
	return nil
}

func (c *checkpoints) loaded() bool {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.values != nil
}

func (c *checkpoints) get(key string) checkpoint {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.values[key]
}

func (c *checkpoints) update(ctx context.Context, changes edits) error {
	if len(changes) == 0 {
		return nil
	}
	c.env.Lock(&c.saving)
	defer c.saving.Unlock()
	next, encoded := map[string]checkpoint{}, map[string]string{}
	for key, edit := range changes {
		value := c.get(key)
		edit(&value)
		text, err := json.Marshal(value)
		if err != nil {
			return fmt.Errorf("checkpoint %s: %w", key, err)
		}
		if string(text) == "{}" {
			encoded[key] = ""
		} else {
			next[key], encoded[key] = value, string(text)
		}
	}
	if _, err := call(ctx, c.env, c.cluster.ToController(), controller.SaveCheckpoints{Values: encoded}); err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	flipped := map[string]bool{}
	for key := range encoded {
		if old := c.values[key]; old.Suspended != next[key].Suspended || old.SourceSuspended != next[key].SourceSuspended ||
			!maps.Equal(old.Pinned, next[key].Pinned) {
			flipped[key] = true
		}
		delete(c.values, key)
	}
	maps.Copy(c.values, next)
	if len(flipped) == 0 {
		return nil
	}
	for id, t := range shell.Entries(c.env, c.cluster.Newest().Topics) {
		if flipped[topicKey(id)] {
			c.feed.record(change{kind: topicChanged, name: t.Name})
		}
	}
	return nil
}

func (c *checkpoints) forgetDeleted(ctx context.Context) error {
	gone := edits{}
	c.mu.RLock()
	for key := range c.values {
		if strings.HasPrefix(key, topicKeyPrefix) {
			gone[key] = erase
		}
	}
	c.mu.RUnlock()
	for id := range c.cluster.Newest().Topics {
		delete(gone, topicKey(id))
	}
	return c.update(ctx, gone)
}
