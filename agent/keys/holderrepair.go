package keys

// A home keeps the values with twoHolders on two nodes. It checks them in each generation, and when it opens their slot.
// A copy on an unreachable node stays recorded. A copy that is lost, or is on a draining node, is replaced.

import (
	"bytes"
	"slices"

	"yr/pkg/wire"
	"yr/pkg/yr"
)

const (
	// repairRetry is the time, in ms, after which a slot is checked again if a repair has failed.
	repairRetry = 5000
	// A round of repairs ends with the slot in which it has found repairValues values or has seen auditRecords records.
	repairValues = 1024
)

// slotHolders is the state of the repairs of one slot.
type slotHolders struct {
	inUse   bool   // the slot may have values with twoHolders
	checked uint64 // the generation of the last check; 0: a check is due
	single  int    // values that wait for a new second copy
	retry   *deadline
}

// repairState is the progress of a round of repairs.
type repairState struct {
	active   bool
	nextSlot yr.Slot
	queue    [][]byte       // keys
	absent   map[yr.ID]bool // copies that their holders no longer have
	copying  int
}

// awaitingHolder counts the values of this home's keys that wait for a new second holder.
func (n *Node) awaitingHolder() (values uint64) {
	for i := range n.slots {
		if s := &n.slots[i]; s.open {
			values += uint64(s.seconds.single) //nolint:gosec // not negative
		}
	}
	return values
}

// checkHoldersOf schedules a check of a slot.
func (n *Node) checkHoldersOf(at yr.Slot) {
	s := &n.slots[at].seconds
	s.inUse, s.checked = true, 0
	n.startRepair(0)
}

func (n *Node) startRepair(delay int64) {
	if r := &n.holders.repair; n.values != nil && n.cluster != nil && !r.active {
		r.active = true
		n.late.add(n.now+delay, func() { n.then(n.beginRepairs) })
	}
}

func (n *Node) repairLater(at yr.Slot) {
	if s := &n.slots[at].seconds; s.retry == nil || s.retry.pos < 0 {
		s.retry = n.late.add(n.now+repairRetry, func() { n.checkHoldersOf(at) })
	}
}

// beginRepairs scans the next slots that are due, and asks the holders whether they still have their copies.
func (n *Node) beginRepairs() {
	r, byHolder := &n.holders.repair, map[*peer][]Stray{}
	var scanned []yr.Slot
	for left, seen := yr.Slots, 0; left > 0 && len(r.queue) < repairValues && seen < auditRecords; left-- {
		at, s := r.nextSlot, &n.slots[r.nextSlot]
		r.nextSlot = (at + 1) % yr.Slots
		if !s.open || !s.seconds.inUse || s.seconds.checked >= n.holders.generation {
			continue
		}
		scanned = append(scanned, at)
		s.seconds.inUse, s.seconds.checked = false, n.holders.generation
		n.records.each(at, func(key []byte, record *Record) {
			seen++
			if record.Flags&twoHolders == 0 || !inMemory(record.Object) {
				return
			}
			s.seconds.inUse, r.queue = true, append(r.queue, bytes.Clone(key))
			for _, object := range [...]yr.ID{record.Object, secondOf(record.Object, record.Value)} {
				holder := n.seats.tags[object.Tag()]
				byHolder[holder] = append(byHolder[holder], Stray{Object: object})
			}
		})
	}
	if len(scanned) == 0 {
		r.active = false
		return
	}
	n.search(byHolder, func(result *searchResult) {
		for _, at := range scanned {
			n.slots[at].seconds.single = 0
			if result.timedOut {
				n.repairLater(at)
			}
		}
		r.absent = result.absent
		r.queue = slices.DeleteFunc(r.queue, func(key []byte) bool { return n.neededCopy(key) == nil })
		for _, key := range r.queue {
			n.slots[yr.SlotOf("", key)].seconds.single++
		}
		n.continueRepairs()
	})
}

func (n *Node) continueRepairs() {
	r := &n.holders.repair
	for len(r.queue) > 0 && r.copying < maxCopies {
		key := r.queue[0]
		r.queue = r.queue[1:]
		n.repair(key)
	}
	n.replicas.promise.forget()
	if r.copying == 0 {
		r.active, r.queue, r.absent = false, nil, nil
		n.startRepair(1)
	}
}

// recordToRepair returns a key's record if it has twoHolders and this node may change it.
func (n *Node) recordToRepair(at yr.Slot, key []byte) (Record, bool) {
	if s := &n.slots[at]; !s.open || !n.mayServeSlowWork(s) {
		n.repairLater(at)
		return Record{}, false
	}
	r, ok := n.lookup(at, key)
	return ownRecord(&r), ok && r.Flags&twoHolders != 0 && inMemory(r.Object)
}

