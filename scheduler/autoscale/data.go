package autoscale

// A node is removed only if the nodes that stay have room for its data.

import (
	"slices"

	"yr/pkg/yr"
	"yr/scheduler"
)

// negligibleBytes of data never keep a machine.
const negligibleBytes = 1 << 20

// storage is the room for data during one decision.
type storage struct {
	room     map[yr.Node]uint64 // of the nodes that stay, without the objects that they will get
	total    uint64             // their sum
	homeless uint64             // values on the nodes that leave
	moving   bool               // see Input.DataMoving
}

func newStorage(in Input) *storage {
	s := &storage{room: map[yr.Node]uint64{}, moving: in.DataMoving}
	for i := range in.Nodes {
		if n := &in.Nodes[i]; n.State == Ready {
			s.room[n.ID], s.total = n.Room, s.total+n.Room
		}
	}
	for i := range in.Nodes {
		if n := &in.Nodes[i]; n.State == Draining || n.State == Leaving {
			s.remove(n.ID, &n.Occupancy)
		}
	}
	return s
}

// allows reports whether all data still has room if a node leaves too.
func (s *storage) allows(b *bin) bool {
	if b.held.Bytes()+s.homeless <= negligibleBytes {
		return true
	}
	for to, size := range b.held.Objects {
		if room, stays := s.room[to]; stays && size > max(room, negligibleBytes) {
			return false
		}
	}
	if s.moving && b.held.Bytes() > negligibleBytes {
		return false
	}
	return s.homeless+b.held.Bytes() <= s.total-s.room[b.ID]
}

func (s *storage) remove(node yr.Node, held *scheduler.Occupancy) {
	s.total, s.homeless = s.total-s.room[node], s.homeless+held.Values
	delete(s.room, node)
	for to, size := range held.Objects {
		if room, stays := s.room[to]; stays {
			s.room[to], s.total = room-min(room, size), s.total-min(room, size)
		}
	}
}

// growForData adds a machine for each preempted one whose values have no room on the present nodes.
func (p *packing) growForData(nodes []Node) {
	lacking, taken := p.storage.homeless-min(p.storage.homeless, p.storage.total), map[*bin]bool{}
	for i := range nodes {
		n, owner := &nodes[i], p.byName[nodes[i].Pool]
		if n.State != Leaving || owner == nil || n.Values <= negligibleBytes || lacking == 0 {
			continue
		}
		lacking -= min(lacking, n.Values)
		at := slices.IndexFunc(p.bins, func(b *bin) bool { return b.pool == owner && b.state == Starting && !taken[b] })
		if at < 0 && p.grow(owner) != nil {
			at = len(p.bins) - 1
		}
		if at >= 0 {
			taken[p.bins[at]] = true
			p.bins[at].use(1)
		}
	}
}
