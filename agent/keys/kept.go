package keys

import (
	"bytes"

	"yr/pkg/wire"
	"yr/pkg/yr"
)

// Large values stay on the node where they were written, its keeper, whoever is home
// of the key. A keeper remembers which keys its objects are for, in the table, where
// they outlive its daemon; a home that has to begin from nothing learns from all
// keepers what there still is.

// keep remembers that an object of this node is bound to a key that is at home elsewhere.
func (rs *records) keep(i *wire.KeyItem, version uint64, ask *wire.HomeAsk) {
	at := yr.SlotOf("", i.Key)
	if rs.slots[at].role != roleNone {
		return // the record says it
	}
	r := Record{
		Version: version, Object: i.Object, Size: i.Size, Extra: i.Nested,
		Mode: ask.Mode, Consistency: ask.Consistency, Flags: ask.Flags & (sealed | onDisk),
	}
	_ = rs.put(at, i.Key, &r) // without it the object is lost only if both nodes of its slot are
}

// release lets go of an object that a key was bound to, wherever it is.
func (rs *records) release(object yr.ID, key []byte) {
	switch tag := object.Tag(); {
	case !inMemory(object):
	case rs.cluster == nil || tag == rs.self.tag:
		rs.host.Drop(object)
	case rs.seats.tags[tag] != nil:
		to := rs.seats.tags[tag]
		rs.cluster.Send(to.node, func(dst []byte) []byte {
			return wire.AppendHomeNote(dst, wire.KeyDrop, 0, 0, rs.seats.version(), wire.AppendKeyItem(nil, &wire.KeyItem{Key: key, Object: object}))
		})
	}
}

// releaseReplaced is release for an object that a write has just replaced. It waits until the replica has the write:
// if this home died before that, the key would still be bound to the object.
//
// hot: every write.
func (rp *replicator) releaseReplaced(at yr.Slot, object yr.ID, key []byte) {
	s := &rp.slots[at]
	if !inMemory(object) || s.copying != copyWaiting && s.standby.copying != copyWaiting {
		rp.records.release(object, key)
		return
	}
	request, name := rp.promise, bytes.Clone(key)
	rp.promise = promises{}
	for _, r := range s.replications() {
		if r.copying == copyWaiting {
			rp.promise.owe(r)
		}
	}
	rp.whenKnown(func(replicated bool) {
		if replicated { // otherwise the object's node finds out by itself
			rp.records.release(object, name)
		}
	})
	rp.promise = request
}

// letGo takes a DROP frame.
func (n *Node) letGo(items []byte) {
	for len(items) > 0 {
		var i wire.KeyItem
		items = next(items, &i)
		n.Unbound(i.Key, i.Object)
	}
}

// Unbound drops an object of this node that its key, an internal name, is no longer bound to.
func (n *Node) Unbound(key []byte, object yr.ID) {
	at := yr.SlotOf("", key)
	if r, ok := n.records.table.Get(at, key); ok && r.Object == object && n.slots[at].role == roleNone {
		n.records.table.Delete(at, key)
	}
	n.drop(object)
}

// clear forgets the records of a slot but those of objects that this node keeps.
func (rs *records) clear(at yr.Slot) {
	s := &rs.slots[at]
	s.born, s.holders, s.latches, s.unconfirmed = 0, nil, nil, nil
	kept := rs.announce(at, nil)
	rs.table.Clear(at)
	for len(kept) > 0 {
		var i wire.KeyItem
		kept = next(kept, &i)
		r := recordOf(&i)
		_ = rs.put(at, i.Key, &r) // there was room for it a moment ago
		if s.role == roleReplica {
			if s.unconfirmed == nil {
				s.unconfirmed = map[string]bool{}
			}
			s.unconfirmed[string(i.Key)] = true
		}
	}
}

// dropUnconfirmed runs at the end of a copy. A key that clear has kept and the home has not sent was deleted while
// this node could not be told. As a part of the copy it would exist again when this node becomes the home.
func (rs *records) dropUnconfirmed(at yr.Slot) {
	s := &rs.slots[at]
	for key := range s.unconfirmed {
		if r, ok := rs.table.Get(at, []byte(key)); ok {
			object := r.Object
			rs.table.Delete(at, []byte(key))
			rs.drop(object)
		}
	}
	s.unconfirmed = nil
}

