package table

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"yr/master"
	"yr/master/slots"
	"yr/pkg/cluster"
	"yr/pkg/yr"
)

// HostID is the label that names a node's machine to clients of the data system.
const HostID = "HOST_ID"

// MaxPage is the most nodes that one List returns.
const MaxPage = 500

// Entry shows a node to people.
type Entry struct {
	cluster.NodeRecord
	Load   master.Load
	Status yr.NodeState
	Reason string // of a status other than "ready"
	Silent bool   // see yr.NodeView
}

// List shows up to limit nodes in the order of their ids, after the given one.
// Who has left is not shown.
func (t *Table) List(now time.Time, m *yr.SlotMap, after yr.Node, limit int) (page []Entry, more bool) {
	ids := make([]yr.Node, 0, len(t.nodes))
	for id, n := range t.nodes {
		if id > after && n.Life() != yr.NodeLeft {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	if limit <= 0 || limit > MaxPage {
		limit = MaxPage
	}
	if more = len(ids) > limit; more {
		ids = ids[:limit]
	}
	for _, id := range ids {
		page = append(page, t.entry(now, m, t.nodes[id]))
	}
	return page, more
}

func (t *Table) entry(now time.Time, m *yr.SlotMap, n *node) Entry {
	e := Entry{NodeRecord: n.NodeRecord, Load: n.load}
	switch left := n.drain.until.Sub(now).Round(time.Second); {
	case n.silent():
		e.Load, e.Silent = master.Load{}, true
		e.Status, e.Reason = yr.NodeUnreachable, t.describeSilence(now, n)
	case !n.alive:
		e.Load = master.Load{}
		e.Status, e.Reason = yr.NodeLost, n.fate()
	case t.Drained(n.ID, m):
		e.Status, e.Reason = yr.NodeDrained, "nothing runs here; uncordon it, or take it away"
	case n.drain.empty:
		e.Status, e.Reason = yr.NodeDraining, "its key slots are moving to other nodes"
	case n.Restraint.Evicted:
		e.Status, e.Reason = yr.NodeDraining, "what still runs here is being ended"
	case n.Restraint.Drain > 0 && left > 0:
		e.Status, e.Reason = yr.NodeDraining, fmt.Sprintf("what runs here has %s to end", left)
	case n.Restraint.Drain > 0:
		e.Status, e.Reason = yr.NodeDraining, "it gets no new work and becomes empty"
	case n.unreachable():
		e.Status, e.Reason = yr.NodeUnreachable, n.reach.reason
	case n.load.DiskStalled:
		e.Status, e.Reason = yr.NodeStalled, "its disk does not respond; it gets no new work until the disk does"
	case n.Restraint.Cordoned:
		e.Status, e.Reason = yr.NodeCordoned, "it gets no new work until it is uncordoned"
	case !n.reported:
		e.Status, e.Reason = yr.NodeReady, "it has not reported to this leader yet"
	default:
		e.Status = yr.NodeReady
	}
	return e
}

// Members are the nodes that slots may belong to: who belongs to the cluster, in the
// order of ids. One that is overdue is among them as before until the verdict is in the registry.
func (t *Table) Members() []yr.SlotNode {
	members := make([]yr.SlotNode, 0, len(t.live))
	for _, n := range t.nodes {
		if !n.Life().IsMember() {
			continue
		}
		m := yr.SlotNode{ID: n.ID, Tag: yr.Tag(n.Tag), Address: n.Address, Incarnation: n.Incarnation, State: yr.NodeReady}
		m.Temporary = yr.IsTemporary(n.Labels)
		if ids := n.Labels[HostID]; len(ids) > 0 {
			m.HostID = ids[0]
		}
		m.Outages, m.Timeouts = n.Outages, n.timeouts
		switch {
		case n.Unreachable:
			m.State = yr.NodeUnreachable
		case len(n.Labels[master.LabelNoKeys]) > 0:
			m.State = yr.NodeKeyless
		case n.Restraint.Drain > 0:
			m.State = yr.NodeDraining
		case n.unreachable(): // unlike in a drain, no node tries to fetch its large values
			m.State = yr.NodeKeyless
		case !n.reported:
			m.State = yr.NodeStarting
		}
		members = append(members, m)
	}
	slices.SortFunc(members, func(a, b yr.SlotNode) int { return strings.Compare(string(a.ID), string(b.ID)) })
	return members
}

// Addresses are where up to limit living nodes are reached, others each time.
func (t *Table) Addresses(limit int) []string {
	some := make([]string, 0, limit+1)
	for range min(limit, len(t.live)) {
		some = append(some, t.live[(t.named+len(some))%len(t.live)].Address)
	}
	t.named++
	return some
}

// Member is the record of a node that belongs to the cluster now.
func (t *Table) Member(id yr.Node) (cluster.NodeRecord, error) {
	n := t.nodes[id]
	if n == nil || !n.Life().IsMember() {
		return cluster.NodeRecord{}, yr.E("node", yr.ParamInvalid, "there is no node %q in this cluster; `yr status` lists them", id)
	}
	return n.NodeRecord, nil
}

// Record is what the registry has of a node, of whatever state.
func (t *Table) Record(id yr.Node) (cluster.NodeRecord, bool) {
	n := t.nodes[id]
	if n == nil {
		return cluster.NodeRecord{}, false
	}
	return n.NodeRecord, true
}

// Drained reports whether a node is dead, or has reported since its drain began that it has no drain blockers.
// It checks the key slots again, because a node's map may be stale.
func (t *Table) Drained(id yr.Node, m *yr.SlotMap) bool {
	n := t.nodes[id]
	return (n == nil || !n.Life().IsMember() || n.drain.empty) && slots.Released(m, id)
}

// SetDrainDeadline records until when a caller waits for the drain of a node.
func (t *Table) SetDrainDeadline(id yr.Node, until time.Time) {
	if n := t.nodes[id]; n != nil {
		n.drain.until = until
	}
}

// WithIdentity returns the living nodes whose data directory has that identity.
func (t *Table) WithIdentity(identity string) (records []cluster.NodeRecord) {
	for _, n := range t.nodes {
		if n.Identity == identity && n.Life().IsMember() {
			records = append(records, n.NodeRecord)
		}
	}
	return records
}
