package mirror

import (
	"cmp"
	"fmt"
	"strings"

	"lockstep/protocol/wire"
)

const (
	followSourceRemedy = "--recover --accept-source follows the source and moves the truncated records to quarantine"
	orphanedCause      = ", and has not confirmed that it was deleted; the local copy is kept"
	orphanedRecovery   = "--recover resumes mirroring if the source topic is restored, unless the copy has been moved aside"
)

// keepCopyRemedy says how to continue from a copy whose source has lost records. --stop would bypass a witness.
func (s *State) keepCopyRemedy() string {
	if s.witnessed {
		return "--failover --force continues from this copy"
	}
	return "--stop makes the local copy writable"
}

func (s *State) divergedRemedy(t *topic) string {
	remedy := s.keepCopyRemedy() + "; " + followSourceRemedy
	if s.keepsGate(t) {
		return "producers wait until you decide: " + remedy
	}
	return remedy
}

func (s *State) orphanedRemedy() string {
	remove := ", after which it can be deleted; "
	if s.witnessed {
		remove = "; --prune --force removes it; "
	}
	return orphanedCause + ": " + s.keepCopyRemedy() + remove + orphanedRecovery
}

// describeRemedies adds what an operator must do about a topic that does not recover by itself.
func (s *State) describeRemedies(t *topic, d *TopicDescription) {
	if t.phase() == Diverged {
		d.ErrorMessage += "; " + s.divergedRemedy(t)
	}
	if t.unregisterDenied() {
		d.UnregisterDenied = true
		d.ErrorMessage = strings.TrimPrefix(fmt.Sprintf("%s; producers may be blocked, because cluster %s denies the request to stop waiting (%s): "+
			"correct that there, or run --release-sync there", d.ErrorMessage, s.source, t.denial), "; ")
	}
}

// inAnotherMirror says how to free a topic that another mirror of this cluster holds.
func inAnotherMirror(name string, local LocalTopic) string {
	if !local.Deleted {
		return fmt.Sprintf("topic %q belongs to mirror %q: stop it there first", name, local.Mirror)
	}
	// The topic lives on at the new source, which may lack some of the copy's records.
	return fmt.Sprintf("topic %q was deleted at the source of mirror %s, which keeps a copy: to keep its records, run --stop --wait --mirror %[2]s --topics %s there first; "+
		"--prune gives them up instead. Keep producers away from the stopped copy until it is mirrored again", name, wire.ShellQuote(local.Mirror), wire.ShellQuote(cmp.Or(local.Name, name)))
}