// neededCopy makes the repairs of a value that need no transfer. It returns the copy that is still needed, or nil.
func (n *Node) neededCopy(key []byte) *SecondCopy {
	h, at := &n.holders, yr.SlotOf("", key)
	r, ok := n.recordToRepair(at, key)
	if !ok {
		return nil
	}
	first, second := r.Object, secondOf(r.Object, r.Value)
	if !second.IsZero() {
		firstStays := n.onMember(first) && !h.repair.absent[first] && !h.draining[first.Tag()]
		secondDrains := h.draining[second.Tag()]
		switch {
		case h.repair.absent[second] || n.isDead(second.Tag()):
			n.setSecond(at, key, &r, yr.ID{})
		case secondDrains && (!n.needsCopy(&r) || firstStays && len(n.candidates(first)) == 0):
			n.setSecond(at, key, &r, yr.ID{}) // the drain must end although no node can take the copy
		case !secondDrains:
			if !firstStays {
				n.promote(at, key, &r, h.repair.absent[first])
			}
			return nil
		}
	}
	if r.Flags&keepsOriginal != 0 {
		if r, ok = n.recordToRepair(at, key); ok {
			r.Flags &^= twoHolders | keepsOriginal
			n.setSecond(at, key, &r, yr.ID{})
		}
		return nil
	}
	if !n.needsCopy(&r) {
		return nil
	}
	return &SecondCopy{Key: key, Object: first, Size: r.Size, Generation: h.generation}
}

// repair starts to give a value a new second copy.
func (n *Node) repair(key []byte) {
	h, at := &n.holders, yr.SlotOf("", key)
	c := n.neededCopy(key)
	if c == nil {
		n.slots[at].seconds.single--
		return
	}
	nodes := n.candidates(c.Object)
	if len(nodes) == 0 || !n.onMember(c.Object) {
		n.repairLater(at)
		return
	}
	h.repair.copying++
	n.copyToAny(nodes, c, func(second yr.ID, code yr.Code) {
		r, ok := n.recordToRepair(at, key)
		isCurrent := code == yr.OK && ok && r.Object == c.Object && c.Generation == h.generation
		if isCurrent && n.setSecond(at, key, &r, second) {
			n.slots[at].seconds.single--
			n.neededCopy(key) // the first holder may be draining too
		} else {
			n.records.release(second, key)
			n.repairLater(at)
		}
		h.repair.copying--
		n.continueRepairs()
	})
}

func (e *env) onMember(object yr.ID) bool {
	return !object.IsZero() && e.seats.tags[object.Tag()] != nil
}

// setSecond replaces or removes a record's second copy. It fails if the table is full.
func (n *Node) setSecond(at yr.Slot, key []byte, old *Record, second yr.ID) bool {
	r, replaced := ownRecord(old), secondOf(old.Object, old.Value)
	r.Value = nil
	if !second.IsZero() {
		r.Value = second[:]
	}
	if n.rebind(at, key, &r) != nil {
		n.repairLater(at)
		return false
	}
	n.replicas.releaseReplaced(at, replaced, key)
	return true
}

// promote makes the second copy of a value the first, which readers use. The former first copy becomes the second
// unless it is gone. promote reports whether a member has a second copy, so that the value must not be given up.
func (n *Node) promote(at yr.Slot, key []byte, old *Record, firstIsAbsent bool) bool {
	first, second := old.Object, secondOf(old.Object, old.Value)
	if !n.onMember(second) || !n.needsCopy(old) {
		return false
	}
	r := ownRecord(old)
	r.Object, r.Value, r.Version = second, first[:], n.records.nextVersion()
	r.Flags &^= missing
	if firstIsAbsent || n.isDead(first.Tag()) {
		r.Value = nil
	}
	n.noteReplaced(at, key, old)
	if n.rebind(at, key, &r) != nil {
		n.repairLater(at)
		return true
	}
	n.records.version = r.Version
	if holder := n.seats.tags[second.Tag()]; n.durable(r.Mode) && !n.isBefore04(holder) {
		i := wire.KeyItem{Key: key}
		fill(&i, &r)
		n.sendHolder(holder, holderSave, 0, &i)
	}
	n.checkHoldersOf(at)
	n.slots[at].audited = 0 // the promoted copy may be gone too
	n.startAudit(0)
	return true
}
