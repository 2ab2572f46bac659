package codec

// The slot map on the wire. A node that has an earlier map gets
// what has changed since, which is little also in a cluster of a thousand nodes.

import (
	"math/bits"
	"slices"

	"yr/master/masterpb"
	"yr/pkg/yr"
)

// Bounds on a slot map.
const (
	maxPlaces  = yr.NoNode - 1
	maxSlotMap = 16 << 20 // bytes, unpacked
)

// Slots encodes what of a map has changed since the version base, or all of it if
// base is 0.
func Slots(m *yr.SlotMap, base uint64) *masterpb.SlotsResponse {
	p := &masterpb.SlotsResponse{Version: m.Version, Base: base, Places: uint32(len(m.Nodes)), Sum: slotSum(m)} //nolint:gosec // below NoNode
	p.PreviousBirth = m.PreviousBirth
	encodeGroups(p, m.Groups)
	for i, n := range m.Nodes {
		if n.Since <= base {
			continue
		}
		node := &masterpb.SlotNode{Place: uint32(i), Since: n.Since}
		if n.ID != "" {
			node.Id, node.Tag, node.Address, node.Incarnation = string(n.ID), n.Tag.String(), n.Address, n.Incarnation
			node.State, node.HostId, node.Temporary = n.State.String(), n.HostID, n.Temporary
			node.Timeouts, node.Outages, node.Returned = timeouts(n.Timeouts), n.Outages, n.Returned
		}
		p.Nodes = append(p.Nodes, node)
	}
	last := -1
	for slot, since := range m.Since {
		if base != 0 && since <= base {
			continue
		}
		if base != 0 {
			p.Slots = append(p.Slots, uint32(slot-last-1)) //nolint:gosec // a slot
		}
		last = slot
		p.Home, p.Second = append(p.Home, placeOf(m.Home[slot])), append(p.Second, placeOf(m.Replica[slot]))
		p.Sync = append(p.Sync, uint32(m.Sync[slot]))
		p.Since, p.Born = append(p.Since, m.Version-since), append(p.Born, since-m.Born[slot])
		p.Standby = append(p.Standby, placeOf(m.Standby(slot)))
	}
	if !slices.ContainsFunc(p.GetStandby(), func(place uint32) bool { return place != 0 }) {
		p.Standby = nil
	}
	return p
}

func placeOf(i uint16) uint32 { return uint32(i + 1) } // NoNode becomes 0

// SlotMap is the inverse of Slots. old is the map that the node has; it may be nil
// if p is whole.
func SlotMap(old *yr.SlotMap, p *masterpb.SlotsResponse) (*yr.SlotMap, error) {
	m := new(yr.SlotMap)
	if p.GetBase() != 0 {
		if old == nil || old.Version != p.GetBase() {
			return nil, malformed("changes of slot map %d came to a node that has another", p.GetBase())
		}
		*m = *old
		if len(p.GetNodes()) > 0 {
			m.Nodes = slices.Clone(old.Nodes)
		}
	}
	m.Version, m.PreviousBirth = p.GetVersion(), p.GetPreviousBirth()
	decodeGroups(m, p)
	if err := slotNodes(m, p); err != nil {
		return nil, err
	}
	if err := slotLines(m, p); err != nil {
		return nil, err
	}
	if sum := slotSum(m); sum != p.GetSum() {
		return nil, malformed("slot map %d has the sum %08x here and %08x at the leader", m.Version, sum, p.GetSum())
	}
	return m, nil
}

func slotNodes(m *yr.SlotMap, p *masterpb.SlotsResponse) error {
	places := int(p.GetPlaces())
	if places > maxPlaces || places < len(m.Nodes) || places > len(m.Nodes)+len(p.GetNodes()) {
		return malformed("a slot map of %d places names %d nodes", places, len(p.GetNodes()))
	}
	m.Nodes = append(m.Nodes, make([]yr.SlotNode, places-len(m.Nodes))...)
	for _, n := range p.GetNodes() {
		if int(n.GetPlace()) >= places || len(n.GetId()) > MaxNode || len(n.GetAddress()) > MaxAddress || len(n.GetState()) > maxWord || len(n.GetHostId()) > maxWord {
			return malformed("node %.40q of the slot map cannot be right", n.GetId())
		}
		node := yr.SlotNode{
			ID: yr.Node(n.GetId()), Address: n.GetAddress(), Incarnation: n.GetIncarnation(), Since: n.GetSince(),
			State: yr.NodeStateNamed(n.GetState()), HostID: n.GetHostId(), Temporary: n.GetTemporary(),
			Timeouts: timeoutsOf(n.GetTimeouts()), Outages: n.GetOutages(), Returned: n.GetReturned(),
		}
		if n.GetId() != "" {
			var err error
			if node.Tag, err = yr.ParseTag(n.GetTag()); err != nil {
				return malformed("node %.40q of the slot map: %v", n.GetId(), err)
			}
		}
		m.Nodes[n.GetPlace()] = node
	}
	return nil
}

func slotLines(m *yr.SlotMap, p *masterpb.SlotsResponse) error {
	count := len(p.GetSlots())
	if p.GetBase() == 0 {
		count = yr.Slots
	}
	standby := p.GetStandby()
	if len(standby) == 0 {
		standby = make([]uint32, count)
	}
	for _, column := range []int{len(standby), len(p.GetHome()), len(p.GetSecond()), len(p.GetSync()), len(p.GetSince()), len(p.GetBorn())} {
		if column != count {
			return malformed("a column of a slot map has %d entries, not %d", column, count)
		}
	}
	slot := uint64(0)
	for i := range count {
		if p.GetBase() != 0 {
			slot += uint64(p.GetSlots()[i])
		}
		home, replica, since := p.GetHome()[i], p.GetSecond()[i], p.GetVersion()-p.GetSince()[i]
		if slot >= yr.Slots || max(home, replica, standby[i]) > uint32(len(m.Nodes)) || p.GetSync()[i] > uint32(yr.SlotRestoring) { //nolint:gosec // at most maxPlaces
			return malformed("slot %d of a slot map cannot be right", slot)
		}
		m.Home[slot], m.Replica[slot] = uint16(home-1), uint16(replica-1) //nolint:gosec // 0 becomes NoNode
		m.Sync[slot] = yr.SlotSync(p.GetSync()[i])                        //nolint:gosec // checked above
		m.Since[slot], m.Born[slot] = since, since-p.GetBorn()[i]
		m.SetStandby(int(slot), uint16(standby[i]-1)) //nolint:gosec // checked above
		slot++
	}
	return nil
}

// slotSum tells two maps apart: a node that puts changes together must get what the
// leader has. It mixes words, since every node makes it for every map.
func slotSum(m *yr.SlotMap) uint32 {
	sum := m.Version
	mix := func(word uint64) { sum = bits.RotateLeft64((sum^word)*0x9e3779b97f4a7c15, 29) }
	text := func(s string) {
		for i := range len(s) {
			mix(uint64(s[i]))
		}
		mix(uint64(len(s)))
	}
	for _, n := range m.Nodes {
		text(string(n.ID))
		text(n.Address)
		text(n.State.String())
		text(n.HostID)
		text(string(n.Tag[:]))
		mix(n.Incarnation)
		mix(n.Since)
	}
	for slot := range m.Home {
		mix(uint64(m.Home[slot])<<32 | uint64(m.Replica[slot])<<8 | uint64(m.Sync[slot]))
		mix(m.Since[slot])
		mix(m.Born[slot])
	}
	return uint32(sum >> 32)
}
