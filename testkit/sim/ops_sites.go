package sim

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/protocol/messages"
)

const (
	linkOutage = 8 * sec
	// noticeableRollback is the interval at which a node records its disk's position in etcd.
	noticeableRollback = 5 * sec
)

var errNoBackup = errors.New("the site has no backup")

// backup is a snapshot of all volumes of a site at one instant, and of its etcd.
type backup struct {
	takenAt      int64
	volumes      [][]written
	replacements []byte
	restoreEtcd  func()

	// What the model held of the site.
	wrote     bool
	automatic bool       // its last takeover was an automatic failover
	owed      []int      // by fact
	policies  [][]policy // by topic
}

func (o *operatorRun) cut(a, b *site) {
	o.log("the link between %s and %s is cut for %s", a.id, b.id, time.Duration(linkOutage))
	o.world.troubleAt = o.world.now
	o.world.net.link(a, b).cut(o.world.now + linkOutage)
}

func (o *operatorRun) cutLink(at *site, s Step) error {
	o.cut(at, o.world.sites[s.Peer])
	return nil
}

func (o *operatorRun) kill(at *site) {
	o.model.checkLogs()
	o.down[at.index], o.world.troubleAt = true, o.world.now
	at.kill()
}

func (o *operatorRun) killSite(at *site, _ Step) error {
	o.log("%s: kill -9", at.id)
	o.kill(at)
	return nil
}

func (o *operatorRun) startSite(at *site, _ Step) error {
	o.log("%s: start", at.id)
	o.down[at.index] = false
	at.boot()
	for deadline := o.world.now + 5*sec; at.serving() == nil && o.world.now < deadline; {
		o.sleep(50 * ms)
	}
	return nil
}

func (o *operatorRun) backUp(at *site, _ Step) error {
	if slices.ContainsFunc(at.volumes, func(d *disk) bool { return d.wiped }) {
		return errors.New("a volume is being refilled")
	}
	o.log("%s: back up all volumes", at.id)
	opens := slices.ContainsFunc(o.model.topics, func(t *modelTopic) bool { return isOpening(at, t) }) // the restored site completes that move
	b := &backup{takenAt: o.world.now, wrote: o.model.writes(at) || opens, automatic: o.model.sites[at.index].automatic}
	for _, f := range o.model.facts {
		b.owed = append(b.owed, f.owed[at.index])
	}
	for _, t := range o.model.topics {
		b.policies = append(b.policies, slices.Clone(t.copies[at.index].policies))
	}
	for _, d := range at.volumes {
		b.volumes, b.replacements = append(b.volumes, slices.Clone(d.history)), append(b.replacements, d.replacements)
	}
	if at.multiNode() {
		b.restoreEtcd = at.etcd.Store.Backup()
	}
	o.backups[at.index] = b
	return nil
}

// oldBackup is the variant of a restore whose backup is older than the tombstones of a compacted topic live.
const oldBackup = "from an old backup"

// backupFor returns the site's backup, or nil.
func (o *operatorRun) backupFor(at *site, s Step) *backup {
	if s.Variant == oldBackup && (o.backups[at.index] != nil || o.backUp(at, s) == nil) {
		o.wait(o.backups[at.index].takenAt + 6*sec - o.world.now)
	}
	return o.backups[at.index]
}

// startSecondCopy sends the first request of a backup that is started beside a destination (C16).
func (o *operatorRun) startSecondCopy(at *site, s Step) error {
	w, source, began := o.world, o.world.sites[s.Peer], o.world.now
	attached := func() bool {
		return w.troubleAt < began && slices.ContainsFunc(describeMirror(at, s.Mirror).Topics, inSync)
	}
	wasAttached := attached()
	o.wait(4 * sec) // for the destination to be admitted after whatever came before
	return o.command(source, fmt.Sprintf("a second copy of %s asks to mirror it as %s", at.id, s.Mirror), commandTimeout, func(ctx context.Context) error {
		request := &messages.MirrorHeartbeatRequest{ClusterId: string(at.id), MirrorName: s.Mirror, Run: o.env.RandomID()}
		response, err := o.clients[source.index].Request(ctx, request)
		if err == nil && response.(*messages.MirrorHeartbeatResponse).Admitted && wasAttached && attached() {
			w.found(ruleOneCopy, "%s admitted a second copy of %s while that was mirroring it", source.id, at.id)
		}
		return err
	})
}

func (o *operatorRun) restoreSite(at *site, s Step) error {
	b := o.backupFor(at, s)
	if b == nil {
		return errNoBackup
	}
	for _, t := range o.model.topics {
		if s.Variant == "under load" && t.copies[at.index].role == roleWriter && !t.isOutput() {
			_ = o.write(at, t.name, 2) // the site dies right after the last response
		}
	}
	o.log("%s: kill -9, restore the whole site from its backup", at.id)
	o.model.mishap(restore)
	if s.Variant != "and throttle" {
		return o.replaceSite(at, b)
	}
	o.world.net.links[max(at.index-1, 0)].cut(o.world.now + 500*ms) // or it would catch up before the throttle is set
	err := o.replaceSite(at, b)
	for _, d := range mirrorsOf(at) {
		_ = o.mirrors(at, "--alter --set replication.throttled.rate=100 --mirror "+string(d.Mirror)) // the restore counts anyway
	}
	o.wait(3 * sec)
	return err
}

