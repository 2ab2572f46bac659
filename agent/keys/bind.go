package keys

import (
	"bytes"
	"slices"

	"yr/pkg/wire"
	"yr/pkg/yr"
)

// What a home does to single keys. Keys are internal names from here on.

// terms are what is true of all writes of a request.
type terms struct {
	mode, consistency, flags uint8
	source                   ModeSource
	absent                   bool   // NX
	ttl                      int64  // ms, 0: none
	first                    uint64 // version with which the request began
	receipts                 []byte // of an update; nil: the key keeps those that it has
}

// bind binds one key. A key that exists and is not to be overwritten is KeyExists.
//
// hot: every key that is written.
func (n *Node) bind(slot yr.Slot, key []byte, t *terms, b *Binding, nested []byte) yr.Code {
	old := &n.records.loaded
	exists := n.records.table.Load(slot, key, old) && !n.lapsed(slot, key, old)
	switch code := n.unavailable(old); {
	case t.source == FoundMode && (!exists || code == yr.ObjectNotFound):
		return yr.ParamInvalid
	case code == yr.ObjectNotFound:
		n.remove(slot, key, old)
		*old, exists = Record{}, false
	case code != yr.OK && t.absent:
		return code
	case !exists && t.absent && n.isLostFor(t.mode, slot, key):
		return yr.KeyLost
	case isReplicated(t.mode) && !n.isRecorded(key, slot): // the slot has begun anew since the writer looked
		return yr.Unavailable
	}
	r := &n.records.scratch
	r.Version, r.Expires, r.Mode, r.Consistency, r.Flags = 0, 0, t.mode, t.consistency, t.flags
	r.Value, r.Object, r.Size, r.Extra = b.Value, b.Object, b.Size, r.Extra[:0]
	if exists {
		if code := refuses(old, r, t); code != yr.OK {
			n.leases.look(slot, key) // who wrote before may not be answered yet
			return code
		}
	}
	if len(nested) > 0 || len(old.Extra) > 0 || t.receipts != nil {
		oldNested, receipts := splitExtra(old.Extra)
		if code := nests(key, nested, oldNested, exists); code != yr.OK {
			return code
		}
		if len(nested) == 0 {
			nested = oldNested
		}
		if t.receipts != nil {
			receipts = t.receipts
		}
		r.Extra = append(append(r.Extra, nested...), receipts...)
	}
	if n.exceedsShare(key, r, old, exists) {
		return yr.StoreFull
	}
	if t.ttl > 0 {
		r.Expires = n.wall + t.ttl
	}
	r.Version = n.records.nextVersion()
	isLarge := r.HasObject()
	if isLarge && !secondOf(b.Object, b.Value).IsZero() {
		r.Flags |= twoHolders
		n.slots[slot].seconds.inUse = true
		if n.holders.draining[b.Object.Tag()] {
			n.checkHoldersOf(slot)
		}
	} else if isLarge && isReplicated(t.mode) {
		r.Flags |= twoHolders
		n.slots[slot].seconds.inUse = true
		n.repairLater(slot)
	}
	var unbound, unboundSecond yr.ID
	replacesObject := old.HasObject() && old.Object != b.Object
	if replacesObject { // old is of the table, which now changes
		unbound, unboundSecond = old.Object, secondOf(old.Object, old.Value)
	}
	n.noteReplaced(slot, key, old)
	n.flagLateSaves(key, r)
	if err := n.records.put(slot, key, r); err != nil {
		return yr.CodeOf(err)
	}
	n.records.version = r.Version
	if r.Expires != 0 {
		n.home.timers.arm(slot, key, r.Expires)
	}
	n.replicas.tell(slot, copyPut, key, r)
	n.leases.recall(slot, key, r.Consistency)
	if len(r.Extra) > 0 && !exists {
		n.embrace(askHold, key, r.Extra)
	}
	if replacesObject {
		n.replicas.releaseReplaced(slot, unbound, key)
		n.replicas.releaseReplaced(slot, unboundSecond, key)
	}
	if n.slots[slot].waiting != nil {
		n.wakeReaders(slot, key)
	}
	return yr.OK
}

