package scheduler

// Several workers or bundles at once: all of them find room, or none takes any.

import (
	"cmp"
	"fmt"
	"slices"
	"sort"

	"yr/pkg/yr"
)

// Strategy says how the members of a group lie to each other.
type Strategy string

// The strategies. Pack uses few nodes and Spread many, as far as there is room;
// the strict ones would rather fail.
const (
	Anyhow       Strategy = ""
	Pack         Strategy = "PACK"
	Spread       Strategy = "SPREAD"
	StrictPack   Strategy = "STRICT_PACK"   // all on one node
	StrictSpread Strategy = "STRICT_SPREAD" // no two on one node
)

// Group asks for room for several requests at once: the bundles of a resource group.
type Group struct {
	Bundles  []Request
	Strategy Strategy

	// Min and Step make a range of a group whose members are alike: where not all have
	// room, Step fewer of them do, and so on down to Min. 0: all of them.
	Min, Step int
}

// GroupPlan is the answer: a plan for each bundle, or why there is none. To carry it
// out, each node takes its part with Node.Reserve.
type GroupPlan struct {
	Verdict Verdict
	Bundles []Plan // if placed, in the order of Group.Bundles; of a range the first so many
	Code    yr.Code
	Reason  string
	Growth  yr.Growth // set by the leader

	// Candidates are nodes that may hand workers over to a group that must wait.
	Candidates []yr.Node
}

// PlaceGroup decides where the bundles of a group go. The state is as before when it
// returns.
//
// STRICT_SPREAD finds a way if there is one. The others place the largest bundles
// first; where hardly anything is left, they may refuse what a cleverer order could place.
func PlaceGroup(s *State, g Group) GroupPlan {
	if err := g.check(); err != nil {
		return GroupPlan{Verdict: Never, Code: yr.ParamInvalid, Reason: message(err)}
	}
	sizes := g.sizes()
	var last *attempt
	var placed []Plan
	sort.Search(len(sizes), func(i int) bool { // the first that has room: fewer always fit where more do
		part := g
		part.Bundles = g.Bundles[:sizes[i]]
		last = newAttempt(s, part)
		fits := last.arrange()
		if last.undo(); fits {
			placed = last.plans
		}
		return fits
	})
	if placed != nil {
		return GroupPlan{Bundles: placed}
	}
	refusal := last.refuse() // the smallest: it was tried last
	if refusal.Verdict == Wait {
		refusal.Candidates = last.candidates()
	}
	return refusal
}

// spareCandidates is how many nodes are named for the largest bundle. Each other bundle adds one.
const spareCandidates = 16

// candidates returns nodes on which bundles would fit if those nodes were empty. The choice varies with the requests' IDs.
func (a *attempt) candidates() (nodes []yr.Node) {
	unnamed := slices.Clone(a.all)
	for rank, b := range a.order {
		request := &a.group.Bundles[b]
		allowed := a.s.allowed(request)
		allowed.and(unnamed)
		for i := range allowed.from(a.s.start(request.ID)) {
			if len(nodes) == spareCandidates+rank {
				break
			}
			if _, fits := holds(&a.s.Nodes[i], &a.needs[b], true); fits && !a.s.Nodes[i].Cordoned {
				unnamed.remove(i)
				nodes = append(nodes, a.s.Nodes[i].ID)
			}
		}
	}
	return nodes
}

// sizes are the numbers of members that would do, the largest first.
func (g *Group) sizes() []int {
	sizes := []int{len(g.Bundles)}
	for g.Min > 0 && sizes[len(sizes)-1] > g.Min {
		sizes = append(sizes, max(sizes[len(sizes)-1]-g.Step, g.Min))
	}
	return sizes
}

func (g *Group) check() error {
	switch g.Strategy {
	case Anyhow, Pack, Spread, StrictPack, StrictSpread:
	default:
		return invalid("strategy %q; there are PACK, SPREAD, STRICT_PACK and STRICT_SPREAD", g.Strategy)
	}
	if len(g.Bundles) == 0 {
		return invalid("a group without bundles")
	}
	if g.Min < 0 || g.Min > len(g.Bundles) || g.Min > 0 && g.Step <= 0 {
		return invalid("a range from %d to %d in steps of %d; it needs 0 < min <= max and step > 0", g.Min, len(g.Bundles), g.Step)
	}
	for i := range g.Bundles {
		if _, err := parse(&g.Bundles[i]); err != nil {
			return invalid("bundle %d: %s", i, message(err))
		}
	}
	return nil
}

