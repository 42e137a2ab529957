package model

import (
	"fmt"
	"strings"
)

// WitnessBounds adds a witness to a pact. There are no timeouts: a site may ask for a decision in any beat.
type WitnessBounds struct {
	SrcBeats, DstBeats int
	Timeouts           int  // writes without a response; each is applied later or never
	Operators          bool // decisions are an operator's, and so need no trust
	Deposed            bool // after a restart the old loop goes on beside its successor
	Resumes            bool // a loop that restarts inherits the trust of its entry
	Wipes              int
	Restores           int  // of the backup from the start, once every loop has written or started since
	Unwitnessed        bool // releases and failovers are also tried without the witness
	SecondTopic        bool // the source gets a topic that the destination has not copied yet
	Widened            bool // the patterns select that topic only after a change
	Recoveries         int  // periods without faults, in which a released topic becomes SYNC again
	Exchanges          int  // single rounds of fetches and messages
	Strangers          int  // writes of another pair to the source's key
	Backups            int  // of the source, beside the one from the start
	SrcRestores        int  // of its newest backup
	LostDisks          int  // the source responds without its disks, and then starts with them
	AdminChanges       int
	Settles            bool // the standby confirms admin changes
	Discovers          bool // the destination starts to copy the second topic
	OlderSource        bool // it runs release 0.3, whose admin changes do not wait for the standby
	NoTopics           bool // the patterns do not select the first topic
	Ready              bool // in each state, a pair that is ready must survive the loss of either site
	move               *move
	opening            opening
}

// opening is what has happened before the search starts, which could not afford to find it.
type opening struct {
	text  string
	steps []pactStep
}

var (
	written  = opening{"starts with a record that the backup lacks", []pactStep{pactProduce, sitesExchange, sitesExchange, pactAck}}
	rejoined = opening{"starts after a release, a backup and a recovery",
		[]pactStep{witnessAnnounce, witnessWrite, witnessAct, siteBackup, witnessRecovery, witnessBeatInTurn}}
	registering = opening{"starts released, with a Register on its way",
		[]pactStep{witnessAnnounce, witnessWrite, witnessAct, sitesExchange, pactTick, pactTick, pactFetch, pactBeat}}
	widened = opening{"starts with a topic that a wider pattern has just selected", []pactStep{witnessSecondTopic, witnessWiden, witnessPatterns}}
)

func (b WitnessBounds) String() string {
	p := phrases{fmt.Sprintf("a witness: %d beats of the source, %d of the destination", b.SrcBeats, b.DstBeats)}
	p.when(b.Timeouts > 0, "late and lost writes")
	p.when(b.Operators, "operators decide")
	p.when(b.Deposed, "a deposed loop")
	p.when(b.Resumes, "trust outlasts a restart")
	p.when(b.Wipes > 0, "it is emptied")
	p.when(b.Restores > 0, "it is restored")
	p.when(b.Unwitnessed, "commands that bypass it")
	p.when(b.SecondTopic, "a second topic")
	p.when(b.Widened, "a wider pattern")
	p.when(b.Recoveries > 0, "SYNC returns")
	p.count(b.Exchanges, "exchanges")
	p.when(b.Strangers > 0, "another pair")
	p.when(b.Backups > 0, "a backup at any time")
	p.count(b.SrcRestores, "restores of the source")
	p.when(b.LostDisks > 0, "a start without disks")
	p.count(b.AdminChanges, "admin changes")
	p.when(b.Settles, "the standby confirms")
	p.when(b.Discovers, "it finds the second topic")
	p.when(b.OlderSource, "a source of release 0.3")
	p.when(b.NoTopics, "starts without topics")
	p.when(b.Ready, "readiness is checked")
	if b.move != nil {
		p = append(p, b.move.String())
	}
	p.when(b.opening.text != "", b.opening.text)
	return strings.Join(p, ", ")
}
