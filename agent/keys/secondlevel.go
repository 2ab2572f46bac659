package keys

import (
	"bytes"
	"time"

	"yr/pkg/wire"
	"yr/pkg/yr"
)

// The second level keeps values where the loss of all memory does not reach them. The
// node where a value was written has its bytes, so it saves them, under the version
// that the home gave the write; the home is told, and deletes what it unbinds. A home
// that begins from nothing first learns what the second level has.

// SecondLevel is the second level of keys (store/secondlevel) as a Node needs it. No method waits; what
// they are given to call is called in a later turn, under the same lock as the Node.
type SecondLevel interface {
	// Save keeps a value that was written on this node: r.Value, or the bytes of r.Object.
	// Both are good until it has ended.
	Save(key []byte, r *Record, done func(error))
	// GaveUp is told of a value that was written with WriteBack, and is not tried again.
	GaveUp(key []byte, cause error)
	// Expire changes when a version ends. It is tried once.
	Expire(key []byte, version uint64, expires int64, done func(error))
	// Delete removes what is kept of a key up to a version, trying until it succeeds.
	Delete(key []byte, upTo uint64, done func())
	// Load calls each for everything that is kept of a slot (without Value and Object,
	// which nobody has in memory), then done.
	Load(slot yr.Slot, each func(key []byte, r *Record), done func(error))
	// List is Load for the keys with a prefix. It is tried once, and each may keep its arguments.
	List(slot yr.Slot, prefix []byte, each func(key []byte, r *Record), done func(error))
	// Find is List for one key. The record is nil if there is none.
	Find(key []byte, done func(*Record, error))
	// MayPageOut reports whether all nodes know that a saved key may have no record in the table.
	MayPageOut() bool
	// MayStoreTombstone reports whether all nodes would take a stored tombstone of a key for its deletion.
	MayStoreTombstone(key []byte) bool
	// HasLoadedEnough reports whether the table is so large that further keys should begin paged out.
	HasLoadedEnough() bool
}

const (
	// maxSaving bounds the values of this node that wait to be saved with WriteBack.
	// Beyond it, writes fail with yr.WriteBackFull.
	maxSaving = 10_000
	// saveAgain is how long, in ms, the second level is left alone after a failure.
	saveAgain = 1000
	// saveTries bounds the attempts to save a value that was written with WriteBack.
	saveTries = 60
	// slowToSave is the size above which saving a value takes much longer than deleting one.
	slowToSave = 256 << 10
	// expirySlack is by how many ms the second level may be wrong about when a key expires.
	expirySlack = 1000
)

// storedOnly stands for the object of a record whose value only the second level has.
var storedOnly = yr.ID([]byte("~~second~level~~~~~~"))

// saved is a flag of a Record: the second level has the value.
const saved = 1 << 2

// durable reports whether values of that mode are written to the second level.
func (e *env) durable(mode uint8) bool {
	m := yr.WriteMode(mode)
	return (m == yr.WriteThrough || m == yr.WriteBack || m == yr.WriteBackEvict) && e.secondLevel != nil
}

// save has a value of this node saved that its home has bound just now. i is in memory
// that nobody changes.
func (as *asking) save(q *question, i wire.KeyItem, version uint64) {
	r := &Record{
		Version: version, Mode: q.Mode, Consistency: q.Consistency, Flags: q.Flags & (sealed | onDisk),
		Value: i.Value, Object: i.Object, Size: i.Size, Extra: i.Nested,
	}
	if q.TTL > 0 {
		r.Expires = as.wall + q.TTL
	}
	if r.Object.IsZero() {
		r.Size = uint64(len(r.Value))
	}
	if yr.WriteMode(q.Mode) == yr.WriteThrough {
		as.saveThrough(q, i, r)
		return
	}
	if r.Size > slowToSave { // if all memory is lost meanwhile, the value that it replaces must not come back
		end := as.postpone(q, i.Index)
		as.secondLevel.Delete(i.Key, version-1, func() {
			as.turn()
			end(yr.OK)
			as.settle()
		})
	}
	as.countSaving(i.Key, 1)
	as.saveBack(i.Key, r, saveTries)
}