// attempt is a group that is being placed: what has a node holds its room there.
type attempt struct {
	s     *State
	all   set // nodes
	group Group
	needs []need
	order []int  // of bundles, the largest first
	plans []Plan // of each bundle,
	at    []int  // and its node, -1: none yet
}

func newAttempt(s *State, g Group) *attempt {
	a := &attempt{s: s, all: newSet(len(s.Nodes)), group: g, plans: make([]Plan, len(g.Bundles)), at: make([]int, len(g.Bundles))}
	a.all.fill(len(s.Nodes))
	sizes := make([]float64, len(g.Bundles))
	largest := s.largest()
	for b := range g.Bundles {
		n, _ := parse(&g.Bundles[b]) // checked before
		a.needs, a.order, a.at[b] = append(a.needs, n), append(a.order, b), -1
		rare := 0.0 // added last, so that the order of the map has no effect
		for name, amount := range g.Bundles[b].Need {
			if most := largest[name]; most > 0 {
				sizes[b] = max(sizes[b], float64(amount)/float64(most))
			} else {
				rare++ // cards, and what is rare
			}
		}
		sizes[b] += rare
	}
	slices.SortStableFunc(a.order, func(b, c int) int { return cmp.Compare(sizes[c], sizes[b]) })
	return a
}

// largest is the most that any node has of each resource.
func (s *State) largest() yr.Resources {
	largest := make(yr.Resources)
	for i := range s.Nodes {
		for name, amount := range s.Nodes[i].Capacity {
			largest[name] = max(largest[name], amount)
		}
	}
	return largest
}

// place finds room for one bundle and takes it.
func (a *attempt) place(b int, within set) bool {
	i, p := a.s.place(&a.group.Bundles[b], &a.needs[b], within)
	if i < 0 {
		return false
	}
	a.s.take(i, p, 1)
	a.plans[b], a.at[b] = p, i
	return true
}

func (a *attempt) undo() {
	for b, i := range a.at {
		if i >= 0 {
			a.s.take(i, a.plans[b], -1)
			a.at[b] = -1
		}
	}
}

func (a *attempt) arrange() bool {
	switch a.group.Strategy {
	case StrictPack:
		return a.together()
	case StrictSpread:
		return a.apart()
	case Pack:
		if a.together() {
			return true
		}
	}
	for _, b := range a.order {
		if !a.rather(b) {
			return false
		}
	}
	return true
}

// rather places a bundle where the strategy likes it best.
func (a *attempt) rather(b int) bool {
	switch a.group.Strategy {
	case Pack:
		if used := a.used(1); used.len() > 0 && a.place(b, used) {
			return true
		}
	case Spread:
		for times := 1; times <= len(a.order); times++ {
			seldom := a.used(times)
			seldom.flip(len(a.s.Nodes))
			if a.place(b, seldom) {
				return true
			}
		}
		return false
	}
	return a.place(b, a.all)
}

// used are the nodes that have at least so many of the bundles.
func (a *attempt) used(times int) set {
	used, counts := newSet(len(a.s.Nodes)), make(map[int]int)
	for _, i := range a.at {
		if i < 0 {
			continue
		}
		if counts[i]++; counts[i] == times {
			used.add(i)
		}
	}
	return used
}

// together places all on one node: where the largest would go if that has room for
// the others too, else on any that has.
func (a *attempt) together() bool {
	within, one := slices.Clone(a.all), newSet(len(a.s.Nodes))
	for a.place(a.order[0], within) {
		i := a.at[a.order[0]]
		one.add(i)
		if !slices.ContainsFunc(a.order[1:], func(b int) bool { return !a.place(b, one) }) {
			return true
		}
		a.undo()
		one.remove(i)
		within.remove(i)
	}
	return false
}

