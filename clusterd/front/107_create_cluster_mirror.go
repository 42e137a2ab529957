package front

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"time"

	"lockstep/actors/core"
	"lockstep/actors/core/access"
	"lockstep/actors/core/controller"
	"lockstep/actors/core/mirror"
	"lockstep/protocol/messages"
	"lockstep/protocol/perr"
	"lockstep/protocol/properties"
)

// CreateClusterMirror v0: makes a mirror with this cluster as its destination. The source's cluster id is
// asked from the source unless the settings name it; an unreachable source is then an error, because
// nothing could tell later whether the right cluster answers.

const (
	bootstrapServers = "bootstrap.servers"
	sourceClusterID  = "source.cluster.id"
)

// sourcePatience bounds questions to the source that an administrator waits for.
const sourcePatience = 10 * time.Second

// Source asks the source cluster of a mirror. Its methods block: they run on goroutines of their own.
type Source interface {
	// Check says what is wrong with the settings of a mirror, "" if nothing is. It asks nobody.
	Check(config map[string]string) string
	// Identify returns the id of the cluster at the mirror's bootstrap servers.
	Identify(ctx context.Context, config map[string]string) (core.ClusterID, error)
	// Topics returns the topics whose names are in names or match one of include as a whole, without those
	// that match one of exclude, with the settings that are copied (D22).
	Topics(ctx context.Context, config map[string]string, names, include, exclude []string) ([]mirror.SourceTopic, error)
}

var mirrorNames = regexp.MustCompile(`^[A-Za-z0-9._-]{1,249}$`)

func (f *Front) createClusterMirror(r *messages.CreateClusterMirrorRequest, from Client, slot *Slot) {
	resp := r.ResponseKind().(*messages.CreateClusterMirrorResponse)
	refuse := func(code perr.Code, why string) {
		resp.ErrorCode, resp.ErrorMessage = int16(code), text(why)
		slot.Reply(resp)
	}
	if !f.may(from, access.Create, access.ClusterMirror, r.MirrorName) {
		refuse(perr.ClusterMirrorAuthorizationFailed, denial(from, access.Create, access.ClusterMirror, r.MirrorName))
		return
	}
	config := map[string]string{}
	for _, c := range r.Configs {
		if c.Value == nil {
			refuse(perr.InvalidConfig, "setting "+c.Name+" has no value; leave it out to get the default")
			return
		}
		config[c.Name] = controller.CanonicalValue(c.Name, *c.Value)
	}
	if class, given := config[mirror.MinClassSetting]; given {
		if why := controller.CheckTopicSetting(mirror.MinClassSetting, class); why != "" {
			refuse(perr.InvalidConfig, why)
			return
		}
	}
	switch {
	case !mirrorNames.MatchString(r.MirrorName) || r.MirrorName == "." || r.MirrorName == "..":
		refuse(perr.InvalidRequest, fmt.Sprintf("invalid mirror name %q; use 1 to 249 of the characters A-Z a-z 0-9 . _ -", r.MirrorName))
		return
	case config[bootstrapServers] == "":
		refuse(perr.InvalidRequest, "the mirror configuration must set bootstrap.servers to the source's brokers (host:port)")
		return
	}
	if why := f.source.Check(config); why != "" {
		refuse(perr.InvalidConfig, why)
		return
	}
	f.defaultACLSync(from, config)
	f.defaultGroupSync(from, config)
	if code, why := f.authorizeMirrorConfig(from, mirror.Description{}, config); code != perr.None {
		refuse(code, why)
		return
	}
	f.detached(slot, func(ctx context.Context) {
		// Checked early too, because the source may take seconds to answer.
		if err := f.cluster.CheckMirrorLimit(core.MirrorName(r.MirrorName)); err != nil {
			refuse(perr.PolicyViolation, err.Error())
			return
		}
		source := core.ClusterID(config[sourceClusterID])
		asked := maps.Clone(config)
		delete(asked, sourceClusterID) // who answers is the question
		found, err := f.source.Identify(ctx, asked)
		_, loginRefused := errors.AsType[*properties.Refused](err)
		switch {
		case loginRefused && source == "":
			refuse(perr.InvalidRequest, fmt.Sprintf("the source at %s refused the mirror's login (%v); correct the mirror's credentials, or the user at the source", config[bootstrapServers], err))
			return
		case err != nil && source == "":
			refuse(perr.InvalidRequest, fmt.Sprintf("cannot get the cluster id of the source at %s (%v); check that it is running, or set "+
				"source.cluster.id in the mirror configuration", config[bootstrapServers], err))
			return
		case err == nil && source != "" && found != source:
			refuse(perr.InvalidConfig, fmt.Sprintf("source.cluster.id is %s, but %s belongs to cluster %s", source, config[bootstrapServers], found))
			return
		case err == nil:
			source = found
		}
		if source == f.cluster.ID() {
			refuse(perr.InvalidConfig, fmt.Sprintf("%s is this cluster, %s: set bootstrap.servers to a different cluster", config[bootstrapServers], source))
			return
		}
		config[sourceClusterID] = string(source)
		resp.SourceClusterId = string(source)
		request := mirror.CreateMirror{Mirror: core.MirrorName(r.MirrorName), SourceCluster: source, Config: config}
		f.askMirror(core.MirrorName(r.MirrorName), request, refuse)
	})
}

// detached runs work that blocks, beside the connection, for at most sourcePatience; it ends early when
// the client goes away.
func (f *Front) detached(slot *Slot, work func(context.Context)) {
	f.detachedFor(sourcePatience, slot, work)
}

func (f *Front) detachedFor(timeout time.Duration, slot *Slot, work func(context.Context)) {
	ctx, cancel := f.env.WithTimeout(context.Background(), timeout)
	slot.OnClose(cancel)
	f.server.Go(func() {
		defer cancel()
		work(ctx)
	})
}
