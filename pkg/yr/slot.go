package yr

import (
	"encoding/binary"
	"math/bits"
	"slices"
)

// Slots is how many parts the keys of a cluster are divided into. Each is a
// contiguous range of the 32-bit ring of openYuanrong's data system, so that its
// tools can name owners by ranges.
const Slots = 4096

// A Slot is one part of the keys: all that hash to it are decided about by one node.
type Slot uint16

// SlotOf is where a key belongs.
//
// hot: every key of every request.
func SlotOf(tenant Tenant, key []byte) Slot {
	if tenant == "" || tenant == DefaultTenant {
		return Slot(murmur3(key) >> 20)
	}
	full := make([]byte, 0, 64)
	full = append(append(append(full, tenant...), '$'), key...)
	return Slot(murmur3(full) >> 20)
}

// Range is the part of the ring that the slot covers, both ends included.
func (s Slot) Range() (first, last uint32) {
	return uint32(s) << 20, uint32(s)<<20 | (1<<20 - 1)
}

// NoNode stands in a SlotMap for a slot without that node.
const NoNode = 1<<16 - 1

// SlotMap says which node decides about the keys of each slot (its home), and
// which one has a copy of what the home knows (its replica). The leader makes it;
// a higher version replaces a lower one. It is never changed once it is made.
//
// A slot changes in steps, and each step is safe to miss: whoever sees only the
// last map knows all that counts.
//
//	home A, replica B, SlotCopying      A sends B its table, and reports it in sync
//	home A, replica B, SlotInSync       from A's report on, no write is answered that B does not have
//	home B, replica A, SlotHandingOver  B decides once A has stopped, and reports it in sync
//	home B, replica A, SlotInSync
type SlotMap struct {
	Version uint64 // below 1<<32 in any cluster that restarts less than a million times
	Nodes   []SlotNode
	Home    [Slots]uint16 // index in Nodes, or NoNode
	Replica [Slots]uint16
	Sync    [Slots]SlotSync // how the replica stands to the home

	// Since is the version in which Home, Replica or Sync of a slot last changed, or
	// the life of one of the two. A report about a slot is heard if no change has
	// come between, and it causes one.
	Since [Slots]uint64
	// Born is the version in which a slot last began from nothing, because nobody
	// who lived had all of it. A copy of the slot that began in another version is
	// worthless, however complete it is.
	Born [Slots]uint64
	// PreviousBirth is what LastBirth was before it last changed; 0 if a leader before version 0.4 has made a map since.
	PreviousBirth uint64
	// Groups say which keys count as lost with a slot. A leader before version 0.5 drops them.
	Groups KeyGroups

	standby [Slots]uint16 // index in Nodes plus one
}

// LastBirth returns the latest version in which any slot began from nothing.
func (m *SlotMap) LastBirth() uint64 { return slices.Max(m.Born[:]) }

// Standby returns the index of the previous replica of a slot, or NoNode. While a new replica is being filled,
// the previous one still gets every write, and becomes the home if the home dies.
func (m *SlotMap) Standby(slot int) uint16 { return m.standby[slot] - 1 }

// SecondCopy returns the index of the node besides the home that has every acknowledged write of a slot, or NoNode.
func (m *SlotMap) SecondCopy(slot int) uint16 {
	if m.Sync[slot] == SlotCopying {
		return m.Standby(slot)
	}
	return m.Replica[slot]
}

// SecondCopiesOn returns the slots whose SecondCopy is on a node.
func (m *SlotMap) SecondCopiesOn(id Node) (slots []Slot) {
	for slot := range Slot(Slots) {
		if n := m.At(m.SecondCopy(int(slot))); n != nil && n.ID == id {
			slots = append(slots, slot)
		}
	}
	return slots
}

// SetStandby is for those who make or decode a map.
func (m *SlotMap) SetStandby(slot int, node uint16) { m.standby[slot] = node + 1 }

// SlotSync says what the replica of a slot has.
type SlotSync uint8

// The ways in which a replica can stand to its home.
const (
	// SlotCopying: it has nothing that counts. The home does not wait for it.
	SlotCopying SlotSync = iota
	// SlotInSync: it has every write that was answered, and is home if the home dies.
	SlotInSync
	// SlotHandingOver: it was home until Since and has everything too. The new home
	// waits until it has stopped. That is so when it says so; when it lives no more,
	// which is when it is not in Nodes with that Incarnation; and in any case
	// its Timeouts.Unreachable after the new home has got the map, because no node keeps its
	// authority with an older map for longer.
	SlotHandingOver
	// SlotRestoring: it has everything, and the home has a new daemon. That daemon opens the slot when the replica
	// has told it what shared memory does not keep.
	SlotRestoring
)

// SlotNode is a node that slots may belong to, in one of its lives.
type SlotNode struct {
	ID          Node // "": this place in Nodes is free; indexes stay what they are while a node lives
	Tag         Tag
	Address     string
	Incarnation uint64
	State       NodeState // starting, ready, draining, keyless or unreachable
	HostID      string    // of its machine, for clients that look for a worker beside them; often ""
	Since       uint64    // the version in which anything of this changed

	Timeouts NodeTimeouts // zero in a map that a release before 0.4 has stored
	Outages  uint64       // how often this incarnation was declared unreachable
	// Returned is the version in which the node last came back from an outage, or 0. Frames about keys from or to
	// this node are void if they were sent with an older map.
	Returned uint64

	Temporary bool // see IsTemporary
}

// Unreachable reports whether the node has no authority, although it is not dead.
func (n *SlotNode) Unreachable() bool { return n.State == NodeUnreachable }

// Offline reports whether all nodes with a complete copy of a slot are unreachable.
func (m *SlotMap) Offline(slot int) bool {
	home := m.At(m.Home[slot])
	return home != nil && home.Unreachable()
}

// Member returns the entry of a node, or nil. m may be nil.
func (m *SlotMap) Member(id Node) *SlotNode {
	for i := 0; m != nil && i < len(m.Nodes); i++ {
		if m.Nodes[i].ID == id {
			return &m.Nodes[i]
		}
	}
	return nil
}

// At is the node with an index out of Home or Replica; nil for NoNode.
func (m *SlotMap) At(i uint16) *SlotNode {
	if int(i) >= len(m.Nodes) {
		return nil
	}
	return &m.Nodes[i]
}

// murmur3 is MurmurHash3_x86_32 with seed 0, which openYuanrong's ring uses.
func murmur3(key []byte) uint32 {
	const c1, c2 = 0xcc9e2d51, 0x1b873593
	var h uint32
	b := key
	for ; len(b) >= 4; b = b[4:] {
		k := binary.LittleEndian.Uint32(b) * c1
		h ^= bits.RotateLeft32(k, 15) * c2
		h = bits.RotateLeft32(h, 13)*5 + 0xe6546b64
	}
	var k uint32
	for i := len(b) - 1; i >= 0; i-- {
		k = k<<8 | uint32(b[i])
	}
	h ^= bits.RotateLeft32(k*c1, 15) * c2
	h ^= uint32(len(key)) //nolint:gosec // keys are short
	h ^= h >> 16
	h *= 0x85ebca6b
	h ^= h >> 13
	h *= 0xc2b2ae35
	return h ^ h>>16
}