// announce tells the home of a slot that begins from nothing what is kept here for its keys.
func (rs *records) announce(at yr.Slot, dst []byte) []byte {
	rs.each(at, func(key []byte, r *Record) {
		if !r.Object.IsZero() && r.Object.Tag() == rs.self.tag {
			i := wire.KeyItem{Key: key}
			fill(&i, r)
			dst = wire.AppendKeyItem(dst, &i)
		}
	})
	return dst
}

// tellKept tells the homes of slots that began anew what is kept here for them, even if
// that is nothing: they wait for it.
func (rs *records) tellKept() {
	m := rs.seats.slots
	told := map[*peer][]byte{}
	tell := func(to *peer, flags uint8) {
		rs.cluster.Send(to.node, func(dst []byte) []byte { return wire.AppendHomeNote(dst, wire.KeyKept, flags, 0, m.Version, told[to]) })
		told[to] = nil
	}
	for i := range rs.slots {
		s, home := &rs.slots[i], seated(rs.seats.members, m.Home[i])
		if home == nil || home == rs.self || s.heard == m.Born[i] {
			continue
		}
		s.heard = m.Born[i]
		if told[home] = rs.announce(yr.Slot(i), told[home]); len(told[home]) > maxPart {
			tell(home, keptMore)
		}
	}
	for _, to := range rs.seats.known {
		if _, ok := told[to]; ok {
			tell(to, 0)
		}
	}
}

// keptMore is a flag of a KEPT frame: another one follows.
const keptMore = 1

// gatherTime is how long, in ms, a slot that begins from nothing waits for keepers.
const gatherTime = 2000

// openGathered begins to decide about slots whose keepers have all been heard.
func (n *Node) openGathered() {
	heard := n.heardKeepers()
	for i := range n.slots {
		if n.slots[i].gather != 0 {
			n.openBorn(yr.Slot(i), heard)
		}
	}
}

// heardKeepers is the map for which every keeper has told what it has.
func (n *Node) heardKeepers() uint64 {
	heard := n.seats.version()
	for _, p := range n.seats.members {
		if p != nil && p != n.self {
			heard = min(heard, p.kept)
		}
	}
	return heard
}

// openBorn begins to decide about a slot that was born anew, if all is known that there is.
func (n *Node) openBorn(at yr.Slot, heard uint64) {
	s := &n.slots[at]
	if s.gather == 0 || s.role != roleHome || s.open || s.loading || s.gather > heard && s.gatherUntil > n.now && n.cluster != nil {
		return
	}
	_ = n.records.mark(at, s.gather) // without it the slot begins anew after a crash
	n.open(at)
	if n.cluster != nil {
		n.accompany(s, at, seated(n.seats.members, n.seats.slots.Replica[at]))
	}
}

// keptBy takes a KEPT frame: all that a node keeps for slots that were born anew.
func (n *Node) keptBy(from *peer, flags uint8, version uint64, items []byte) {
	for len(items) > 0 {
		var i wire.KeyItem
		items = next(items, &i)
		at := yr.SlotOf("", i.Key)
		s := &n.slots[at]
		if s.role != roleHome || s.gather == 0 {
			continue
		}
		if old, ok := n.records.table.Get(at, i.Key); !ok || old.Version < i.Number {
			r := recordOf(&i)
			_ = n.records.put(at, i.Key, &r) // what there is no room for is lost, as all else in this slot
		}
	}
	if flags&keptMore == 0 {
		from.kept = max(from.kept, version)
		n.openGathered()
	}
}

// recordOf is the inverse of fill.
func recordOf(i *wire.KeyItem) Record {
	return Record{
		Version: i.Number, Expires: i.Expires, Mode: i.Mode, Consistency: i.Consistency, Flags: i.Flags,
		Value: i.Value, Object: i.Object, Size: i.Size, Extra: i.Nested,
	}
}
