package table

// The verdicts about silent nodes: first unreachable, and much later dead.

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"yr/pkg/cluster"
	"yr/pkg/yr"
)

// Overdue is an incarnation that was silent for too long.
type Overdue struct {
	ID          yr.Node
	Incarnation uint64
	Silent      time.Duration
	Dead        bool  // otherwise it is unreachable
	Revision    int64 // of its record; the verdict is void if the node has returned since
}

// InheritTimeouts takes the timeouts of the previous leader's slot map, which may be nil. A node relies on them until
// it reports to this leader.
func (t *Table) InheritTimeouts(m *yr.SlotMap) {
	if m == nil {
		return
	}
	for _, member := range m.Nodes {
		if n := t.nodes[member.ID]; n != nil {
			n.timeouts.Unreachable = max(n.timeouts.Unreachable, member.Timeouts.Unreachable)
			n.timeouts.Dead = max(n.timeouts.Dead, member.Timeouts.Dead)
		}
	}
}

// TimeoutsOf returns the timeouts that are in effect for a node.
func (t *Table) TimeoutsOf(id yr.Node) (timeouts yr.NodeTimeouts) {
	if n := t.nodes[id]; n != nil {
		timeouts = n.timeouts
	}
	return timeouts
}

// Expire takes the silent nodes from among the living, and returns the verdicts that the registry does not have yet,
// also those of earlier calls. It must be called a few times a second. If it was not, the leader itself was paused,
// and every node gets the full time again.
func (t *Table) Expire(now time.Time) (overdue []Overdue) {
	if now.Sub(t.ticked) > maxPause {
		t.suspectedAt = now
		for _, n := range t.live {
			n.heard = now
		}
	}
	t.ticked = now
	for i := len(t.live) - 1; i >= 0; i-- { // retire moves the last here, which was looked at
		if n := t.live[i]; now.Sub(n.heard) >= n.timeouts.Unreachable {
			t.retire(n)
		}
	}
	silent := t.silentNodes()
	if t.suspectsItself = len(silent) > max(len(t.live), 1); t.suspectsItself {
		t.suspectedAt = now
	}
	for _, n := range silent {
		timedOut := !now.Before(t.deadAt(n))
		dead := timedOut || t.isIncompatible(n) || t.isReplaced(n)
		if dead || !n.Unreachable {
			overdue = append(overdue, Overdue{n.ID, n.Incarnation, now.Sub(n.heard), dead, n.Revision})
		}
	}
	return overdue
}

// silent reports whether a node is a member that is unreachable, or is about to be declared so.
func (n *node) silent() bool { return n.Life().IsMember() && !n.alive }

func (t *Table) silentNodes() (silent []*node) {
	for _, n := range t.nodes {
		if n.silent() {
			silent = append(silent, n)
		}
	}
	slices.SortFunc(silent, func(a, b *node) int { return strings.Compare(string(a.ID), string(b.ID)) })
	return silent
}

// Silent returns the records of the members that send no heartbeats, in the order of their IDs.
func (t *Table) Silent() (records []cluster.NodeRecord) {
	for _, n := range t.silentNodes() {
		records = append(records, n.NodeRecord)
	}
	return records
}

// isReplaced reports whether a live node has the address or the data directory of a silent one, which has therefore ended.
func (t *Table) isReplaced(silent *node) bool {
	return slices.ContainsFunc(t.live, func(n *node) bool {
		return !n.spoke.IsZero() && (n.Address == silent.Address || n.Identity == silent.Identity)
	})
}

// deadAt returns when a silent node is declared dead. The time in which the fault may have been the leader's does not count.
func (t *Table) deadAt(n *node) time.Time {
	if t.suspectedAt.After(n.heard) {
		return t.suspectedAt.Add(n.timeouts.Dead)
	}
	return n.heard.Add(n.timeouts.Dead)
}

// describeSilence says how long a node has been silent, and when it will be given up.
func (t *Table) describeSilence(now time.Time, n *node) string {
	outlook := fmt.Sprintf("it is given up in %s", max(t.deadAt(n).Sub(now), 0).Round(time.Second))
	if t.suspectsItself {
		outlook = "most nodes are silent, so the leader may be cut off and gives none up"
	}
	return fmt.Sprintf("no heartbeat for %s; %s", max(now.Sub(n.heard), 0).Round(time.Second), outlook)
}