// apart gives each bundle a node of its own. One that finds only taken nodes has the
// bundle there look for another: a matching, which is found if there is one.
func (a *attempt) apart() bool {
	fitting := make([]set, len(a.order)) // nodes, for each bundle
	for b := range fitting {
		fitting[b] = a.s.roomy(a.s.narrow(a.s.allowed(&a.group.Bundles[b]), &a.needs[b]), &a.needs[b])
	}
	free, owner := slices.Clone(a.all), make(map[int]int)
	var settle func(b int, tried set) bool
	settle = func(b int, tried set) bool {
		for i := range fitting[b].from(0) {
			if tried.has(i) {
				continue
			}
			tried.add(i)
			if other, taken := owner[i]; !taken || settle(other, tried) {
				owner[i] = b
				free.remove(i)
				return true
			}
		}
		return false
	}
	for _, b := range a.order {
		if i, _ := a.s.place(&a.group.Bundles[b], &a.needs[b], free); i >= 0 {
			owner[i] = b
			free.remove(i)
		} else if !settle(b, newSet(len(a.s.Nodes))) {
			return false
		}
	}
	for i, b := range owner {
		one := newSet(len(a.s.Nodes))
		one.add(i)
		a.place(b, one)
	}
	return true
}

// refuse explains why there is no room for all.
func (a *attempt) refuse() GroupPlan {
	a.undo()
	for b := range a.group.Bundles {
		if p := Place(a.s, a.group.Bundles[b]); p.Verdict != Placed {
			return GroupPlan{Verdict: p.Verdict, Code: p.Code, Reason: fmt.Sprintf("bundle %d: %s", b, p.Reason)}
		}
	}
	p := GroupPlan{Verdict: Wait, Code: yr.ResourceNotEnough}
	if !a.ever() {
		p.Verdict, p.Code = Never, yr.ResourceConfigError
	}
	total := make(yr.Resources)
	for b := range a.group.Bundles {
		total.Add(a.group.Bundles[b].Need)
	}
	switch many := len(a.order); {
	case a.group.Strategy == StrictPack && p.Verdict == Never:
		p.Reason = fmt.Sprintf("no node can ever hold all %d bundles together (%s)", many, total)
	case a.group.Strategy == StrictPack:
		p.Reason = fmt.Sprintf("no node has room for all %d bundles together now (%s)", many, total)
	case a.group.Strategy == StrictSpread && p.Verdict == Never:
		p.Reason = fmt.Sprintf("%d bundles on as many nodes: this cluster has not so many that can hold them", many)
	case a.group.Strategy == StrictSpread:
		p.Reason = fmt.Sprintf("%d bundles on as many nodes: not so many have room now", many)
	case p.Verdict == Never:
		p.Reason = fmt.Sprintf("%d bundles are more together (%s) than all nodes have", many, total)
	default:
		p.Reason = fmt.Sprintf("each of the %d bundles has room somewhere, but not all at once (%s)", many, total)
	}
	if p.Verdict == Never {
		p.Reason = "invalid resource parameter: " + p.Reason
	}
	return p
}

// ever reports whether the group could be placed if nothing else ran anywhere.
func (a *attempt) ever() bool {
	empty := &State{Nodes: make([]Node, len(a.s.Nodes))}
	for i := range a.s.Nodes {
		empty.Nodes[i] = a.s.Nodes[i].Empty()
		empty.Nodes[i].Available, empty.Nodes[i].Cordoned = empty.Nodes[i].Available.Clone(), false
	}
	g := Group{Strategy: a.group.Strategy, Bundles: slices.Clone(a.group.Bundles)}
	for b := range g.Bundles {
		g.Bundles[b] = g.Bundles[b].ever()
	}
	if newAttempt(empty, g).arrange() {
		return true
	}
	return (g.Strategy != StrictPack && g.Strategy != StrictSpread) && !a.exceeds(empty)
}

// exceeds reports whether the group asks for more than all nodes have together.
func (a *attempt) exceeds(empty *State) bool {
	left := make(yr.Resources)
	for i := range empty.Nodes {
		left.Add(empty.Nodes[i].Capacity)
	}
	for b := range a.needs {
		for _, amount := range a.needs[b].amounts {
			if left[amount.name] -= amount.value; left[amount.name] < 0 {
				return true
			}
		}
	}
	return false
}
