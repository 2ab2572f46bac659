package keys

// A home pages the records of saved keys out of a nearly full table, and back in when they are requested. So the number of
// durable keys does not depend on shared memory.

import (
	"math"
	"time"

	"yr/pkg/wire"
	"yr/pkg/yr"
)

// sweepInterval is the time, in ms, between two background scans. Each reads one slot, so a round takes about an hour
// at most.
const sweepInterval = 1000

// IsPageable reports whether evicting a key would page its record out.
func IsPageable(r *Record) bool {
	nested, _ := splitExtra(r.Extra)
	return r.Object == storedOnly && r.Expires != tombstoneExpiry && len(nested) == 0
}

// pageOut takes the record of a saved key out of the table, unless the key is in use.
func (n *Node) pageOut(at yr.Slot, key []byte, r *Record) yr.Code {
	s := &n.slots[at]
	nested, _ := splitExtra(r.Extra)
	inUse := len(nested) > 0 || len(s.holders[string(key)]) > 0 || s.waits[string(key)] != nil
	isBeingSaved := n.home.unsavedExpiries[string(key)] || n.home.lateSaves[string(key)] != nil
	if inUse || isBeingSaved || !n.secondLevel.MayPageOut() {
		return yr.ResourceNotEnough
	}
	if err := n.records.pageOut(at, key, r.Expires); err != nil {
		return yr.CodeOf(err)
	}
	n.replicas.copyChange(s, &wire.KeyItem{Code: copyPageOut, Index: uint32(at), Key: key})
	n.home.timers.disarm(key)
	n.startSweeping()
	return yr.OK
}

// pageIn reads the record of a key for the requests that wait for it. After a failure, reviewWait repeats it.
func (n *Node) pageIn(at yr.Slot, key []byte, w *keyWait) {
	s := &n.slots[at]
	if s.paged.incomplete {
		n.scanSlot(at)
		return
	}
	if n.home.deletions[string(key)] != nil {
		return
	}
	w.busy = true
	n.secondLevel.Find(key, func(r *Record, err error) {
		n.turn()
		defer n.settle()
		w.busy = false
		switch {
		case s.waits[string(key)] != w, !n.mayServeSlowWork(s):
		case err != nil:
			w.failure = yr.DiskFailed
			return
		case r == nil:
			s.paged.remove(key)
		case n.adoptStored(at, key, r) != nil:
			w.failure = yr.StoreFull
			return
		}
		n.resume(at, key)
	})
}

// adoptStored puts a record from the second level into an open slot.
func (n *Node) adoptStored(at yr.Slot, key []byte, r *Record) error {
	defer n.replicas.promise.forget() // a replica that misses this has the fingerprint
	r.Object, r.Flags = storedOnly, r.Flags|saved
	if err := n.records.put(at, key, r); err != nil {
		return err
	}
	n.records.version = max(n.records.version, r.Version)
	n.replicas.tell(at, copyPut, key, r)
	if r.Expires != 0 {
		n.home.timers.arm(at, key, r.Expires)
	}
	n.embrace(askHold, key, r.Extra)
	return nil
}

// slotScan is a pending read of all stored keys of an open slot.
type slotScan struct {
	expired [][]byte
}

// scanSlot completes the fingerprints of a slot, and deletes its paged-out keys that have expired.
func (n *Node) scanSlot(at yr.Slot) {
	s := &n.slots[at]
	if s.paged.scan != nil {
		return
	}
	scan := &slotScan{}
	s.paged.scan, s.paged.nextExpiry = scan, math.MaxInt64
	n.secondLevel.List(at, nil, func(key []byte, r *Record) {
		n.home.lastStoredRead = n.now
		if s.paged.scan != scan || !n.records.mayBePagedOut(at, key) {
			return
		}
		s.paged.add(key, r.Expires)
		if n.hasExpired(r) && len(scan.expired) < yr.MaxKeys {
			scan.expired = append(scan.expired, key)
		}
	}, func(err error) {
		if s.paged.scan != scan {
			return
		}
		n.turn()
		defer n.settle()
		s.paged.scan = nil
		if err != nil {
			s.paged.nextExpiry = 0
			return
		}
		if s.paged.incomplete {
			n.completeFingerprints(at)
		}
		n.askExist(scan.expired, func([]Outcome) {}) // a request deletes a key that has expired
	})
}

func (n *Node) completeFingerprints(at yr.Slot) {
	s := &n.slots[at]
	s.paged.incomplete = false
	n.replicas.tellFingerprints(s, at)
	n.replicas.copyChange(s, &wire.KeyItem{Code: copyComplete, Index: uint32(at)})
	n.replicas.promise.forget()
	for _, key := range inOrder(s.waits) {
		n.resume(at, []byte(key))
	}
}

// askExist is Exist for internal names.
func (n *Node) askExist(keys [][]byte, done func([]Outcome)) {
	q := n.asking.ask(uint8(Exist), yr.ID{}, len(keys), time.Time{}, func(q *question) { done(q.outcomes) })
	for i, key := range keys {
		q.add(&wire.KeyItem{Index: uint32(i), Key: key})
	}
	n.asking.pose(q)
}

func (n *Node) startSweeping() {
	if n.home.sweep == nil || n.home.sweep.pos < 0 {
		n.home.sweep = n.late.add(n.now+sweepInterval, n.sweep)
	}
}

// sweep scans the next slot that may have expired keys. It continues while any key is paged out.
func (n *Node) sweep() {
	for range yr.Slots {
		n.home.swept = (n.home.swept + 1) % yr.Slots
		if s := &n.slots[n.home.swept]; s.open && !s.paged.isEmpty() {
			n.startSweeping()
			if s.paged.nextExpiry <= n.wall {
				n.scanSlot(n.home.swept)
				return
			}
		}
	}
}
