package scheduler

import (
	"yr/pkg/yr"
)

// Place decides where a request goes: the local node if it fits there, however
// busy that is; else the node with room that scores best, the first of equals.
// What the request's rules prefer comes before both.
//
// hot: once for every worker that is started.
func Place(s *State, r Request) Plan {
	n, err := parse(&r)
	if err != nil {
		return Plan{Verdict: Never, Code: yr.ParamInvalid, Reason: message(err)}
	}
	within := s.every
	if s.index != nil {
		within = s.index.candidates
	}
	if i, p := s.place(&r, &n, within()); i >= 0 {
		return p
	}
	return refuse(s, &n, &r)
}

// place finds the node for a request, -1 if there is none within the given ones.
func (s *State) place(r *Request, n *need, within set) (int, Plan) {
	if s.index != nil {
		defer func(mark int) { s.index.scratch.used = mark }(s.index.scratch.used)
	}
	if len(r.Affinities) > 0 || s.index != nil && !n.common() {
		allowed := s.allowed(r)
		allowed.and(within)
		within = s.narrow(allowed, n)
	}
	if r.prefers() {
		within = s.prefer(s.roomy(within, n), r)
	}
	if i := s.local(); i >= 0 && within.has(i) {
		if room, ok := fits(&s.Nodes[i], n); ok {
			return i, plan(&s.Nodes[i], room, r)
		}
	}
	if i, room := s.best(within, n, r); i >= 0 {
		if s.Nodes[i].InPool() && len(s.Nodes) > 1 {
			i, room = s.pack(within, n)
		}
		return i, plan(&s.Nodes[i], room, r)
	}
	return -1, Plan{}
}

// local is the place of the node that is tried first, -1 if there is none.
func (s *State) local() int {
	if s.index != nil {
		if i, ok := s.index.places[s.Local]; ok {
			return i
		}
		return -1
	}
	for i := range s.Nodes {
		if s.Nodes[i].ID == s.Local {
			return i
		}
	}
	return -1
}

// narrow leaves the nodes that may have room, as far as that is known without asking them.
func (s *State) narrow(choice set, n *need) set {
	if s.index != nil {
		s.index.narrow(choice, n)
	}
	return choice
}

// roomy leaves the nodes that have room now, of a choice that was narrowed.
func (s *State) roomy(choice set, n *need) set {
	if s.index != nil && n.common() {
		return choice
	}
	for i := range choice.from(0) {
		if _, ok := fits(&s.Nodes[i], n); !ok {
			choice.remove(i)
		}
	}
	return choice
}

func (s *State) best(choice set, n *need, r *Request) (node int, its room) {
	top, found, enough := 0.0, 0, r.Relaxed
	if s.index != nil && enough == 0 {
		enough = few
	}
	node = -1
	if s.index != nil && n.common() {
		if node = s.index.best(choice, n, s.start(r.ID), enough); node >= 0 {
			its.need = n
		}
		return node, its
	}
	for i := range choice.from(s.start(r.ID)) {
		room, ok := fits(&s.Nodes[i], n)
		if !ok {
			continue
		}
		if v := score(&s.Nodes[i], room); node < 0 || v > top {
			node, its, top = i, room, v
		}
		if found++; found == enough {
			break
		}
	}
	return node, its
}

// room is what a node would give.
type room struct {
	need  *need // under the names that it has there
	cards []card
}

// card is a share of the node's Devices[index].
type card struct {
	index int
	share yr.Milli
}

// fits reports whether a node has room now, and what it would give.
func fits(node *Node, n *need) (room, bool) {
	if node.Cordoned {
		return room{}, false
	}
	if n.group == "" {
		cards, ok := holds(node, n, false)
		return room{n, cards}, ok
	}
	for _, index := range node.bundles(n.group) {
		if n.bundle != AnyBundle && n.bundle != index {
			continue
		}
		m := n.in(index)
		if cards, ok := holds(node, m, false); ok {
			return room{m, cards}, true
		}
	}
	return room{}, false
}

// holds is fits as far as amounts go; empty asks it of the node as it would be if
// nothing ran there.
func holds(node *Node, n *need, empty bool) (cards []card, ok bool) {
	available := node.Available
	if empty {
		available = node.Capacity
	}
	for _, a := range n.amounts {
		if available[a.name] < a.value {
			return nil, false
		}
	}
	for i := range n.devices {
		got := n.devices[i].pick(node.Devices, cards, empty)
		if got == nil {
			return nil, false
		}
		cards = append(cards, got...)
	}
	return cards, true
}

// score is what would be left of each requested resource, in percent and on
// average, plus the same for cards: the emptiest node wins.
func score(node *Node, r room) float64 {
	sum := 0.0
	for _, a := range r.need.amounts {
		sum += 1 - float64(a.value)/float64(node.Available[a.name])
	}
	if len(r.need.amounts) > 0 {
		sum /= float64(len(r.need.amounts))
	}
	if len(r.cards) > 0 {
		var taken, free yr.Milli
		for _, c := range r.cards {
			taken += c.share
		}
		for i := range node.Devices {
			free += node.Devices[i].Free
		}
		sum += 1 - float64(taken)/float64(free)
	}
	return sum * 100
}

func plan(node *Node, its room, r *Request) Plan {
	p := Plan{Node: node.ID, Take: make(yr.Resources, len(its.need.amounts)+len(its.need.devices)), Labels: r.Labels}
	if r.Group != "" {
		p.Bundle = its.need.bundle
	}
	for _, a := range its.need.amounts {
		p.Take[a.name] = a.value
	}
	for _, c := range its.cards {
		if p.Devices == nil {
			p.Devices = make(map[string][]int)
		}
		d := node.Devices[c.index]
		d.Free = c.share
		p.cards = append(p.cards, d)
		p.Take[resourceName(d)] += c.share
		d.Bundle = ""
		p.Devices[resourceName(d)] = append(p.Devices[resourceName(d)], d.ID)
	}
	return p
}
