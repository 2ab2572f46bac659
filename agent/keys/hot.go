package keys

import (
	"hash/crc32"
	"maps"

	"yr/pkg/wire"
	"yr/pkg/yr"
)

// Keys that a node reads over and over are leased to it: for a moment it may answer by
// itself what they are bound to. A home that binds such a key anew recalls it. Whoever
// writes a Causal key, or reads what was written, is answered when every lease has come
// back or run out; for a PRAM key nobody waits.

// leaseTime is how long a binding is leased, in ms. The holder counts from when it
// asked, the home from when it answered.
const leaseTime = 500

// hot is what was leased to this node.
type hot struct {
	*env
	seen     [1024]uint32 // hashes of keys that were asked for lately
	bindings map[string]leasedBinding
	most     int // of bindings, when what has run out is taken out
}

type leasedBinding struct {
	Found
	from  *peer
	until int64
	since uint64 // the slot's SlotMap.Since: a slot that has been elsewhere may have changed without a recall
}

// wanted is 1 for a key that was asked for not long ago: it is worth a lease.
func (hc *hot) wanted(key []byte) uint64 {
	hash := crc32.ChecksumIEEE(key) | 1
	if at := hash >> 1 % uint32(len(hc.seen)); hc.seen[at] != hash {
		hc.seen[at] = hash
		return 0
	}
	return 1
}

// leased is the binding of a key that was leased to this node.
//
// hot: every read of a key that is at home elsewhere.
func (hc *hot) leased(at yr.Slot, key []byte) (f Found, ok bool) {
	l, ok := hc.bindings[string(key)]
	if !ok {
		return f, false
	}
	moved := l.from != hc.slots[at].home || l.since != hc.seats.since(at)
	expired := l.until <= hc.now || l.until-leaseTime <= hc.suspension.resumedMillis
	if expired || moved || hc.slots[at].parked > 0 {
		delete(hc.bindings, string(key))
		return f, false
	}
	return l.Found, true
}

// borrow keeps a binding that was leased with an answer, unless this node has asked for a
// change of that slot since: its sessions would miss their own writes.
func (hc *hot) borrow(p *part, key []byte, f *Found, said *wire.KeyItem) {
	if at := yr.SlotOf("", key); said.Asked && p.Order > hc.slots[at].wrote {
		if len(hc.bindings) >= hc.most {
			maps.DeleteFunc(hc.bindings, func(_ string, l leasedBinding) bool { return l.until <= hc.now })
			hc.most = 2*len(hc.bindings) + 1024
		}
		hc.bindings[string(key)] = leasedBinding{*f, p.to, p.sent + leaseTime, hc.seats.since(at)}
	}
}

// forgetOwn is for a key that this node asks to change.
func (hc *hot) forgetOwn(s *slot, key []byte, order uint64) {
	s.wrote = order
	delete(hc.bindings, string(key))
}

// forgetLent takes a STALE frame.
func (hc *hot) forgetLent(from *peer, number uint64, items []byte) {
	for len(items) > 0 {
		var i wire.KeyItem
		items = next(items, &i)
		delete(hc.bindings, string(i.Key))
	}
	hc.cluster.Send(from.node, func(dst []byte) []byte {
		return wire.AppendHomeNote(dst, wire.KeyForgotten, 0, number, hc.seats.version(), nil)
	})
}

// lessor grants and recalls the read leases of keys whose home is this node.
type lessor struct {
	*env
	replicas *replicator

	recalls  map[string]*recall // keys whose leases are being ended
	byNumber map[uint64]*recall // by STALE frame
	recalled uint64
}

// recall is a key whose leases are being ended.
type recall struct {
	key   string
	left  map[uint64]struct{} // STALE frames without an answer
	floor int64               // ms: not over before
	until int64               // ms: over at the latest
	over  bool
	waits []*verdict
	limit *deadline
}

