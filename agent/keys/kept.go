package keys

import (
	"bytes"
	"maps"
	"slices"

	"yr/pkg/wire"
	"yr/pkg/yr"
)

// Large values stay on the node where they were written, its keeper, whoever is home
// of the key. A keeper remembers which keys its objects are for, in the table, where
// they outlive its daemon, so that the next daemon can finish saving them.

// keep remembers that an object of this node is bound to a key that is at home elsewhere.
func (rs *records) keep(i *wire.KeyItem, version uint64, ask *wire.HomeAsk) {
	at := yr.SlotOf("", i.Key)
	if rs.slots[at].role != roleNone {
		return // the record says it
	}
	if rs.slots[at].born != 0 {
		return // this node is only out of the slot map for a while, and its records may be the slot's last copy
	}
	r := Record{
		Version: version, Object: i.Object, Size: i.Size, Extra: i.Nested,
		Mode: ask.Mode, Consistency: ask.Consistency, Flags: ask.Flags & (sealed | onDisk),
	}
	_ = rs.put(at, i.Key, &r) // without it a write-back is not resumed after a crash
}

// ObjectsBeingBound returns the objects of this node's requests that their homes have yet to answer. A lookup of
// such an object's key proves nothing: a home that has just restarted can send the write back and accept the lookup.
func (n *Node) ObjectsBeingBound() map[yr.ID]bool {
	objects := map[yr.ID]bool{}
	for _, p := range slices.AppendSeq(slices.Clone(n.asking.parked), maps.Values(n.asking.parts)) {
		for rest := p.items; len(rest) > 0; {
			var i wire.KeyItem
			if rest = next(rest, &i); !i.Object.IsZero() {
				objects[i.Object] = true
			}
		}
	}
	for _, returned := range n.asking.returned {
		for _, object := range returned {
			objects[object] = true
		}
	}
	for w := range n.holders.writes {
		for _, i := range w.unbound {
			objects[w.set.Writes[i].Object] = true
		}
		for _, o := range w.outcomes {
			if w.set.ModeSource.returnsObject(o) {
				objects[w.set.Writes[o.Index].Object] = true
			}
		}
	}
	return objects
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

// releaseReplaced is release for an object that a write or a deletion has just unbound. It waits for the replica:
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

// clear forgets the records of a slot but those of objects that this node keeps. A home forgets those too, because
// their keys may have been overwritten.
func (rs *records) clear(at yr.Slot) {
	s := &rs.slots[at]
	s.born, s.holders, s.latches, s.unconfirmed, s.inherited = 0, nil, nil, nil, false
	s.paged = pagedOut{}
	kept := rs.ownValues(at)
	rs.table.Clear(at)
	for len(kept) > 0 && s.role != roleHome {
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

// ownValues encodes the records of a slot whose objects are on this node.
func (rs *records) ownValues(at yr.Slot) (dst []byte) {
	rs.each(at, func(key []byte, r *Record) {
		if !r.Object.IsZero() && r.Object.Tag() == rs.self.tag {
			i := wire.KeyItem{Key: key}
			fill(&i, r)
			dst = wire.AppendKeyItem(dst, &i)
		}
	})
	return dst
}

// recordOf is the inverse of fill.
func recordOf(i *wire.KeyItem) Record {
	return Record{
		Version: i.Number, Expires: i.Expires, Mode: i.Mode, Consistency: i.Consistency, Flags: i.Flags,
		Value: i.Value, Object: i.Object, Size: i.Size, Extra: i.Nested,
	}
}
