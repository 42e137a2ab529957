package node

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"lockstep/actors/core"
	"lockstep/actors/core/controller"
	"lockstep/actors/shell"
	"lockstep/journal"
)

const (
	// The snapshot of bootsStream is a JSON list of controller.Boot, oldest first.
	bootsStream  journal.Stream = "node/boots"
	bootsKept                   = 8 // a control log that was rebuilt may not know the newest registrations
	markInterval                = 5 * time.Second
)

// recordBoot adds this process to the volume's list. It precedes the registration, so a volume that lacks a registered
// boot is an older copy.
func (n *Node) recordBoot(ctx context.Context) error {
	var boots []controller.Boot
	err := n.store.Replay(bootsStream, func(b []byte) error { return json.Unmarshal(b, &boots) }, func(journal.Seq, core.Entry) error { return nil })
	if err != nil {
		return fmt.Errorf("read %s in %s: %w", bootsStream, n.config.Dir, err)
	}
	if n.config.Lossy {
		boots = nil // the next start would no longer notice the damage
	}
	n.member.boots = boots
	return n.saveBoots(ctx, boots, controller.Boot{ID: n.member.Boot})
}

func (n *Node) saveBoots(ctx context.Context, earlier []controller.Boot, current controller.Boot) error {
	state, err := json.Marshal(append(slices.Clone(earlier), current))
	if err != nil {
		return err
	}
	saved := make(chan error, 1)
	// The entry gives the snapshot a higher sequence. Segment cleaning could otherwise put an older one after it.
	n.store.Append(bootsStream, []core.Entry{{Kind: core.EntryEvent}}, func(journal.Seq, error) {})
	n.store.Snapshot(bootsStream, state, func(_ journal.Seq, err error) { saved <- err })
	if err, ok := shell.Recv(n.system.Env, saved, ctx.Done()); ok {
		return err
	}
	return ctx.Err()
}

// saveMark may drop old boots, so it must follow the registration.
func (n *Node) saveMark(ctx context.Context, closed bool) (controller.Boot, error) {
	m := n.member
	m.mark++
	boot := controller.Boot{ID: m.Boot, Mark: m.mark, Closed: closed}
	return boot, n.saveBoots(ctx, m.boots[max(0, len(m.boots)-bootsKept):], boot)
}

// markVolume lets the controller detect a rollback within the life of this process. With durability=os a power loss
// may take a mark back, so there are none.
func (n *Node) markVolume() {
	m := n.member
	for wait := m.markInterval; !n.config.Unsynced && n.system.Env.WaitFor(wait, m.ctx.Done(), m.truncations.wake) != 0; {
		wait = m.markInterval
		truncation := m.truncations.last.Load()
		urgent := truncation > m.truncations.marked.Load()
		if !m.wrote.Swap(false) && !urgent {
			continue
		}
		boot, err := n.saveMark(m.ctx, false)
		if err == nil {
			_, err = n.call(m.ctx, controller.NoteVolumeMark{Broker: n.id, Boot: boot})
		}
		if err == nil {
			n.releaseReports(truncation)
		} else if m.wrote.Store(true); urgent || failedMarkIsRetried {
			wait = min(wait, retryInterval)
		}
	}
}

// recordShutdown follows the last write of the last replica.
func (n *Node) recordShutdown() {
	if !n.member.joined || n.Err() != nil {
		return
	}
	ctx, cancel := n.system.Env.WithTimeout(context.Background(), requestTimeout)
	defer cancel()
	if _, err := n.saveMark(ctx, true); err != nil {
		n.system.Logger.Warn("cannot record the clean shutdown; the next start will count as one after a crash", "err", err)
	}
}
