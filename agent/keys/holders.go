package keys

// Second holders of large values. The second copy is an object of another node, and the key's record names both objects.
// This file makes second copies. holderwrite.go binds keys to them, and holderrepair.go replaces those that are lost.
//
// A copy exists before a record names it, so its node must not take it for an orphan too early. Each copy therefore has a
// generation: the version of the last slot map that changed any node. A home records a copy only in its generation, and
// the copy's node looks the key up only in a later one.

import (
	"bytes"
	"maps"
	"slices"
	"time"

	"yr/pkg/wire"
	"yr/pkg/yr"
)

const (
	// twoHolders is a flag of a Record: the value is to have a second copy. Record.Value is that object's ID, or empty.
	twoHolders = 1 << 4
	// keepsOriginal comes with twoHolders if nobody has asked for those. A reader's copy has taken over in an outage,
	// and the original stays as the second copy. Neither copy is replaced.
	keepsOriginal = 1 << 5

	// codeOutdated refuses a copy of an earlier generation. The sender makes a new copy.
	codeOutdated yr.Code = -3

	// Flags of a HOLDER frame. Without a flag, it requests a copy.
	holderResponse = 1 << 0
	holderSave     = 1 << 1 // the receiver's copy has become the first, and the second level does not have it yet

	// avoidHolderFor is how long, in ms, a node that has failed to take a copy is the last choice.
	avoidHolderFor = 30_000
	// slowestCopyRate is the lowest expected throughput between nodes, in bytes per millisecond.
	slowestCopyRate = 10_000
)

// SecondCopy asks a node to copy a value.
type SecondCopy struct {
	Key        []byte // internal name
	Object     yr.ID
	Size       uint64
	From       yr.Node // has Object
	Generation uint64
}

// Timeout is how long the copy may take.
func (c *SecondCopy) Timeout() time.Duration {
	return SearchTimeout + time.Duration(c.Size/slowestCopyRate)*time.Millisecond //nolint:gosec // below 2^46
}

// holderState is what a node knows about second copies.
type holderState struct {
	generation uint64
	eligible   []*peer // the members that take copies
	draining   map[yr.Tag]bool
	temporary  map[yr.Tag]bool
	avoidUntil map[*peer]int64 // ms
	rotation   int             // spreads the copies over the nodes

	lastRequest uint64
	requests    map[uint64]*copyRequest // by the number of their frame
	writes      map[*holderWrite]bool   // that have no response yet

	repair repairState
}

type copyRequest struct {
	timeout *deadline
	done    func(second yr.ID, code yr.Code)
}

// secondOf returns the second copy that a record or an item names, or the zero ID.
//
// hot: every key that is written.
func secondOf(object yr.ID, value []byte) yr.ID {
	if len(value) != yr.IDLen || object.IsZero() {
		return yr.ID{}
	}
	return yr.ID(value)
}

// hidesSecond reports whether an item names a second copy, which its receiver is too old to decode.
//
// hot: every item for a replica.
func (e *env) hidesSecond(to *peer, i *wire.KeyItem) bool {
	return i.Flags&twoHolders != 0 && !i.Object.IsZero() && e.isBefore04(to)
}

func (e *env) isBefore04(p *peer) bool {
	member := e.seats.slots.Member(p.node)
	return p != e.self && (member == nil || member.Timeouts == yr.NodeTimeouts{})
}

// Generation returns the generation of the second copies that a home may still record.
func (n *Node) Generation() uint64 { return n.holders.generation }

// IsUnreachable reports whether the slot map says that an object's node is another node, and unreachable.
//
// hot: every large value that is read.
func (e *env) IsUnreachable(object yr.ID) bool {
	_, unreachable := e.seats.unreachable[object.Tag()]
	return unreachable && object.Tag() != e.self.tag
}

// NodeOf returns the node of the slot map that has an object, or "".
func (n *Node) NodeOf(object yr.ID) yr.Node {
	for i := 0; n.seats.slots != nil && i < len(n.seats.slots.Nodes); i++ {
		if node := &n.seats.slots.Nodes[i]; node.Tag == object.Tag() {
			return node.ID
		}
	}
	return ""
}

// updateHolders applies the present map.
func (n *Node) updateHolders() {
	h, nodes := &n.holders, n.seats.slots.Nodes
	before := h.generation
	h.generation, h.eligible, h.draining = 0, nil, map[yr.Tag]bool{}
	h.temporary = map[yr.Tag]bool{}
	for i, p := range n.seats.members {
		h.temporary[nodes[i].Tag] = nodes[i].Temporary
		h.generation = max(h.generation, nodes[i].Since)
		switch {
		case p == nil:
		case nodes[i].State.IsDraining():
			h.draining[p.tag] = true
		case nodes[i].State != yr.NodeKeyless:
			h.eligible = append(h.eligible, p)
		}
	}
	if h.generation == before {
		return
	}
	for _, number := range slices.Sorted(maps.Keys(h.requests)) {
		n.endCopy(number, yr.ID{}, codeOutdated)
	}
	n.startRepair(0)
}

