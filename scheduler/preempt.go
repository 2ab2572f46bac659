package scheduler

import (
	"cmp"
	"slices"

	"yr/pkg/yr"
)

// Running is work that may be ended to make room.
type Running struct {
	ID       yr.ID
	Node     yr.Node
	Tenant   yr.Tenant
	Priority int
	Plan     Plan // that it was placed by
}

// Preempt names the work that has to end so that a request fits which does not now: of
// the same tenant, of lower priority, all on one node, and none in vain. Nil: that
// would not help. running is only what allows it; the state is as before when Preempt returns.
//
// The node is the one where the least important work ends, and then where least of it does.
func Preempt(s *State, r Request, running []Running) []Running {
	n, err := parse(&r)
	if err != nil {
		return nil
	}
	possible, ends := newSet(len(s.Nodes)), make(map[int][]Running)
	for i := range s.Nodes {
		node := &s.Nodes[i]
		var victims []Running
		for _, w := range running {
			if w.Node == node.ID && w.Tenant == r.Tenant && w.Priority < r.Priority {
				victims = append(victims, w)
			}
		}
		if victims = s.evict(i, &r, &n, victims); len(victims) > 0 {
			possible.add(i)
			ends[i] = victims
		}
	}
	var best []Running
	for i := range s.prefer(possible, &r).from(0) {
		if best == nil || compareVictims(ends[i], best) < 0 {
			best = ends[i]
		}
	}
	return best
}

// compareVictims compares by the highest priority that ends, and then by number.
// Victims are in order of priority.
func compareVictims(a, b []Running) int {
	return cmp.Or(cmp.Compare(a[len(a)-1].Priority, b[len(b)-1].Priority), cmp.Compare(len(a), len(b)))
}

// evict says which of the victims have to end on a node.
func (s *State) evict(i int, r *Request, n *need, victims []Running) []Running {
	one := newSet(len(s.Nodes))
	one.add(i)
	fits := func() bool {
		at, _ := s.place(r, n, one)
		return at >= 0
	}
	slices.SortStableFunc(victims, func(a, b Running) int {
		return cmp.Or(cmp.Compare(a.Priority, b.Priority), cmp.Compare(b.Plan.Take[yr.CPU], a.Plan.Take[yr.CPU]))
	})
	ended := 0
	for !fits() && ended < len(victims) {
		s.take(i, victims[ended].Plan, -1)
		ended++
	}
	enough := fits()
	var needed []Running
	for k := ended - 1; k >= 0; k-- { // the most important first: it may stay if the others do
		s.take(i, victims[k].Plan, 1)
		if enough && !fits() {
			s.take(i, victims[k].Plan, -1)
			needed = append(needed, victims[k])
		}
	}
	for _, w := range needed {
		s.take(i, w.Plan, 1)
	}
	slices.Reverse(needed)
	return needed
}

// Contend is documented at Cluster.Contend.
func Contend(s *State, r Request) yr.Node {
	n, err := parse(&r)
	if err != nil || r.Group != "" {
		return ""
	}
	for i := range s.allowed(&r).from(s.start(r.ID)) {
		node := &s.Nodes[i]
		if _, fits := holds(node, &n, true); fits && !node.Cordoned && node.ID != s.Local {
			return node.ID
		}
	}
	return ""
}
