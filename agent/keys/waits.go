package keys

// Requests that wait at a home for the second level. Nobody may see or build on a write-through before it is saved,
// because it can still be rolled back. A key that is paged out needs its record first (paging.go), and a new expiry is
// saved before it applies (expiry.go). Requests wait for each key by itself, so a second level that is away delays no
// other key. They keep their order, so a stream of writes cannot starve a reader.

import (
	"bytes"

	"yr/pkg/wire"
	"yr/pkg/yr"
)

// staleSave is a flag of a STALE frame: its item is the record of a value that the receiver has, and has to save.
const staleSave = 1 << 1

// keyWait has the waiting requests of one key, each with one item.
type keyWait struct {
	requests []*asked
	busy     bool    // a request to the second level is under way, and resumes the key when it ends
	failure  yr.Code // of the last such request; it is the result of the requests whose time is over
	timer    *deadline
}

// isUnconfirmed reports whether a record has a write-through that is not saved yet, or is being rolled back.
func (e *env) isUnconfirmed(r *Record) bool { return r.Flags&saved == 0 && e.isWriteThrough(r.Mode) }

// isAtHand reports whether the table decides about a key, and no request waits for it.
//
// hot: every key of every request.
func (n *Node) isAtHand(at yr.Slot, key []byte) bool {
	waits := n.slots[at].waits
	return (waits == nil || waits[string(key)] == nil) && !n.records.mayBePagedOut(at, key)
}

// isReadable reports whether a read of a key needs nothing from the second level.
func (n *Node) isReadable(at yr.Slot, key []byte) bool {
	r, _ := n.records.table.Get(at, key)
	return !n.isUnconfirmed(&r) && !n.records.mayBePagedOut(at, key)
}

// mustWait reports whether an item of a request has to wait for the second level, or for earlier requests that do.
//
// hot: every key of every request from another node.
func (n *Node) mustWait(a *asked, at yr.Slot, i *wire.KeyItem) bool {
	switch what := a.What; {
	case n.secondLevel == nil, what == uint8(Evict), what == uint8(Lost), what == askMove:
		return false
	case what == askSaved, what == askRestore:
		return n.records.mayBePagedOut(at, i.Key)
	case a.Flags&askedBefore != 0 && changes(what) && n.replicas.once.did(a, i.Index): // its sender has yet to save it
		return false
	case !n.isAtHand(at, i.Key):
		return true
	case !dependsOnValue(a) && !changes(what):
		return false
	}
	r, _ := n.records.table.Get(at, i.Key)
	if a.What == uint8(Delete) && n.durable(r.Mode) && n.slots[at].paged.incomplete {
		return true // the scan could find a late save of the deleted key
	}
	if !dependsOnValue(a) && inMemory(r.Object) { // saving a large value can take longer than the next write may wait
		return false
	}
	return n.isUnconfirmed(&r) || n.needsSavedExpiry(a, &r)
}

func dependsOnValue(a *asked) bool {
	switch a.What {
	case askGet, askStat, askIncrement, askSwap, uint8(Exist), uint8(Expire):
		return true
	}
	return a.What == askSet && a.Existence == uint8(yr.NewKey)
}

// isOverdue reports whether the sender of a request has stopped waiting. References, latches and reports of saves are
// never overdue, because nobody would repeat them.
func (e *env) isOverdue(a *asked) bool {
	switch {
	case changes(a.What) && a.Wait > 0:
		return e.now >= a.at+int64(a.Wait)
	case changes(a.What), dependsOnValue(a), a.What == askRestore:
		return e.now >= a.at+int64(a.Wait)+Patience.Milliseconds()
	}
	return false
}

// wait puts an item of a request into the queue of its key.
func (n *Node) wait(a *asked, at yr.Slot, key, item []byte) {
	one := *a
	one.items, one.count = item, 1
	s := &n.slots[at]
	if w := s.waits[string(key)]; w != nil {
		w.requests = append(w.requests, &one)
		return
	}
	if s.waits == nil {
		s.waits = map[string]*keyWait{}
	}
	w := &keyWait{requests: []*asked{&one}}
	s.waits[string(key)] = w
	w.timer = n.late.add(n.now+saveAgain, func() { n.reviewWait(at, key, w) })
	switch r, _ := n.records.table.Get(at, key); {
	case !n.isUnconfirmed(&r) && n.needsSavedExpiry(a, &r):
		n.saveExpiry(at, key, &r, w)
	case !n.isUnconfirmed(&r):
		n.pageIn(at, key, w)
	case r.Object == Withdrawn, inMemory(r.Object) && n.holderOf(r.Object) == nil:
		w.failure = n.withdraw(at, key, &r)
		n.replicas.promise.forget()
	}
}

