package keys

import (
	"bytes"

	"yr/pkg/wire"
	"yr/pkg/yr"
)

// A write-through is rolled back if it fails, or if its bytes are lost with their node before they are saved. The key returns to the value
// in the second level, which is the last acknowledged one. The record is withdrawn until the primary has loaded that value. A request that
// finds a withdrawn record resumes the rollback on the current primary and waits for its end.

// Withdrawn is the placeholder object of a key that is being rolled back.
var Withdrawn = yr.ID([]byte("~~withdrawn~~~~~~~~~"))

// emptiedTTL is how long, in ms, a primary expects late saves that began before a rollback.
const emptiedTTL = 3_600_000

// rollback is a pending load of a key from the second level.
type rollback struct {
	recall      // responses that wait for the rollback
	stale  bool // the key was saved or deleted during the load
}

// bytesLost handles a record whose bytes are gone from memory, or will never be saved.
func (n *Node) bytesLost(at yr.Slot, key []byte, r *Record) yr.Code {
	switch {
	case r.Flags&saved != 0:
		return n.evict(at, key, r)
	case n.isWriteThrough(r.Mode):
		return n.withdraw(at, key, r)
	case !n.onMember(r.Object) && n.promote(at, key, r, false):
		return yr.OK
	case n.needsCopy(r):
		n.searchForReader(key, r)
		return yr.OK
	}
	n.remove(at, key, r)
	return yr.OK
}

func (e *env) isWriteThrough(mode uint8) bool {
	return yr.WriteMode(mode) == yr.WriteThrough && e.secondLevel != nil
}

// withdraw hides a value from readers and starts a rollback. The current response waits for the rollback.
func (n *Node) withdraw(at yr.Slot, key []byte, old *Record) yr.Code {
	if object := old.Object; object != Withdrawn {
		r := ownRecord(old)
		r.Object, r.Size, r.Value, r.Expires, r.Flags = Withdrawn, bindingOf(old).Size, nil, 0, r.Flags&onDisk
		if err := n.rebind(at, key, &r); err != nil {
			return yr.CodeOf(err)
		}
		n.records.release(object, key)
		n.markRollbackStale(key) // a pending load belongs to an earlier failure
	}
	back := n.home.rollbacks[string(key)]
	if back == nil {
		back = &rollback{}
		n.home.rollbacks[string(key)] = back
		n.loadRollback(at, bytes.Clone(key), back)
	}
	n.replicas.promise.recalls = append(n.replicas.promise.recalls, &back.recall)
	return yr.OK
}

// markRollbackStale makes a key's pending rollback, if any, load the key again.
func (n *Node) markRollbackStale(key []byte) {
	if back := n.home.rollbacks[string(key)]; back != nil {
		back.stale = true
	}
}

func (n *Node) loadRollback(at yr.Slot, key []byte, back *rollback) {
	back.stale = false
	n.secondLevel.Find(key, func(stored *Record, err error) {
		if stored != nil && !n.isWriteThrough(stored.Mode) { // a stored tombstone has another mode too
			stored = nil
		}
		n.turn()
		defer n.settle()
		r, ok := n.records.table.Get(at, key)
		switch {
		case !ok || r.Object != Withdrawn || !n.slots[at].open:
		case err != nil || !n.mayServeSlowWork(&n.slots[at]) || n.home.deletions[string(key)] != nil:
			n.late.add(n.now+saveAgain, func() { n.loadRollback(at, key, back) })
			return
		case back.stale:
			n.loadRollback(at, key, back)
			return
		default:
			n.finishRollback(at, key, &r, stored)
		}
		delete(n.home.rollbacks, string(key))
		n.replicas.promise.forget() // a replica that misses this has the withdrawn record
		n.resume(at, key)
		n.leases.settled(&back.recall)
	})
}

// finishRollback restores the stored record, or deletes the key if stored is nil.
func (n *Node) finishRollback(at yr.Slot, key []byte, r, stored *Record) {
	n.rememberVersion(n.home.rolledBack, string(key), r.Version)
	if stored == nil {
		n.rememberVersion(n.home.emptied, string(key), r.Version)
		n.remove(at, key, r)
		return
	}
	stored.Object, stored.Flags = storedOnly, stored.Flags|saved
	if n.rebind(at, key, stored) == nil && stored.Expires != 0 { // if memory is full, the next reader tries again
		n.home.timers.arm(at, key, stored.Expires)
	}
}

// rememberVersion notes a version for as long as a late save of it may be reported.
func (n *Node) rememberVersion(versions map[string]uint64, key string, version uint64) {
	versions[key] = max(versions[key], version)
	n.late.add(n.now+emptiedTTL, func() {
		if versions[key] == version {
			delete(versions, key)
		}
	})
}

// rollBack asks the home of a key to roll a version back.
func (as *asking) rollBack(key []byte, version uint64, done func()) {
	q := as.ask(uint8(Lost), yr.ID{}, 1, as.clock.Add(forever), func(*question) { done() })
	q.add(&wire.KeyItem{Key: key, Number: version})
	as.pose(q)
}
