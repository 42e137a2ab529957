package sim

import (
	"strings"
	"testing"
)

// Each case once left the operator without advice that works. A run ends by following the advice.
func TestAdviceLeadsBackToProtected(t *testing.T) {
	const a, b = "app-a", "app-b"
	for name, c := range map[string]struct {
		destinations int
		witness      bool
		steps        []Step
		says         string
	}{
		"a restored standby took over without a topic": {1, false, []Step{
			{Action: "back-up", Site: 1}, {Action: "create-topic", Topic: b, PauseMs: 1500}, {Action: "cut-link", Site: 1},
			{Action: "restore-site", Site: 1, PauseMs: 1500}, {Action: "failover", Site: 1, Mirror: "dr"},
		}, "only the standby"},
		"the old source deleted a topic that was taken over": {1, false, []Step{
			{Action: "create-topic", Topic: b, PauseMs: 1500}, {Action: "cut-link", Site: 1}, {Action: "delete-topic", Topic: a},
			{Action: "failover", Site: 1, Mirror: "dr", Topic: a},
		}, "has deleted a topic"},
		"a released standby was wiped, and the writer selects its topics": {1, true, []Step{
			{Action: "wipe-site", Site: 1, PauseMs: 8000}, {Action: "start", Peer: 1, Variant: "--sync"},
		}, ""},
		"a held mirror has no topics": {1, true, []Step{
			{Action: "release", Mirror: pairMirror, Variant: "--hold", PauseMs: 600}, {Action: "delete-topic", Topic: a},
		}, ""},
		"only an ASYNC mirror of a wiped site is left": {1, false, []Step{
			{Action: "start", Peer: 1, PauseMs: 1500}, {Action: "stop", Site: 1, Mirror: "dr", PauseMs: 1500}, {Action: "wipe-site"},
		}, "do not wait for mirror"},
		"a restored standby has no topic left": {1, true, []Step{
			{Action: "back-up", Site: 1, PauseMs: 4000}, {Action: "restore-site", Site: 1, Variant: oldBackup}, {Action: "wipe-site"},
			{Action: "wait"}, {Action: "prune", Site: 1, Mirror: pairMirror, Topic: a, Variant: "--force"},
		}, ""},
		"a takeover by name left the copy of a deleted topic": {1, false, []Step{
			{Action: "create-topic", Topic: b, PauseMs: 1500}, {Action: "delete-topic", Topic: a, PauseMs: 4000}, {Action: "failover", Site: 1, Mirror: "dr", Topic: b},
		}, ""},
		"the mirror copies a topic that it excludes": {1, true, []Step{
			{Action: "create-topic", Topic: b, PauseMs: 1500}, {Action: "switchover", Site: 1, Mirror: pairMirror, PauseMs: 4000},
			{Action: "alter-patterns", Mirror: pairMirror, Variant: "--exclude app-b", PauseMs: 600}, {Action: "failback", Site: 1, Mirror: pairMirror},
		}, ""},
		"the new writer deleted a topic that the old one never gave up": {1, false, []Step{
			{Action: "create-topic", Topic: b, PauseMs: 1500}, {Action: "cut-link", Site: 1}, {Action: "release", Mirror: "dr", Variant: "--forget"},
			{Action: "failover", Site: 1, Mirror: "dr", PauseMs: 9000}, {Action: "recreate-topic", Site: 1, Topic: a}, {Action: "delete-topic", Site: 1, Topic: b},
			{Action: "start", Peer: 1},
		}, "has deleted a topic"},
		"a held mirror without a witness has no topics": {1, false, []Step{
			{Action: "release", Mirror: "dr", Variant: "--hold", PauseMs: 600}, {Action: "delete-topic", Topic: a},
		}, "New topics do not wait"},
		"both sites write a topic that the mirror excludes": {1, false, []Step{
			{Action: "create-topic", Topic: b, PauseMs: 1500}, {Action: "cut-link", Site: 1}, {Action: "release", Mirror: "dr"},
			{Action: "failover", Site: 1, Mirror: "dr", PauseMs: 600}, {Action: "alter-patterns", Site: 1, Mirror: "dr", Variant: "--exclude app-b"},
		}, "--topics app-a,app-b"},
		"the new writer deleted a topic that it had excluded": {1, false, []Step{
			{Action: "create-topic", Topic: b, PauseMs: 1500}, {Action: "cut-link", Site: 1}, {Action: "alter-patterns", Site: 1, Mirror: "dr", Variant: "--exclude app-b", PauseMs: 3000},
			{Action: "failover", Site: 1, Mirror: "dr", PauseMs: 1500}, {Action: "delete-topic", Site: 1, Topic: b},
		}, ""},
		"a restore makes each site the copy of the other": {1, false, []Step{
			{Action: "switchover", Site: 1, Mirror: "dr", PauseMs: 1500}, {Action: "start", Peer: 1, Variant: "--sync", PauseMs: 1500}, {Action: "back-up"},
			{Action: "switchover", Mirror: "back", PauseMs: 1500}, {Action: "start", Site: 1, Variant: "--sync", PauseMs: 1500}, {Action: "write", Topic: a},
			{Action: "restore-site", PauseMs: 4000},
		}, "copy 1 topic from each other"},
		"a switchover moved only a topic that is then deleted": {1, false, []Step{
			{Action: "create-topic", Topic: b, PauseMs: 1500}, {Action: "pause", Site: 1, Mirror: "dr", Topic: a, PauseMs: 600},
			{Action: "switchover", Site: 1, Mirror: "dr", PauseMs: 1500}, {Action: "delete-topic", Site: 1, Topic: b, PauseMs: 4000},
		}, "dc2 has taken over 1 topic"},
		"two mirrors of one site select a new topic": {1, false, []Step{
			{Action: "switchover", Site: 1, Mirror: "dr", PauseMs: 600}, {Action: "follow-advice"},
			{Action: "start", Peer: 1, Variant: "--sync", PauseMs: 1500}, {Action: "create-topic", Site: 1, Topic: b, PauseMs: 1500},
		}, ""},
		"a restored source waits for a mirror that was stopped": {1, false, []Step{
			{Action: "back-up"}, {Action: "stop", Site: 1, Mirror: "dr", PauseMs: 1500}, {Action: "restore-site", PauseMs: 1500},
			{Action: "cut-link", Site: 1}, {Action: "create-topic", Topic: b}, {Action: "failover", Site: 1, Mirror: "dr"},
		}, "never accepted a write"},
		"three sites copy a deleted topic from each other": {2, false, []Step{
			{Action: "switchover", Site: 1, Mirror: "dr", PauseMs: 1500}, {Action: "start", Peer: 1, Variant: "--sync", PauseMs: 1500}, {Action: "kill-site"},
			{Action: "delete-topic", Site: 1, Topic: a}, {Action: "start", Site: 1, Peer: 2, Variant: "--sync", PauseMs: 1500},
		}, "no site accepts their writes"},
		"a rejoin excluded the topics that were stopped": {1, true, []Step{
			{Action: "create-topic", Topic: b, PauseMs: 1500}, {Action: "kill-site"}, {Action: "failover", Site: 1, Mirror: pairMirror, Topic: a, Variant: "--force", PauseMs: 600},
			{Action: "stop", Site: 1, Mirror: pairMirror, PauseMs: 4000},
		}, "Both sites may accept writes"},
		"the old source has a topic that was created again at the new one": {1, false, []Step{
			{Action: "create-topic", Topic: b, PauseMs: 1500}, {Action: "switchover", Site: 1, Mirror: "dr", Topic: a, PauseMs: 1500},
			{Action: "recreate-topic", Site: 1, Topic: a, PauseMs: 4000},
		}, "--pair"},
		"the standby was stopped": {1, true, []Step{{Action: "stop", Site: 1, Mirror: pairMirror, PauseMs: 1500}},
			"dc1: status says: Both sites may accept writes"},
		"a third site has another topic of the same name": {2, false, []Step{
			{Action: "failover", Site: 2, Mirror: "third", Variant: "after a cut", PauseMs: 600}, {Action: "recreate-topic", Site: 2, Topic: a},
			{Action: "failover", Site: 1, Mirror: "dr", Variant: "after a kill", PauseMs: 600},
		}, "different topics"},
	} {
		t.Run(name, func(t *testing.T) {
			result := playOn(t, func(o Options) bool {
				return o.Destinations == c.destinations && (o.Operator.Witness != nil) == c.witness && !o.Operator.transacts()
			}, c.steps...)
			if result.At = result.Simulated; !strings.Contains(strings.Join(transcript(result), "\n"), c.says) {
				t.Errorf("the advice never said %q:\n%s", c.says, strings.Join(transcript(result), "\n"))
			}
		})
	}
}
