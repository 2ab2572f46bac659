package peers

// Peers that are unreachable. They keep their link and all shared state, and get the queued frames when they return.

import (
	"context"
	"time"

	"yr/pkg/wire"
	"yr/pkg/yr"
)

// Reachability tells what CheckReachability has found.
type Reachability struct {
	Declared bool // the leader has declared some node unreachable
	Worse    bool // a peer is unreachable that was not at the last check
}

// Declared reports whether the leader has declared the peer unreachable. This node may still reach it.
func (p *Peer) Declared() bool { return p != nil && p.table.declared[p.Node] }

// Unreachable reports whether neither the leader nor this node reaches the peer. p may be nil.
func (p *Peer) Unreachable() bool { return p != nil && p.reachable.Err() != nil }

// WhileReachable returns a context that ends when the peer is unreachable.
func (p *Peer) WhileReachable() context.Context { return p.reachable }

// ErrUnreachable is the error for a request that the peer cannot answer now.
func (p *Peer) ErrUnreachable() error {
	return yr.E("node "+string(p.Node), yr.Unavailable, "node %s is unreachable; try again, or %s", p.Node, yr.GiveUpAdvice(p.Node))
}

func (p *Peer) markReachable() {
	p.reachable, p.markUnreachable = context.WithCancel(context.Background())
}

// SetMembers records the leader's slot map, which lists the nodes and their states.
func (t *Table) SetMembers(m *yr.SlotMap) {
	before := t.declared
	t.slots, t.declared = m, make(map[yr.Node]bool)
	for i := range m.Nodes {
		if node := &m.Nodes[i]; node.Unreachable() && node.ID != t.loop.Node {
			t.declared[node.ID] = true
			if p := t.byNode[node.ID]; p != nil && !before[node.ID] {
				p.SendEmpty(wire.Ping, 0) // an idle link has no connection, and would not notice the silence
			}
		}
	}
	for node := range before {
		if p := t.byNode[node]; p.Unreachable() && !p.Declared() {
			p.markReachable()
		}
	}
}

// CheckReachability updates Unreachable, and fails the open requests to unreachable peers.
func (t *Table) CheckReachability() Reachability {
	found := Reachability{Declared: len(t.declared) > 0}
	for node := range t.declared {
		switch p := t.byNode[node]; {
		case p == nil:
		case min(p.SilentFor(), t.loop.Since(p.created)) > maxSilence:
			found.Worse = found.Worse || !p.Unreachable()
			p.markUnreachable()
			p.abandonRequests()
		case p.Unreachable():
			p.markReachable()
		}
	}
	return found
}

// abandonRequests fails the open requests. The peer still carries them out if it returns, and its responses are dropped.
func (p *Peer) abandonRequests() {
	if len(p.requests) > 0 {
		p.abandoned = p.corr
		p.failRequests(p.ErrUnreachable())
	}
}

// SetAway records that the leader may have declared this node unreachable until now.
func (t *Table) SetAway() { t.awayAt = t.loop.Now() }

// AwayWithin reports whether other nodes may have counted this node as unreachable within the last d.
func (t *Table) AwayWithin(d time.Duration) bool { return t.isolated || t.loop.Since(t.awayAt) < d }
