package table

// Joining, reporting and dying.

import (
	"slices"
	"sort"
	"time"

	"yr/master"
	"yr/pkg/skew"
	"yr/pkg/yr"
)

// Standing is what the leader thinks of a node that reports.
type Standing int

const (
	// Accepted means that it lives.
	Accepted Standing = iota
	// Dead means that it was declared dead, or was never a member. It is to register again.
	Dead
	// Dying means that it was silent for too long and that the verdict
	// is not in the registry yet. It is to ask again.
	Dying
)

// Report takes in how a node is. The table owns load from then on.
func (t *Table) Report(now time.Time, id yr.Node, incarnation uint64, load master.Load) Standing {
	n := t.nodes[id]
	switch {
	case n == nil || n.Incarnation != incarnation || !n.Life().IsMember():
		return Dead
	case !n.alive:
		return Dying
	}
	n.held = slices.DeleteFunc(n.held, func(p placement) bool {
		return now.Sub(p.at) >= HoldFor || slices.Contains(load.Taken, p.id)
	})
	load.Taken = nil
	// Before its agent is open a node has nothing to offer, and has not said what it has.
	n.spoke, n.timeouts = now, n.Timeouts.Or(t.Timeouts)
	n.heard, n.reported, n.load = now, n.reported || len(load.Available) > 0, load
	n.drain.empty = n.drain.told && load.Empty
	t.refresh(n)
	return Accepted
}

// Forgettable are the nodes that died or left so long ago that nobody asks. It is called regularly.
func (t *Table) Forgettable(clusterTime time.Time) []Overdue {
	var old []Overdue
	for _, n := range t.nodes {
		switch {
		case n.Life().IsMember():
		case n.ended.IsZero():
			n.ended = clusterTime
		case clusterTime.Sub(n.ended) >= ForgetAfter:
			old = append(old, Overdue{ID: n.ID, Incarnation: n.Incarnation, Silent: clusterTime.Sub(n.ended)})
		}
	}
	return old
}

// Heard reports whether a node has said what it offers, as it does once it takes
// clients.
func (t *Table) Heard(id yr.Node) bool {
	n := t.nodes[id]
	return n != nil && n.reported
}

// Followed reports whether every member has reported since, apart from those that were declared unreachable.
func (t *Table) Followed(since time.Time) bool {
	for _, n := range t.nodes {
		if n.Life().IsReachable() && (!n.alive || n.spoke.Before(since)) {
			return false
		}
	}
	return true
}

// Alive reports whether this incarnation lives, as far as the leader knows.
func (t *Table) Alive(id yr.Node, incarnation uint64) bool {
	n := t.nodes[id]
	return n != nil && n.Incarnation == incarnation && n.alive
}

// Answer is what a node is told after its report.
type Answer struct {
	Deaths int64 // revision that Dead or Live goes up to
	Dead   []Incarnation
	All    bool // Live is everyone; who is not in it is dead
	Live   []Incarnation

	Sampled bool
	Sample  [][]byte // encoded neighbours

	Drain  master.Drain
	Nodes  int // how many live
	Oldest skew.Member

	Unreachable string // why the leader cannot connect to the node; empty if it can
	Outages     uint64 // how often it was declared unreachable for its silence
}

// Incarnation is one life of a node.
type Incarnation struct {
	Node        yr.Node
	Incarnation uint64
}

// Answer makes the answer to a report that was Accepted. since is Answer.Deaths of
// the last one that the node got, 0 for a node that knows nothing.
func (t *Table) Answer(now time.Time, id yr.Node, since int64) Answer {
	a := Answer{Deaths: t.revision, Nodes: len(t.live), Oldest: t.Oldest()}
	if since == 0 || since < t.forgotten || since > t.revision { // the last: the registry was restored
		a.All, a.Live = true, t.living()
	} else {
		first := sort.Search(len(t.deaths), func(i int) bool { return t.deaths[i].revision > since })
		for _, d := range t.deaths[first:] {
			a.Dead = append(a.Dead, d.Incarnation)
		}
	}
	n := t.nodes[id]
	if n == nil {
		return a
	}
	if now.Sub(n.sampled) >= SampleEvery {
		n.sampled = now
		a.Sampled, a.Sample = true, t.sample(n, master.MaxSample)
	}
	a.Unreachable, a.Outages = n.reach.reason, n.Outages
	a.Drain.Cordoned = n.Restraint.Cordoned
	if n.Restraint.Drain > 0 {
		n.drain.told = true
		a.Drain = master.Drain{Cordoned: true, Draining: true, Until: n.drain.until, End: n.Restraint.Evicted}
	}
	return a
}

func (t *Table) living() []Incarnation {
	all := make([]Incarnation, 0, len(t.live))
	for _, n := range slices.Concat(t.live, t.silentNodes()) {
		all = append(all, Incarnation{n.ID, n.Incarnation})
	}
	return all
}