// refuses says why a key that exists does not take a write. A key that has the
// request's first version or a later one stands twice in it.
func refuses(old, r *Record, t *terms) yr.Code {
	switch {
	case old.Version >= t.first:
		return yr.ParamInvalid
	case t.absent:
		return yr.KeyExists
	case old.Flags&sealed != 0:
		return yr.AlreadySealed
	case old.Mode != r.Mode || old.Consistency != r.Consistency || old.Flags&onDisk != r.Flags&onDisk:
		return yr.ParamInvalid
	}
	return yr.OK
}

// nests checks the keys to be nested in another. They belong to it until it is
// deleted: a write may repeat them or leave them out.
func nests(key, nested, old []byte, exists bool) yr.Code {
	if len(nested) == 0 {
		return yr.OK
	}
	itself := false
	wire.KeyNames(nested).Each(func(k []byte) { itself = itself || bytes.Equal(k, key) })
	switch {
	case itself:
		return yr.SelfNested
	case exists && !sameKeys(nested, old):
		return yr.Internal
	}
	return yr.OK
}

// sameKeys reports whether two lists name the same keys, in any order.
func sameKeys(a, b []byte) bool {
	var names [2][][]byte
	for i, list := range [2][]byte{a, b} {
		wire.KeyNames(list).Each(func(k []byte) { names[i] = append(names[i], k) })
		slices.SortFunc(names[i], bytes.Compare)
	}
	return slices.EqualFunc(names[0], names[1], bytes.Equal)
}

// rebind gives a key another record, of which the replica and those with a lease are told.
func (n *Node) rebind(slot yr.Slot, key []byte, r *Record) error {
	n.flagLateSaves(key, r)
	if err := n.records.put(slot, key, r); err != nil {
		return err
	}
	n.replicas.tell(slot, copyPut, key, r)
	n.leases.recall(slot, key, r.Consistency)
	return nil
}

// lookup finds the record of a key that has not expired.
//
// hot: every key of every request.
func (n *Node) lookup(slot yr.Slot, key []byte) (Record, bool) {
	r, ok := n.records.table.Get(slot, key)
	ok = ok && !n.lapsed(slot, key, &r)
	return r, ok
}

// lapsed reports whether a key has expired; then it removes the key and empties r. The hot
// paths call it instead of lookup, whose copy of the record costs as much as finding it.
func (n *Node) lapsed(slot yr.Slot, key []byte, r *Record) bool {
	if (r.Expires == 0 || r.Expires > n.wall) && !n.isAcceptedLoss(key, r) {
		return false
	}
	n.remove(slot, key, r)
	*r = Record{}
	return true
}

// read fills an empty f with the binding of a key, and reports whether it may be shown already.
//
// hot: every key that is read.
func (n *Node) read(slot yr.Slot, key []byte, f *Found) (confirmed bool) {
	r := &n.records.loaded
	ok := n.records.table.Load(slot, key, r) && !n.lapsed(slot, key, r)
	n.leases.look(slot, key)
	switch {
	case !ok:
		f.Code = n.absence(slot, key)
	case !r.HasObject():
		f.Value, f.Size, f.Version, f.expires = r.Value, uint64(len(r.Value)), r.Version, r.Expires
	case n.unavailable(r) != yr.OK:
		f.Code = n.unavailable(r)
	default:
		f.Binding, f.expires = bindingOf(r), r.Expires
		n.home.reads.note(key, r.Size)
	}
	return !n.isUnconfirmed(r)
}

// expire deletes keys whose time is over.
func (n *Node) expire() {
	t := &n.home.timers
	for count := 0; count < expiries; count++ {
		e, ok := t.pop(n.wall)
		if !ok {
			break
		}
		key := []byte(e.key)
		r, ok := n.records.table.Get(e.slot, key)
		switch s := &n.slots[e.slot]; {
		case !ok || r.Expires == 0 && !n.isAcceptedLoss(key, &r) || s.role != roleHome:
		case !s.open || !n.mayServe(s):
			t.arm(e.slot, key, n.wall+100)
		case r.Expires <= n.wall || n.isAcceptedLoss(key, &r):
			n.remove(e.slot, key, &r)
		default:
			t.arm(e.slot, key, r.Expires)
		}
	}
	n.replicas.promise.forget()
}

// drop lets go of an object of this node.
func (e *env) drop(object yr.ID) {
	if !object.IsZero() {
		e.host.Drop(object)
	}
}
