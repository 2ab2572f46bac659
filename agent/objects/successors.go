package objects

// Forgets the successors of drained nodes when they have none of those nodes' objects left.

import (
	"slices"

	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

// Withdrawal is the corr of a HEIRS frame that takes its pairs back. A node of version 0.4 keeps them.
const Withdrawal = 1

// TrimSuccessors forgets the successors that have ended, and the pairs for which this node has no object.
func (t *Table) TrimSuccessors(ended map[yr.Tag]bool) {
	t.references.RemoveSuccessors(func(_, successor yr.Tag) bool { return ended[successor] })
	if len(t.successors) == 0 {
		return
	}
	var kept, withdrawn []string
	homes := t.references.Homes()
	for _, pair := range t.successors {
		home, successor := yr.Tag([]byte(pair[:yr.TagLen])), yr.Tag([]byte(pair[yr.TagLen:]))
		if homes[home] && !ended[successor] {
			kept = append(kept, pair)
		} else if successor == t.loop.Tag {
			withdrawn = append(withdrawn, pair)
		}
	}
	t.successors = kept
	for p := range t.peers.All() {
		if p.Greeted() && len(withdrawn) > 0 {
			p.Send(wire.Heirs, Withdrawal, &wirepb.Heirs{Heirs: withdrawn})
		}
	}
}

// HandleWithdrawal forgets the pairs that their successor has taken back.
func (t *Table) HandleWithdrawal(pairs []string) {
	t.references.RemoveSuccessors(func(home, successor yr.Tag) bool {
		return slices.Contains(pairs, home.String()+successor.String())
	})
}
