package keys

// A restarted daemon keeps its slots. Shared memory has their records, but not their holders and latches, nor which
// requests took effect. It may also have writes that never reached the replica. So the home sends a digest of each slot,
// and opens it when the replica has responded with that state, and with its own records if the digests differ.

import (
	"hash/crc32"
	"math/bits"
	"slices"

	"yr/pkg/wire"
	"yr/pkg/yr"
)

const (
	// restoreBatch is how many slots are requested from one replica at a time.
	restoreBatch = 32
	// restoreTimeout is how long, in ms, the home waits for a batch. Then it opens the slots with its own records.
	restoreTimeout = silence + 1000

	restoreResponse = 1 << 0 // flag of a RESTORE frame
)

// restoration is the progress of restoring slots from one replica.
type restoration struct {
	slots     []yr.Slot // that are not open yet
	requested []yr.Slot
	timeout   *deadline
}

// digest is equal on two nodes if they have the same records of a slot. A version identifies its value.
func (rs *records) digest(at yr.Slot) uint64 {
	sum := rs.slots[at].born
	rs.each(at, func(key []byte, r *Record) {
		hash := uint64(crc32.ChecksumIEEE(key))<<32 | uint64(crc32.ChecksumIEEE(r.Object[:]))
		if r.Flags&twoHolders != 0 {
			hash ^= uint64(crc32.ChecksumIEEE(r.Value))
		}
		for _, word := range [...]uint64{r.Version, uint64(r.Expires), uint64(r.Flags)} { //nolint:gosec // only hashed
			hash = bits.RotateLeft64((hash^word)*0x9e3779b97f4a7c15, 29)
		}
		sum += hash
	})
	return sum
}

func (n *Node) awaitsRestore(at yr.Slot, from *peer) bool {
	s := &n.slots[at]
	return s.role == roleHome && !s.open && s.replica == from && n.seats.slots.Sync[at] == yr.SlotRestoring
}

// continueRestore requests the next batch from a replica, unless one is under way.
func (n *Node) continueRestore(from *peer) {
	r := &from.restoration
	isDone := func(at yr.Slot) bool { return !n.awaitsRestore(at, from) }
	if r.requested = slices.DeleteFunc(r.requested, isDone); len(r.requested) > 0 || len(r.slots) == 0 {
		return
	}
	n.late.remove(r.timeout)
	if r.slots = slices.DeleteFunc(r.slots, isDone); len(r.slots) == 0 {
		return
	}
	r.requested = slices.Clone(r.slots[:min(len(r.slots), restoreBatch)])
	var items []byte
	for _, at := range r.requested {
		items = wire.AppendKeyItem(items, &wire.KeyItem{Index: uint32(at), Number: n.records.digest(at)})
	}
	n.cluster.Send(from.node, func(dst []byte) []byte {
		return wire.AppendHomeNote(dst, wire.KeyRestore, 0, 0, n.seats.version(), items)
	})
	r.timeout = n.late.add(n.now+restoreTimeout, func() {
		for _, at := range slices.DeleteFunc(r.slots, isDone) {
			n.takeOver(at, n.slots[at].since)
		}
		*r = restoration{}
	})
}

// handleRestore responds to a RESTORE frame. The response has the items of COPY frames, but is not one of
// them, because the home may be rejecting those for lack of memory.
func (rp *replicator) handleRestore(home *peer, items []byte) {
	response := &peer{node: home.node, isRestoreResponse: true}
	for m := rp.seats.slots; len(items) > 0; {
		var i wire.KeyItem
		items = next(items, &i)
		at := yr.Slot(i.Index) % yr.Slots //nolint:gosec // below yr.Slots
		s := &rp.slots[at]
		if s.role != roleReplica || s.home != home || m.Sync[at] != yr.SlotRestoring || s.born != m.Born[at] {
			continue
		}
		s.replication = replication{replica: response, copying: copySending}
		rp.copy(&s.replication, &wire.KeyItem{Code: copyRestore, Index: uint32(at)})
		rp.introduceLinks(s, at)
		differs := rp.records.digest(at) != i.Number
		if differs {
			rp.copy(&s.replication, &wire.KeyItem{Code: copyReplace, Index: uint32(at)})
		}
		if differs || len(rp.origins) > 0 {
			rp.records.each(at, func(key []byte, r *Record) {
				if differs || !rp.origins[r.Object].IsZero() {
					rp.copyRecord(s, at, key, r)
				}
			})
		}
		if !s.paged.incomplete {
			rp.copy(&s.replication, &wire.KeyItem{Code: copyComplete, Index: uint32(at)})
		}
		rp.copy(&s.replication, &wire.KeyItem{Code: copyRestored, Index: uint32(at)})
		s.replication = replication{}
	}
}

// markUnconfirmed begins to replace the records of a slot in place. If the replica fails meanwhile, the slot still has
// every acknowledged write.
func (rs *records) markUnconfirmed(at yr.Slot) {
	s := &rs.slots[at]
	s.unconfirmed = map[string]bool{}
	rs.each(at, func(key []byte, _ *Record) { s.unconfirmed[string(key)] = true })
}

// handleRestored takes a part of the replica's response.
func (n *Node) handleRestored(from *peer, version uint64, items []byte) {
	for len(items) > 0 {
		var i wire.KeyItem
		items = next(items, &i)
		at := slotOfCopy(&i)
		switch s := &n.slots[at]; {
		case !n.awaitsRestore(at, from) || version < s.since:
		case i.Code == copyRestore:
			n.replicas.once.forget(at)
			s.holders, s.latches, s.unconfirmed = nil, nil, nil
		case i.Code == copyReplace:
			n.records.markUnconfirmed(at)
		case i.Code == copyRestored:
			n.openRestored(s, at, from)
		case i.Code == copyPut && n.records.has(at, &i): // a full table could not take it again
			delete(s.unconfirmed, string(i.Key))
		case n.replicas.learnItem(s, at, &i) != nil:
			n.takeOver(at, s.since)
		}
	}
	n.continueRestore(from)
}

func (rs *records) has(at yr.Slot, i *wire.KeyItem) bool {
	r, ok := rs.table.Get(at, i.Key)
	return ok && r.Version == i.Number && r.Expires == i.Expires && r.Flags == i.Flags && r.Object == i.Object &&
		secondOf(r.Object, r.Value) == secondOf(i.Object, i.Value)
}

func (n *Node) openRestored(s *slot, at yr.Slot, replica *peer) {
	n.records.dropUnconfirmed(at)
	if born := n.seats.slots.Born[at]; s.born != born {
		_ = n.records.mark(at, born) // without it the records are sent again after the next crash
	}
	s.inherited = false
	n.join(s, at, replica) // first, so that the replica learns what opening changes
	n.open(at)
	s.leaseBefore(n.now + leaseTime)
}
