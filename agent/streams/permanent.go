package streams

// Durable streams stay off the disks of temporary nodes, which end with their machines.

import (
	"math/rand/v2"
	"slices"

	"yr/pkg/wire"
	"yr/pkg/yr"
	"yr/stream"
)

func (n *Node) setPermanent(members []yr.SlotNode) {
	n.permanent = nil
	for _, m := range members {
		if m.Tag == n.opt.Tag {
			n.temporary = m.Temporary
		}
		if m.State.AcceptsWork() && !m.Temporary {
			n.permanent = append(n.permanent, m)
		}
	}
}

// firstHome returns the record of a stream that this node opens first.
func (n *Node) firstHome(durable bool) homeRecord {
	record := n.ownRecord(durable)
	if durable && n.temporary && len(n.permanent) > 0 {
		home := n.permanent[rand.IntN(len(n.permanent))] //nolint:gosec // among equals
		record.Node, record.Tag = home.ID, home.Tag
	}
	return record
}

// mustReplicate reports whether a durable producer has to use the records instead of this node's disk. A temporary
// node is the home of a new stream if a consumer came first, and a stream cannot move away from its consumers.
func (n *Node) mustReplicate(k stream.Key, e *wire.Endpoint) bool {
	if e.Consumer || !e.Durable || e.Replicated {
		return false
	}
	return n.IsReplicated(k) || n.temporary && !n.IsConfigured(k) && n.opt.Records != nil
}

// preferPermanent narrows the targets of a durable stream's move, unless no other permanent node is ready.
func (n *Node) preferPermanent(k stream.Key, targets []Target) []Target {
	if !n.IsDurable(k) || !slices.ContainsFunc(n.permanent, func(m yr.SlotNode) bool { return m.Tag != n.opt.Tag }) {
		return targets
	}
	return slices.DeleteFunc(targets, func(t Target) bool {
		return !slices.ContainsFunc(n.permanent, func(m yr.SlotNode) bool { return m.Tag == t.Tag })
	})
}
