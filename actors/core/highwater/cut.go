package highwater

import "lockstep/actors/core"

// CutLedger says that a failback truncated this replica's log. Offsets from To on will hold other records, so the
// high watermark that the ledger remembers must not commit them after a restart.
type CutLedger struct{ To core.Offset }

func (CutLedger) isCommand() {}

func (d *decision) cutLedger(c CutLedger) {
	if c.To < d.s.hard.To {
		d.emit(LedgerCut{From: d.s.hard.To, To: c.To, WallMs: d.now.Wall})
	}
}
