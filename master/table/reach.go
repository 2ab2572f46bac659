package table

// Which nodes the leader can connect to. A heartbeat shows only that a node can connect to the leader.

import (
	"slices"
	"time"

	"yr/pkg/yr"
)

const (
	// ProbeEvery is the pause after a probe that succeeded.
	ProbeEvery = 10 * time.Second
	// probeRetry is the pause after a probe that failed.
	probeRetry = time.Second
	// MaxProbeFailures in a row make a node unreachable.
	MaxProbeFailures = 3
)

// reach holds the results of the probes of one incarnation.
type reach struct {
	due      time.Time // of the next probe
	probing  bool      // a probe has not ended yet
	failures int       // since the last success
	reason   string    // why the node is unreachable; empty if it is not
}

// Probe is one attempt to connect to a node.
type Probe struct {
	Node        yr.Node
	Incarnation uint64
	Address     string
}

// BeginProbes returns up to limit probes that are due, the most overdue first. Each needs a call of EndProbe.
func (t *Table) BeginProbes(now time.Time, limit int) (probes []Probe) {
	var due []*node
	for _, n := range t.live {
		if !n.reach.probing && !n.reach.due.After(now) {
			due = append(due, n)
		}
	}
	slices.SortFunc(due, func(a, b *node) int { return a.reach.due.Compare(b.reach.due) })
	for _, n := range due[:min(limit, len(due))] {
		n.reach.probing = true
		probes = append(probes, Probe{n.ID, n.Incarnation, n.Address})
	}
	return probes
}

// EndProbe records the result of a probe, and reports whether the node has become reachable or unreachable.
func (t *Table) EndProbe(now time.Time, p Probe, failure error) (changed bool) {
	if !t.Alive(p.Node, p.Incarnation) {
		return false
	}
	n := t.nodes[p.Node]
	was := n.unreachable()
	if failure == nil {
		n.reach = reach{due: now.Add(ProbeEvery)}
	} else {
		n.reach = reach{due: now.Add(probeRetry), failures: n.reach.failures + 1}
		if n.reach.failures >= MaxProbeFailures {
			n.reach.reason = failure.Error()
		}
	}
	t.refresh(n)
	return was != n.unreachable()
}

func (n *node) unreachable() bool { return n.reach.reason != "" }

// unschedulable reports whether other nodes must not send new work to the node.
func (n *node) unschedulable() bool {
	return n.Restraint.Cordoned || n.unreachable() || n.load.DiskStalled
}