// predatesWipe reports whether the backup is of a site that no longer exists. A node refuses to start on such a disk.
func (o *operatorRun) predatesWipe(at *site) bool {
	return o.backups[at.index].takenAt <= o.model.sites[at.index].wipedAt
}

// restoreNodes restores the disks of a multi-node site and keeps its etcd, which therefore notices the loss.
func (o *operatorRun) restoreNodes(at *site, _ Step) error {
	b := o.backups[at.index]
	if b == nil || !at.multiNode() || o.predatesWipe(at) || o.down[at.index] {
		return errNoBackup
	}
	// A node refuses to start from a disk that it has replaced since, and asks for clusterctl brokers replace.
	if !slices.EqualFunc(at.volumes, b.replacements, func(d *disk, then byte) bool { return d.replacements == then && d.startedWith == then }) {
		return errNoBackup
	}
	if o.world.now < b.takenAt+noticeableRollback {
		o.model.sites[at.index].briefRollbackAt = o.world.now
	}
	o.log("%s: kill -9, restore the disks of all nodes from the backup, but not etcd", at.id)
	o.kill(at)
	for i, d := range at.volumes {
		d.restore(b.volumes[i])
		d.rolledBack, d.replacements = true, b.replacements[i]
	}
	o.attended = true
	o.model.mishap(restore)
	o.model.disksGoBack(at, b)
	return o.startSite(at, Step{})
}

func (o *operatorRun) acceptLoss(at *site, topic string) error {
	return o.command(at, "partitions accept-loss --topic "+topic, commandTimeout, func(ctx context.Context) error {
		o.model.acceptsLoss(at, topic)
		results, err := o.admins[at.index].AcceptLoss(ctx, topic)
		o.world.cover(coverAcceptedLoss)
		for _, r := range results {
			err = errors.Join(err, r.Err)
		}
		return err
	})
}

func (o *operatorRun) wipeSite(at *site, _ Step) error {
	o.log("%s: kill -9, wipe the whole site", at.id)
	o.model.mishap(wipe)
	seen := &o.model.sites[at.index]
	if seen.wipedAt = o.world.now; o.model.writes(at) {
		seen.wipedAsWriterAt = o.world.now
	}
	empty := &backup{volumes: make([][]written, len(at.volumes))}
	for _, d := range at.volumes {
		empty.replacements = append(empty.replacements, d.replacements+1)
	}
	if at.multiNode() {
		empty.restoreEtcd = at.etcd.wipe
	}
	return o.replaceSite(at, empty)
}

func (o *operatorRun) replaceSite(at *site, b *backup) error {
	o.kill(at)
	if at.multiNode() {
		o.sleep(sec) // calls of the dead nodes are still on their way to etcd
		at.kill()
		b.restoreEtcd()
		at.shared.term, at.shared.newest = newTerm(0), image.Empty()
	}
	for i, d := range at.volumes {
		d.restore(b.volumes[i])
		d.wiped, d.rolledBack, d.replacements = false, false, b.replacements[i]
	}
	o.attended = true
	o.model.damaged(at, b)
	return o.startSite(at, Step{})
}

func (o *operatorRun) restoreVolume(at *site, s Step) error {
	b := o.backupFor(at, s)
	if b == nil || s.Peer >= len(b.volumes) || at.multiNode() && o.predatesWipe(at) {
		return errNoBackup
	}
	at.volumes[s.Peer].predatesWipe = o.predatesWipe(at)
	return o.replaceVolume(at, s.Peer, "restore from the backup", b.volumes[s.Peer], b.replacements[s.Peer])
}

func (o *operatorRun) wipeVolume(at *site, s Step) error {
	if s.Peer >= len(at.volumes) {
		return errors.New("the site has no such volume")
	}
	return o.replaceVolume(at, s.Peer, "wipe", nil, at.volumes[s.Peer].replacements+1)
}

// replaceVolume follows the runbook: one volume at a time, while the other brokers have everything.
func (o *operatorRun) replaceVolume(at *site, index int, how string, content []written, replacements byte) error {
	p, id, d := at.serving(), core.ReplicaID(index+1), at.volumes[index]
	if p == nil || len(at.volumes) < 3 || !at.spares(id) || o.world.faults.running(p) < len(p.brokers) || at.multiNode() && !at.survivesLossOf(id) {
		return errors.New("another volume is not in sync")
	}
	o.log("%s: kill -9, volume %d: %s", at.id, id, how)
	m := at.machines[min(index, len(at.machines)-1)]
	m.kill()
	o.world.troubleAt = o.world.now
	d.restore(content)
	d.wiped, d.rolledBack, d.replacements = true, at.multiNode(), replacements
	return o.startSite(at, Step{})
}