// holderOf returns the member that has an object, or nil.
func (e *env) holderOf(object yr.ID) *peer {
	if e.cluster == nil {
		return e.self
	}
	return e.seats.tags[object.Tag()]
}

// reviewWait runs once a second while requests wait for a key.
func (n *Node) reviewWait(at yr.Slot, key []byte, w *keyWait) {
	var waiting []*asked
	for _, a := range w.requests {
		hasFailedTooLong := w.failure != yr.OK && n.now-a.at > Patience.Milliseconds()/2
		switch {
		case hasFailedTooLong && (changes(a.What) || dependsOnValue(a)):
			n.failWaiting(a, w.failure)
		case n.isOverdue(a):
			n.failWaiting(a, yr.DeadlineExceeded)
		default:
			waiting = append(waiting, a)
		}
	}
	w.requests = waiting
	if w.busy {
		w.timer = n.late.add(n.now+saveAgain, func() { n.reviewWait(at, key, w) })
		return
	}
	if r, _ := n.records.table.Get(at, key); n.isUnconfirmed(&r) && n.mayServe(&n.slots[at]) {
		n.requestSave(key, &r)
	}
	n.resume(at, key)
}

func (n *Node) failWaiting(a *asked, code yr.Code) {
	var i wire.KeyItem
	next(a.items, &i)
	n.reply(a, 1, wire.AppendKeyItem(nil, &wire.KeyItem{Index: i.Index, Code: int32(code)}))
}

// resume admits the waiting requests of a key again, unless the second level is working for them.
func (n *Node) resume(at yr.Slot, key []byte) {
	s := &n.slots[at]
	w := s.waits[string(key)]
	if w == nil {
		return
	}
	name := string(key)
	n.then(func() {
		if s.waits[name] != w || w.busy {
			return
		}
		delete(s.waits, name)
		if len(s.waits) == 0 {
			s.waits = nil
		}
		n.late.remove(w.timer)
		n.readmit(s, w.requests)
	})
}

// readmit admits requests that are older than those in the home's queue.
func (n *Node) readmit(s *slot, requests []*asked) {
	later, queued := n.home.queue, s.queued
	n.home.queue, s.queued = nil, 0
	for _, a := range requests {
		switch {
		case a.epoch != a.from.epoch:
		case n.isOverdue(a):
			n.failWaiting(a, yr.DeadlineExceeded)
		default:
			n.admit(a)
		}
	}
	if len(n.home.queue) > 0 {
		later = append(n.home.queue, later...)
	}
	n.home.queue, s.queued = later, s.queued+queued
}

// returnWaiting sends back the waiting requests of a slot that this node no longer decides about.
func (n *Node) returnWaiting(s *slot) {
	for _, key := range inOrder(s.waits) {
		n.late.remove(s.waits[key].timer)
		for _, a := range s.waits[key].requests {
			n.returned(a, false)
		}
	}
	s.waits = nil
}

// requestSave has a write-through saved by the node that has its bytes, because its writer may be gone.
func (n *Node) requestSave(key []byte, r *Record) {
	i := wire.KeyItem{Key: key}
	fill(&i, r)
	item := wire.AppendKeyItem(nil, &i)
	switch holder := n.holderOf(r.Object); {
	case r.Object == Withdrawn:
	case r.Object.IsZero(), holder == n.self:
		n.handleSaveRequest(item)
	case holder != nil:
		n.cluster.Send(holder.node, func(dst []byte) []byte {
			return wire.AppendHomeNote(dst, wire.KeyStale, staleSave, 0, n.seats.version(), item)
		})
	}
}

// handleSaveRequest tries once to save a record, unless this node is doing that. The home repeats its request.
func (n *Node) handleSaveRequest(item []byte) {
	if len(item) == 0 || n.secondLevel == nil {
		return
	}
	var i wire.KeyItem
	next(bytes.Clone(item), &i)
	as, r := &n.asking, recordOf(&i)
	r.Size = bindingOf(&r).Size
	switch isLarge := !r.Object.IsZero(); {
	case as.saves[string(i.Key)] > 0, isLarge && n.ObjectsBeingBound()[r.Object]:
	case isLarge && n.values != nil && !n.values.Has(r.Object):
		as.rollBack(i.Key, r.Version, func() {})
	default:
		if r.Object.IsZero() { // this node is the home, and the writer may still be saving
			n.expectSave(yr.SlotOf("", i.Key), i.Key, unknownSave)
		}
		as.store(i.Key, &r, func(err error) {
			if err == nil {
				as.tellSaved(i.Key, &r, false, func(yr.Code) {})
			} else if yr.CodeOf(err) == yr.DiskFull {
				as.rollBack(i.Key, r.Version, func() {})
			}
		})
	}
}