// lease gives the reader of a binding a lease with the answer.
func (ls *lessor) lease(to *peer, key []byte, expires int64, said *wire.KeyItem) {
	if to == ls.self || !ls.replicas.promise.none() || expires != 0 {
		return
	}
	s := &ls.slots[yr.SlotOf("", key)]
	if s.leases == nil || s.leasedUntil <= ls.now {
		s.leases = make(map[string]map[*peer]int64)
	}
	if len(s.leases) >= s.leasesMost {
		maps.DeleteFunc(s.leases, func(_ string, leases map[*peer]int64) bool {
			maps.DeleteFunc(leases, func(_ *peer, until int64) bool { return until <= ls.now })
			return len(leases) == 0
		})
		s.leasesMost = 2*len(s.leases) + 16
	}
	leases := s.leases[string(key)]
	if leases == nil {
		leases = make(map[*peer]int64, 1)
		s.leases[string(key)] = leases
	}
	leases[to] = ls.now + leaseTime
	s.leasedUntil = ls.now + leaseTime
	said.Asked = true
}

// recall ends the leases of a key that has changed.
//
// hot: every key that is written.
func (ls *lessor) recall(at yr.Slot, key []byte, consistency uint8) {
	s := &ls.slots[at]
	if s.leasedUntil <= ls.now {
		s.leases = nil
		return
	}
	r := ls.recalls[string(key)] // of an earlier write
	leases := s.leases[string(key)]
	delete(s.leases, string(key))
	causal := consistency == uint8(yr.Causal)
	if causal && r == nil && (len(leases) > 0 || s.leasedBefore > ls.now) {
		r = &recall{key: string(key), left: make(map[uint64]struct{}), floor: s.leasedBefore}
		ls.recalls[r.key] = r
	}
	until := s.leasedBefore
	for _, to := range ls.seats.known {
		end := leases[to]
		if end <= ls.now {
			continue
		}
		ls.recalled++
		number := ls.recalled
		ls.cluster.Send(to.node, func(dst []byte) []byte {
			return wire.AppendHomeNote(dst, wire.KeyStale, 0, number, ls.seats.version(), wire.AppendKeyItem(nil, &wire.KeyItem{Key: key}))
		})
		if until = max(until, end); causal {
			r.left[number] = struct{}{}
			ls.byNumber[number] = r
		}
	}
	if !causal || r == nil {
		return
	}
	ls.replicas.promise.recalls = append(ls.replicas.promise.recalls, r)
	ls.late.remove(r.limit)
	r.until = max(r.until, until)
	r.limit = ls.late.add(r.until, func() { ls.settled(r) })
}

// leaseBefore is for a slot whose former home may have leased keys: until then.
func (s *slot) leaseBefore(until int64) {
	s.leasedBefore, s.leasedUntil = max(s.leasedBefore, until), max(s.leasedUntil, until)
}

// recallEnds returns, for each slot with unfinished recalls, the time at which they are over at the latest.
func (ls *lessor) recallEnds() map[yr.Slot]int64 {
	ends := make(map[yr.Slot]int64)
	for key, r := range ls.recalls {
		at := yr.SlotOf("", []byte(key))
		ends[at] = max(ends[at], r.until)
	}
	return ends
}

// recalledBy takes a FORGOTTEN frame.
func (ls *lessor) recalledBy(number uint64) {
	r := ls.byNumber[number]
	delete(ls.byNumber, number)
	if r == nil {
		return
	}
	if delete(r.left, number); len(r.left) == 0 && r.floor <= ls.now {
		ls.settled(r)
	}
}

// settled answers who waited for the leases of a key.
func (ls *lessor) settled(r *recall) {
	if ls.recalls[r.key] == r {
		delete(ls.recalls, r.key)
	}
	for number := range r.left {
		delete(ls.byNumber, number)
	}
	r.over = true
	ls.late.remove(r.limit)
	waits := r.waits
	r.waits = nil
	for _, v := range waits {
		v.known(true)
	}
}

// look makes the present answer wait if a read of the key shows what others do not know.
//
// hot: every key that is read.
func (ls *lessor) look(slot yr.Slot, key []byte) {
	ls.replicas.promise.oweChanges(&ls.slots[slot])
	if len(ls.recalls) > 0 {
		if r := ls.recalls[string(key)]; r != nil {
			ls.replicas.promise.recalls = append(ls.replicas.promise.recalls, r)
		}
	}
}