// candidates returns the nodes that could hold an object's second copy, in the order in which they are tried.
func (n *Node) candidates(first yr.ID) []*peer {
	h := &n.holders
	others := slices.DeleteFunc(slices.Clone(h.eligible), func(p *peer) bool { return p.tag == first.Tag() || p.dead })
	h.rotation++
	var preferred, second, avoided []*peer
	for i := range others {
		switch p := others[(h.rotation+i)%len(others)]; {
		case n.now < h.avoidUntil[p]:
			avoided = append(avoided, p)
		case h.temporary[p.tag] && h.temporary[first.Tag()]: // they may vanish together
			second = append(second, p)
		default:
			preferred = append(preferred, p)
		}
	}
	return slices.Concat(preferred, second, avoided)
}

// copyToAny tries at least one node, and the others in turn until one has a copy. done is called later.
func (n *Node) copyToAny(nodes []*peer, c *SecondCopy, done func(second yr.ID, code yr.Code)) {
	h, to := &n.holders, nodes[0]
	h.lastRequest++
	number := h.lastRequest
	h.requests[number] = &copyRequest{
		timeout: n.late.add(n.now+c.Timeout().Milliseconds(), func() { n.endCopy(number, yr.ID{}, yr.DeadlineExceeded) }),
		done: func(second yr.ID, code yr.Code) {
			if code != yr.OK && code != codeOutdated {
				h.avoidUntil[to] = n.now + avoidHolderFor
				if len(nodes) > 1 {
					n.copyToAny(nodes[1:], c, done)
					return
				}
			}
			done(second, code)
		},
	}
	n.sendHolder(to, 0, number, &wire.KeyItem{Key: c.Key, Object: c.Object, Size: c.Size, Number: c.Generation})
}

// endCopy completes a request, and reports whether it was pending.
func (n *Node) endCopy(number uint64, second yr.ID, code yr.Code) bool {
	r := n.holders.requests[number]
	if r != nil {
		delete(n.holders.requests, number)
		n.late.remove(r.timeout)
		n.then(func() { r.done(second, code) })
	}
	return r != nil
}

func (n *Node) sendHolder(to *peer, flags uint8, number uint64, i *wire.KeyItem) {
	item := wire.AppendKeyItem(nil, i)
	if to == n.self {
		n.then(func() { n.handleHolder(to, flags, number, item) })
		return
	}
	n.cluster.Send(to.node, func(dst []byte) []byte {
		return wire.AppendHomeNote(dst, wire.KeyHolder, flags, number, n.seats.version(), item)
	})
}

// handleHolder takes a HOLDER frame, which has one item.
func (n *Node) handleHolder(from *peer, flags uint8, number uint64, item []byte) {
	if len(item) == 0 || n.values == nil {
		return
	}
	var i wire.KeyItem
	next(bytes.Clone(item), &i)
	switch {
	case flags&holderSave != 0:
		n.asking.saveMoved(i.Key, &i)
	case flags&holderResponse == 0:
		n.takeCopy(from, number, &i)
	case !n.endCopy(number, i.Object, yr.Code(i.Code)):
		n.records.release(i.Object, i.Key)
	}
}

// takeCopy makes this node a second holder.
func (n *Node) takeCopy(from *peer, number uint64, i *wire.KeyItem) {
	epoch, source := from.epoch, n.seats.tags[i.Object.Tag()]
	respond := func(second yr.ID, code yr.Code) {
		if i.Number < n.holders.generation || from.epoch != epoch {
			n.drop(second)
			second, code = yr.ID{}, codeOutdated
		}
		if from.epoch == epoch {
			n.sendHolder(from, holderResponse, number, &wire.KeyItem{Key: i.Key, Object: second, Code: int32(code)})
		}
	}
	if source == nil || i.Number < n.holders.generation {
		respond(yr.ID{}, yr.Unavailable)
		return
	}
	c := &SecondCopy{Key: i.Key, Object: i.Object, Size: i.Size, From: source.node, Generation: i.Number}
	n.values.Replicate(c, func(second yr.ID, err error) {
		n.turn()
		respond(second, yr.CodeOf(err))
		n.settle()
	})
}
