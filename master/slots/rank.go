package slots

import (
	"hash/fnv"
	"slices"

	"yr/pkg/yr"
)

// contender is a node that slots may go to.
type contender struct {
	index     uint16 // in the map's Nodes
	seed      uint64 // of its id
	temporary bool
}

// score is the node's draw for a slot. Every permanent node beats every temporary one, so a temporary node is a
// replica only beside a single permanent node, and a home only if there is none.
func (c contender) score(slot int) uint64 {
	if c.temporary {
		return draw(c.seed, slot) >> 1
	}
	return draw(c.seed, slot)>>1 | 1<<63
}

// rank finds who should be home and replica of each slot: the two with the highest
// draw among the nodes that may have slots. A draw depends on nothing but slot and
// node, so a node that comes or goes moves only what it wins or had.
func (p *Planner) rank(nodes []yr.SlotNode) {
	field := contenders(nodes, false)
	if len(field) == 0 {
		field = contenders(nodes, true) // better a node that is being emptied than none
	}
	if p.ranked != nil && slices.Equal(field, p.ranked) {
		return
	}
	p.ranked = field
	for slot := range p.home {
		var first, next uint64
		home, replica := uint16(yr.NoNode), uint16(yr.NoNode)
		for _, c := range field {
			switch d := c.score(slot); {
			case home == yr.NoNode || d > first:
				replica, next = home, first
				home, first = c.index, d
			case replica == yr.NoNode || d > next:
				replica, next = c.index, d
			}
		}
		p.home[slot], p.replica[slot] = home, replica
	}
}

// substitute returns the node with the highest draw apart from a slot's home and replica, or yr.NoNode.
func (p *Planner) substitute(slot int, home, replica uint16) uint16 {
	best, highest := uint16(yr.NoNode), uint64(0)
	for _, c := range p.ranked {
		if d := c.score(slot); c.index != home && c.index != replica && d >= highest {
			best, highest = c.index, d
		}
	}
	return best
}

func contenders(nodes []yr.SlotNode, yielding bool) []contender {
	field := make([]contender, 0, len(nodes))
	for i, n := range nodes {
		if n.ID == "" || n.Unreachable() || n.State.YieldsKeys() && !yielding {
			continue
		}
		h := fnv.New64a()
		_, _ = h.Write([]byte(n.ID)) // never fails
		field = append(field, contender{uint16(i), h.Sum64(), n.Temporary})
	}
	return field
}

// draw mixes a node and a slot (the finalizer of SplitMix64).
//
// hot: once for each slot and node when the nodes change.
func draw(seed uint64, slot int) uint64 {
	x := seed + uint64(slot+1)*0x9e3779b97f4a7c15 //nolint:gosec // a slot
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}