// postpone keeps the answer about a key back until end is called.
func (as *asking) postpone(q *question, index uint32) (end func(yr.Code)) {
	q.left++
	if q.unsaved == nil {
		q.unsaved = make(map[uint32]bool)
	}
	q.unsaved[index] = true
	return func(code yr.Code) {
		delete(q.unsaved, index)
		if code != yr.OK && q.done != nil {
			q.outcomes = append(q.outcomes, Outcome{Index: int(index), Code: code})
		}
		if q.left--; q.left == 0 {
			as.finish(q)
		}
	}
}

// Unsaved is how many values and expiries of this node wait to be written back.
func (n *Node) Unsaved() int { return n.asking.saving + len(n.home.unsavedExpiries) }

// SaveAgain has the large value of a key saved, unless that is known to be done: whoever was to
// do it is gone. key is an internal name, and the bytes lie on this node.
func (n *Node) SaveAgain(key []byte) {
	r, ok := n.records.table.Get(yr.SlotOf("", key), key)
	if ok && r.Version != 0 && r.Flags&saved == 0 && n.durable(r.Mode) {
		own := ownRecord(&r)
		n.asking.countSaving(key, 1)
		n.asking.saveBack(bytes.Clone(key), &own, saveTries)
	}
}

// store makes one attempt to save a record.
func (as *asking) store(key []byte, r *Record, done func(error)) {
	name := string(key)
	as.saves[name]++
	r.Flags &^= hasLateSaves
	as.secondLevel.Save(key, r, func(err error) {
		as.turn()
		as.saves[name]--
		if as.saves[name] == 0 {
			delete(as.saves, name)
		}
		done(err)
		as.settle()
	})
}

func (as *asking) saveThrough(q *question, i wire.KeyItem, r *Record) {
	end := as.postpone(q, i.Index)
	as.store(i.Key, r, func(err error) {
		if err == nil {
			as.tellSaved(i.Key, r, isUpdate(q.What) || q.Existence == uint8(yr.NewKey), end)
			return
		}
		if yr.CodeOf(err) == yr.DiskFull {
			q.noSpace = err
		}
		as.rollBack(i.Key, r.Version, func() { end(yr.CodeOf(err)) })
	})
}

func (as *asking) saveBack(key []byte, r *Record, tries int) {
	r.Size = bindingOf(r).Size // the table keeps no size for a small value
	as.store(key, r, func(err error) {
		if err != nil && tries == saveTries && !as.isWriteThrough(r.Mode) { // this may last, and the value that it replaces must not come back
			as.secondLevel.Delete(key, r.Version-1, func() {})
		}
		as.noteRefusal(key, r, err)
		if yr.CodeOf(err) == yr.DiskFull {
			tries = saveTries // the value waits for space without a limit
		}
		if err != nil && tries > 1 {
			as.late.add(as.now+saveAgain, func() { as.repeatSave(key, r, tries-1, err) })
			return
		}
		as.countSaving(key, -1)
		if err == nil {
			as.tellSaved(key, r, false, func(yr.Code) {})
		} else {
			as.secondLevel.GaveUp(key, err)
		}
	})
}

// repeatSave follows a failed attempt. A deleted value that has found no space is given up, because it could be stored
// before its tombstone, which has found none either.
func (as *asking) repeatSave(key []byte, r *Record, tries int, failure error) {
	if yr.CodeOf(failure) != yr.DiskFull || !as.records.isDeletedSince(key, r.Version) {
		as.saveBack(key, r, tries)
		return
	}
	as.noteRefusal(key, r, nil)
	as.countSaving(key, -1)
	as.tellSaved(key, r, false, func(yr.Code) {})
}

