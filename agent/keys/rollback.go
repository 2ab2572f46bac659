package keys

import (
	"bytes"

	"yr/pkg/yr"
)

// A write-through that fails, or whose bytes die with their node before they are saved, is rolled
// back: the key gets the value that the second level has, which is the last one that was
// acknowledged. The record is withdrawn until the home has read what that is. Whoever finds it so
// asks Lost, which takes the rollback up again at any home and is answered when it is over.

// Withdrawn stands for the object of a key that is being rolled back.
var Withdrawn = yr.ID([]byte("~~withdrawn~~~~~~~~~"))

// rememberEmptied is how long, in ms, a home expects saves that began before a rollback.
const rememberEmptied = 3_600_000

// rollback is a reading of the second level that is under way for a key.
type rollback struct {
	recall      // answers that wait for it
	stale  bool // something was saved or deleted meanwhile
}

// bytesLost is told that the bytes of a record are gone from memory, or will never be saved.
func (n *Node) bytesLost(at yr.Slot, key []byte, r *Record) yr.Code {
	switch {
	case r.Flags&saved != 0:
		return n.evict(at, key, r)
	case n.through(r.Mode):
		return n.withdraw(at, key, r)
	}
	n.remove(at, key, r)
	return yr.OK
}

func (e *env) through(mode uint8) bool {
	return yr.WriteMode(mode) == yr.WriteThrough && e.secondLevel != nil
}

// withdraw takes a value away from readers. The present answer waits until the key has another, or none.
func (n *Node) withdraw(at yr.Slot, key []byte, old *Record) yr.Code {
	if object := old.Object; object != Withdrawn {
		r := ownRecord(old)
		r.Object, r.Size, r.Value, r.Expires, r.Flags = Withdrawn, bindingOf(old).Size, nil, 0, r.Flags&onDisk
		if err := n.rebind(at, key, &r); err != nil {
			return yr.CodeOf(err)
		}
		n.records.release(object, key)
		n.readAgain(key) // a reading that is under way is of an earlier failure
	}
	back := n.home.rollbacks[string(key)]
	if back == nil {
		back = &rollback{}
		n.home.rollbacks[string(key)] = back
		n.readBack(at, bytes.Clone(key), back)
	}
	n.replicas.promise.recalls = append(n.replicas.promise.recalls, &back.recall)
	return yr.OK
}

// readAgain has the rollback of a key, if there is one, read the second level again.
func (n *Node) readAgain(key []byte) {
	if back := n.home.rollbacks[string(key)]; back != nil {
		back.stale = true
	}
}

func (n *Node) readBack(at yr.Slot, key []byte, back *rollback) {
	var stored *Record
	back.stale = false
	n.secondLevel.Load(at, func(name []byte, r *Record) {
		if bytes.Equal(name, key) && n.through(r.Mode) {
			stored = new(ownRecord(r))
		}
	}, func(err error) {
		n.turn()
		defer n.settle()
		r, ok := n.records.table.Get(at, key)
		switch {
		case !ok || r.Object != Withdrawn || !n.slots[at].open:
		case err != nil || !n.authority() || n.home.deletions[string(key)] != nil:
			n.late.add(n.now+saveAgain, func() { n.readBack(at, key, back) })
			return
		case back.stale:
			n.readBack(at, key, back)
			return
		default:
			n.reinstate(at, key, &r, stored)
		}
		delete(n.home.rollbacks, string(key))
		n.replicas.promise.forget() // a replica that misses this has the withdrawn record
		n.leases.settled(&back.recall)
	})
}

// reinstate ends a rollback with what the second level has; nil is nothing.
func (n *Node) reinstate(at yr.Slot, key []byte, r, stored *Record) {
	if stored == nil {
		name, version := string(key), r.Version
		n.remove(at, key, r)
		n.home.emptied[name] = version
		n.late.add(n.now+rememberEmptied, func() {
			if n.home.emptied[name] == version {
				delete(n.home.emptied, name)
			}
		})
		return
	}
	stored.Object, stored.Flags = storedOnly, stored.Flags|saved
	if r.Expires != 0 { // asked for meanwhile
		stored.Expires = r.Expires
		n.secondLevel.Expire(key, stored.Version, stored.Expires)
	}
	if n.rebind(at, key, stored) == nil && stored.Expires != 0 { // without room, the next reader tries again
		n.home.timers.arm(at, key, stored.Expires)
	}
}
