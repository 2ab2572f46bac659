package scheduler

import (
	"yr/pkg/yr"
)

// Cluster is a State for many nodes and many questions: it keeps an index of labels and
// of what is free, so that an answer does not go through all nodes. It is as pure as the
// rest, but not a snapshot: its owner brings it up to date. Not safe for concurrent use.
type Cluster struct{ state State }

// NewCluster makes an empty one.
func NewCluster() *Cluster {
	return &Cluster{State{index: &index{
		places: make(map[yr.Node]int), labels: make(postings), running: make(postings), rare: make(postings),
	}}}
}

// Len is the number of nodes. They have places from 0 to Len()-1.
func (c *Cluster) Len() int { return len(c.state.Nodes) }

// Node is the one at a place, to read. It is good until the next change.
func (c *Cluster) Node(i int) *Node { return &c.state.Nodes[i] }

// Add takes a node in, at the place Len().
func (c *Cluster) Add(n Node) {
	i, x := len(c.state.Nodes), c.state.index
	c.state.Nodes = append(c.state.Nodes, Node{ID: n.ID})
	x.cpu.resize(i + 1)
	x.memory.resize(i + 1)
	if i&63 == 0 {
		x.open, x.carded = append(x.open, 0), append(x.carded, 0)
	}
	x.places[n.ID] = i
	c.Set(i, n)
}

// Set replaces what is known of the node at a place. The Cluster owns n from then on.
func (c *Cluster) Set(i int, n Node) {
	c.state.index.set(i, &c.state.Nodes[i], &n)
	c.state.Nodes[i] = n
}

// Remove lets a node go; the last one takes its place.
func (c *Cluster) Remove(i int) {
	x, last := c.state.index, len(c.state.Nodes)-1
	gone, moved := c.state.Nodes[i].ID, c.state.Nodes[last]
	c.Set(last, Node{Cordoned: true})
	if i != last {
		c.Set(i, moved)
		x.places[moved.ID] = i
	}
	delete(x.places, gone)
	c.state.Nodes = c.state.Nodes[:last]
	x.cpu.resize(last)
	x.memory.resize(last)
	if last&63 == 0 {
		x.open, x.carded = x.open[:last>>6], x.carded[:last>>6]
	}
}

// Take applies a plan to its node; Give undoes it.
func (c *Cluster) Take(p Plan) { c.state.take(c.state.index.places[p.Node], p, 1) }

// Give is documented at Take.
func (c *Cluster) Give(p Plan) { c.state.take(c.state.index.places[p.Node], p, -1) }

// Place is Place with the node local tried first. Where many nodes have room, it is
// the best of some of them, which are others for each Request.ID.
func (c *Cluster) Place(local yr.Node, r Request) Plan {
	c.begin(local)
	return Place(&c.state, r)
}

// Contend returns another node than local on which a request would fit if that node were empty, or "".
// The choice varies with the request's ID.
func (c *Cluster) Contend(local yr.Node, r Request) yr.Node {
	c.begin(local)
	return Contend(&c.state, r)
}

// PlaceGroup is PlaceGroup with the node local tried first.
func (c *Cluster) PlaceGroup(local yr.Node, g Group) GroupPlan {
	c.begin(local)
	return PlaceGroup(&c.state, g)
}

func (c *Cluster) begin(local yr.Node) { c.state.Local, c.state.index.scratch.used = local, 0 }

func (s *State) take(i int, p Plan, sign int) {
	s.Nodes[i].apply(p, sign)
	if s.index != nil {
		s.index.take(i, &s.Nodes[i], p, sign)
	}
}

// few is how many nodes with room are looked at in a Cluster: the best of 64 is as
// good as the best of 10 000, and found a hundred times as fast.
const few = 64

// start is where the search begins, another place for each request.
func (s *State) start(id yr.ID) int {
	if s.index == nil || len(s.Nodes) == 0 {
		return 0
	}
	var h uint64
	for _, b := range id { // the IDs of workers differ in their prefix, and those of calls at their end
		h = (h ^ uint64(b)) * 0x9E3779B97F4A7C15
	}
	return int(h>>33) % len(s.Nodes)
}