// tellSaved tells the home of a key that the second level has a version. If that is not
// the key's any more, it goes. then is told what the writer is to hear.
// A home of 0.5.0 checks only for a conditional write whether later versions have skipped it.
func (as *asking) tellSaved(key []byte, r *Record, conditional bool, then func(yr.Code)) {
	at, version := yr.SlotOf("", key), r.Version
	if note, ok := as.records.table.Get(at, key); ok && note.Version == version && as.slots[at].role == roleNone {
		note = ownRecord(&note)
		note.Flags |= saved
		_ = as.records.put(at, key, &note) // or the next daemon saves it again
	}
	q := as.ask(askSaved, yr.ID{}, 1, as.clock.Add(forever), func(q *question) {
		switch {
		case len(q.outcomes) == 0:
			then(yr.OK)
		case q.outcomes[0].Code == yr.ObjectNotFound:
			as.secondLevel.Delete(key, version, func() { then(yr.OK) })
		default:
			then(q.outcomes[0].Code)
		}
	})
	q.add(&wire.KeyItem{Key: key, Number: version, Record: true, Expires: r.Expires, Asked: conditional})
	as.pose(q)
}

// markSaved notes at home that the second level has a version of a key, and tells the replica now or later.
func (n *Node) markSaved(at yr.Slot, i *wire.KeyItem, later bool) yr.Code {
	key, version := i.Key, i.Number
	old, ok := n.lookup(at, key)
	switch {
	case n.home.emptied[string(key)] >= version: // that rollback came too early to find it
		n.deleteStored(at, key, version)
		return yr.DiskFailed
	case ok && old.Version > version && n.mayHaveSkipped(at, key, version):
		n.markRollbackStale(key)
		return yr.Communication
	case ok && n.isWriteThrough(old.Mode) && (old.Version > version || old.Object == Withdrawn):
		n.markRollbackStale(key)
		return yr.OK // its writer is told that it is safe, so it stays until the later one is
	case ok && n.isWriteThrough(old.Mode) && old.Version < version: // a rollback has gone too far back
		_ = n.withdraw(at, key, &old) // without room, it is found when the key is read from the second level
		return yr.OK
	case !ok && version < n.slots[at].first: // an earlier home may have lost the write or rolled it back
		n.deleteStored(at, key, version)
		return yr.Communication
	case !ok: // deleted since. The home sees to it, so that no rollback finds it
		n.deleteStored(at, key, version)
		return yr.OK
	case old.Version != version:
		return yr.ObjectNotFound
	}
	r := ownRecord(&old)
	r.Flags |= saved
	n.flagLateSaves(key, &r)
	if err := n.records.put(at, key, &r); err != nil {
		return yr.OK // it is saved all the same, and is saved again for the next reader
	}
	if later {
		n.replicas.confirmLater(at, key, version)
		return yr.OK
	}
	response := n.replicas.promise
	n.replicas.promise = promises{}
	n.replicas.tell(at, copyPut, key, &r)
	n.replicas.promise = response                                                // the writer need not wait: a replica that misses this saves the value again
	if i.Record && max(r.Expires-i.Expires, i.Expires-r.Expires) > expirySlack { // changed while it was saved
		n.writeExpiryBack(at, key)
	}
	return yr.OK
}

// mayHaveSkipped reports whether the later versions of a key may derive from the value before a version, because that
// version was rolled back or lost. A later increment skips a plain write too.
func (n *Node) mayHaveSkipped(at yr.Slot, key []byte, version uint64) bool {
	beganLater := n.cluster != nil && version < n.slots[at].born<<32
	return n.home.rolledBack[string(key)] >= version || beganLater
}

// ownRecord is a record that does not lie in the table.
func ownRecord(r *Record) Record {
	own := *r
	own.Value, own.Extra = bytes.Clone(r.Value), bytes.Clone(r.Extra)
	return own
}

// evict takes a value out of memory if it may go: because the second level has it, or
// because its key was written like that. Then the key ends.
func (n *Node) evict(at yr.Slot, key []byte, r *Record) yr.Code {
	mode := yr.WriteMode(r.Mode)
	switch {
	case r.Object == storedOnly:
		return yr.OK
	case r.Flags&saved != 0:
		own, second := ownRecord(r), secondOf(r.Object, r.Value)
		own.Flags &^= twoHolders | keepsOriginal
		own.Object, own.Size, own.Value = storedOnly, bindingOf(r).Size, nil
		if err := n.records.put(at, key, &own); err == nil {
			n.replicas.tell(at, copyPut, key, &own)
		} else if n.pageOut(at, key, &own) != yr.OK {
			return yr.CodeOf(err)
		}
		n.records.release(r.Object, key)
		n.records.release(second, key)
		return yr.OK
	case mode == yr.MemoryEvict, mode == yr.WriteBackEvict:
		n.remove(at, key, r)
		return yr.OK
	}
	return yr.ResourceNotEnough
}

// Restore gives a key back to memory whose value was read from the second level: every
// reader finds it there until it is evicted again. An object that is not needed, because
// the key has changed or somebody else was faster, is dropped. done is called once.
func (n *Node) Restore(tenant yr.Tenant, key []byte, version uint64, b *Binding, done func()) {
	n.turn()
	q := n.asking.ask(askRestore, yr.ID{}, 1, time.Time{}, func(*question) { done() })
	i := wire.KeyItem{Number: version, Value: b.Value, Object: b.Object, Size: b.Size}
	i.Key, _ = n.key(tenant, key)
	q.add(&i)
	n.asking.pose(q)
	n.settle()
}

func (n *Node) restore(at yr.Slot, i *wire.KeyItem) yr.Code {
	old, ok := n.lookup(at, i.Key)
	if !ok || old.Version > i.Number || old.Object != storedOnly {
		return yr.ObjectNotFound
	}
	r := ownRecord(&old) // a later version is of a write that was cut off after it had replaced this one there
	r.Version, r.Value, r.Object, r.Size = i.Number, i.Value, i.Object, i.Size
	n.records.version = max(n.records.version, r.Version)
	if err := n.records.put(at, i.Key, &r); err != nil {
		return yr.CodeOf(err)
	}
	n.replicas.tell(at, copyPut, i.Key, &r)
	return yr.OK
}

// hurry loads a slot that somebody waits for by itself, rather than in its turn among thousands.
func (n *Node) hurry(at yr.Slot) {
	if s := &n.slots[at]; s.loading && !s.open && s.hurried != s.gather {
		s.hurried = s.gather
		n.load(at)
	}
}

// load learns what the second level has of a slot that begins from nothing.
func (n *Node) load(at yr.Slot) {
	s := &n.slots[at]
	if s.loadDropped {
		s.hurried = 0
	}
	s.loading, s.loadDropped = true, false
	birth, term := s.gather, s.homeTerm // a load that has skipped records must not open the slot in a later term
	current := func() bool { return s.gather == birth && s.homeTerm == term && s.role == roleHome && !s.open }
	n.secondLevel.Load(at, func(key []byte, r *Record) {
		n.home.lastStoredRead = n.now
		if !current() {
			return
		}
		old, inTable := n.records.table.Get(at, key)
		if inTable && old.Version >= r.Version {
			return
		}
		r.Object, r.Flags = storedOnly, r.Flags|saved
		n.records.version = max(n.records.version, r.Version)
		staysOut := IsPageable(r) && n.secondLevel.HasLoadedEnough() && n.secondLevel.MayPageOut()
		if staysOut || n.records.put(at, key, r) != nil {
			_ = n.records.pageOut(at, key, r.Expires) // the slot has no mark yet, so this needs no memory
		}
	}, func(err error) {
		n.turn()
		switch {
		case !current():
		case err != nil:
			n.late.add(n.now+saveAgain, func() {
				if current() {
					n.load(at)
				}
			})
		default:
			s.loading = false
			n.openBorn(at)
		}
		n.settle()
	})
}

// Together runs many callbacks of the second level as one call, so that the waiting requests are examined once.
func (n *Node) Together(callbacks func()) {
	n.turn()
	n.then(callbacks)
	n.settle()
}
