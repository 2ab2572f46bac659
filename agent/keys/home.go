package keys

import (
	"slices"

	"yr/pkg/wire"
	"yr/pkg/yr"
)

// The home of keys: what it answers to the questions of other nodes, and of this one.

// homeState is what a home knows beside the table.
type homeState struct {
	timers timers
	queue  []*asked  // until this node decides about their keys
	again  *deadline // looks whether it has authority
	wake   bool      // look whether they can be answered
	items  []byte
	reads  recentReads

	lastStoredRead int64 // ms: when a load, a scan or a listing last got something from the second level

	sweep *deadline // the next scan for paged-out keys that have expired
	swept yr.Slot   // the last slot that it has examined

	unsavedExpiries map[string]bool   // keys whose expiry is being written back
	rolledBack      map[string]uint64 // keys that were rolled back, and from which version
	rollbacks       map[string]*rollback
	deletions       map[string]*deletion
	lateSaves       map[string]*lateSaves
	emptied         map[string]uint64 // keys that a rollback has left without a value, and from which version
}

func (h *homeState) init() {
	h.rollbacks, h.deletions, h.emptied = make(map[string]*rollback), make(map[string]*deletion), make(map[string]uint64)
	h.unsavedExpiries, h.rolledBack = make(map[string]bool), make(map[string]uint64)
	h.lateSaves = make(map[string]*lateSaves)
	h.timers.init()
}

// asked is a part of a question as it arrives at a home.
type asked struct {
	wire.HomeAsk
	from   *peer
	number uint64
	items  []byte
	count  int
	at     int64  // ms, when it came: Wait counts from then
	epoch  uint64 // of from, when it came

	saved savedExpiry // of an Expire that has waited for the second level
}

// here reports whether this node decides about the keys of a slot, and nothing that
// was asked before is still to be done.
//
// hot: every key of every request.
func (n *Node) here(slot yr.Slot) bool {
	s := &n.slots[slot]
	nothingEarlier := s.flying == 0 || s.toward == n.self && !n.settling && !n.asking.mustPark(slot)
	return s.open && s.queued == 0 && s.parked == 0 && nothingEarlier && n.mayServe(s)
}

// admit answers what can be answered. What is at home elsewhere goes back, what is
// not decided here yet waits.
func (n *Node) admit(a *asked) {
	if a.What == askList { // its item names no key but a prefix, and every home is asked
		n.runList(a)
		return
	}
	authority := n.authority()
	var items, later, moved []byte
	count, returned := 0, 0
	for rest := a.items; len(rest) > 0; {
		var i wire.KeyItem
		from := rest
		rest = next(rest, &i)
		raw := from[:len(from)-len(rest)]
		at := yr.SlotOf("", i.Key)
		switch s := &n.slots[at]; {
		case s.role != roleHome || a.Map < s.order.oldestMap:
			s.order.returned = s.order.returned || s.role != roleHome
			moved = wire.AppendKeyItem(moved, &wire.KeyItem{Index: i.Index, Code: codeMoved})
			returned++
		case s.loading && !s.open && a.What == uint8(Evict): // the next round of eviction asks again
			moved = wire.AppendKeyItem(moved, &wire.KeyItem{Index: i.Index, Code: int32(yr.ResourceNotEnough)})
			returned++
		case !s.open || s.queued > 0 || !n.mayServe(s):
			n.hurry(at)
			s.queued++
			later = append(later, raw...)
		case n.mustWait(a, at, &i):
			n.wait(a, at, i.Key, raw)
		default:
			items = append(items, raw...)
			count++
		}
	}
	if returned > 0 {
		n.reply(a, returned, moved)
	}
	if len(later) > 0 {
		rest := *a
		rest.items = later
		n.home.queue = append(n.home.queue, &rest)
		if !authority {
			n.awaitAuthority()
		}
	}
	if count > 0 {
		a.items, a.count = items, count
		n.run(a)
	}
}

// admitQueued tries again what waited for this node to decide.
func (n *Node) admitQueued() {
	queue := n.home.queue
	n.home.queue = nil
	for _, a := range queue {
		for rest := a.items; len(rest) > 0; {
			var i wire.KeyItem
			rest = next(rest, &i)
			n.slots[yr.SlotOf("", i.Key)].queued = 0
		}
	}
	for _, a := range queue {
		if a.epoch == a.from.epoch { // else it was asked in a life that is over, and perhaps asked again since
			n.admit(a)
		}
	}
}

// reply answers count keys of a question.
func (n *Node) reply(a *asked, count int, items []byte) {
	if a.from == n.self {
		items = slices.Clone(items)
		n.then(func() { n.asking.answered(n.self, a.number, count, items) })
		return
	}
	if a.epoch != a.from.epoch {
		return // who asked has forgotten it, and may have asked again
	}
	n.cluster.Send(a.from.node, func(dst []byte) []byte {
		return wire.AppendHomeAnswer(dst, a.number, n.seats.version(), count, items)
	})
}

// returned sends keys back that are not, or no longer, at home here. done: what was asked
// has happened here, and the next home may know of it.
func (n *Node) returned(a *asked, done bool) {
	var items []byte
	moved := wire.KeyItem{Code: codeMoved}
	if done {
		moved.Number = 1
	}
	for rest := a.items; len(rest) > 0; {
		var i wire.KeyItem
		rest = next(rest, &i)
		moved.Index = i.Index
		items = wire.AppendKeyItem(items, &moved)
	}
	n.reply(a, a.count, items)
}

// run answers a question about keys that this node decides about.
func (n *Node) run(a *asked) {
	switch a.What {
	case askGet:
		n.runGet(a)
		return
	case askLatch:
		n.runLatch(a)
		return
	}
	n.replicas.promise.forget()
	remembered := n.cluster != nil && !onlyReads(a.What)
	if n.cluster != nil {
		n.replicas.once.of(a.from.tag).settled = a.Settled
	}
	t := terms{
		mode: a.Mode, consistency: a.Consistency, flags: a.Flags & (sealed | onDisk), absent: a.Existence == uint8(yr.NewKey),
		source: modeSourceOf(a.Flags), ttl: a.TTL, first: n.records.nextVersion(),
	}
	items, count := n.home.items[:0], 0
	for rest := a.items; len(rest) > 0; {
		var i wire.KeyItem
		rest = next(rest, &i)
		count++
		said := wire.KeyItem{Index: i.Index}
		slot := yr.SlotOf("", i.Key)
		switch again := a.Flags&askedBefore != 0; {
		case again && changes(a.What) && n.slots[slot].born > a.Map: // who knew whether it was done is gone
			said.Code = int32(yr.Communication)
		case again && n.replicas.once.did(a, i.Index):
			if a.What == uint8(Delete) {
				n.lookup(slot, i.Key) // the answer waits if it finds a tombstone
			}
			if a.What == askSet && n.durable(a.Mode) { // its writer has yet to save it
				said.Number = n.records.versionBound(slot, &i)
				if said.Number == 0 && n.isWriteThrough(a.Mode) { // it was never saved, and may have been rolled back
					said.Code = int32(yr.Communication)
				}
			}
		case again && changes(a.What) && n.now < n.slots[slot].unsureUntil:
			said.Code = int32(yr.Communication)
		default:
			if remembered {
				n.replicas.by = wire.KeyItem{Asked: true, Tag: a.from.tag, Order: a.Order, Index: i.Index}
			}
			said.Code = int32(n.do(a, &t, slot, &i, &said))
			if n.replicas.by = (wire.KeyItem{}); remembered && said.Code == 0 {
				n.replicas.once.note(a.from.tag, effect{a.Order, i.Index, slot})
			}
		}
		if isUpdate(a.What) && said.Record && n.isWriteThrough(said.Mode) {
			n.saveUpdate(a, slot, i.Key, wire.AppendKeyItem(nil, &said))
			return // an update has one key
		}
		if n.hidesSecond(a.from, &said) {
			said.Value = nil
		}
		if said.Code != 0 || said.Number != 0 || said.Value != nil {
			items = wire.AppendKeyItem(items, &said)
		}
		if len(items) > maxPart {
			n.replyWhenKnown(a, count, items)
			items, count = nil, 0
		}
	}
	n.replyWhenKnown(a, count, items)
	n.home.items = items
}

// replyWhenKnown is reply for what others have to know first.
func (n *Node) replyWhenKnown(a *asked, count int, items []byte) {
	if n.replicas.promise.none() {
		n.reply(a, count, items)
		return
	}
	items = slices.Clone(items)
	n.replicas.whenKnown(func(ok bool) {
		if ok {
			n.reply(a, count, items)
			return
		}
		n.returned(a, true)
	})
}

// do does what is asked of one key, and fills in what there is to say.
func (n *Node) do(a *asked, t *terms, slot yr.Slot, i, said *wire.KeyItem) yr.Code {
	switch a.What {
	case askSet:
		if i.Number < n.holders.generation && !secondOf(i.Object, i.Value).IsZero() {
			return codeOutdated
		}
		code := n.bind(slot, i.Key, t, &Binding{Value: i.Value, Object: i.Object, Size: i.Size}, i.Nested)
		said.Number = n.otherMode(slot, i.Key, t, code)
		if code == yr.OK && (!i.Object.IsZero() || n.durable(t.mode)) {
			said.Number = n.records.version
			if r, _ := n.records.table.Get(slot, i.Key); len(i.Nested) != len(r.Extra) {
				said.Nested = r.Extra // those of an earlier write stay, and are saved with this one
			}
		}
		return code
	case askIncrement, askSwap:
		return n.update(a, slot, i, said)
	case uint8(Refer):
		n.replicas.hold(slot, i.Key, sessionHolder(a.Session))
		return yr.OK
	case uint8(Unrefer):
		n.unhold(slot, i.Key, sessionHolder(a.Session))
		return yr.OK
	case uint8(References):
		said.Number = n.references(slot, i.Key)
		return yr.OK
	case askHold:
		n.replicas.hold(slot, i.Key, string(i.Value))
		return yr.OK
	case askUnhold:
		n.unhold(slot, i.Key, string(i.Value))
		return yr.OK
	case askUnlatch:
		n.unlatch(slot, i.Key, a.Session, i.Number, a.Flags&exclusive != 0)
		return yr.OK
	case askEnd:
		n.unlatchAll(slot, i.Key, a.Session)
		n.unhold(slot, i.Key, sessionHolder(a.Session))
		return yr.OK
	case askRestore:
		return n.restore(slot, i)
	case askMove:
		return n.move(a, slot, i, said)
	case askSaved:
		n.resume(slot, i.Key)
		n.saveEnded(slot, i.Key, i.Number)
		return n.markSaved(slot, i, false)
	case askStat:
		return n.stat(slot, i, said)
	}
	r, ok := n.lookup(slot, i.Key)
	n.leases.look(slot, i.Key) // also "it is not there" is news
	switch what := What(a.What); {
	case !ok && what == Expire:
		return n.absence(slot, i.Key)
	case !ok && what == Exist && n.absence(slot, i.Key) == yr.KeyLost:
		return yr.KeyLost
	case what == Expire && n.unavailable(&r) == yr.KeyLost:
		return yr.KeyLost
	case !ok:
	case what == Exist && n.unavailable(&r) == yr.ObjectNotFound:
	case what == Exist && n.unavailable(&r) != yr.OK:
		return n.unavailable(&r)
	case what == Exist:
		said.Number = max(bindingOf(&r).Size, 1) // an empty value exists too
	case what == Expire:
		return n.rearm(slot, i.Key, &r, a)
	case what == Evict && a.from != n.self && n.home.reads.take(i.Key):
		return yr.ResourceNotEnough
	case what == Evict && r.Object == storedOnly:
		return n.pageOut(slot, i.Key, &r)
	case what == Evict:
		return n.evict(slot, i.Key, &r)
	case i.Number != 0 && i.Number != r.Version:
	case what == Lost:
		return n.bytesLost(slot, i.Key, &r)
	case what == Delete:
		n.remove(slot, i.Key, &r)
	}
	return yr.OK
}

// reader is a Get that waits for keys.
type reader struct {
	*asked
	keys    [][]byte
	missing int
	limit   *deadline
}

func (n *Node) runGet(a *asked) {
	r := &reader{asked: a}
	for rest := a.items; len(rest) > 0; {
		var i wire.KeyItem
		rest = next(rest, &i)
		r.keys = append(r.keys, i.Key)
	}
	left := a.at + int64(a.Wait) - n.now
	if a.Wait > 0 && left > 0 {
		r.limit = n.late.add(n.now+left, func() { n.serveAgain(r, true) })
	}
	n.serve(r, r.limit == nil)
}

// serveAgain is serve for a reader that has waited. Its keys may have been written or paged out meanwhile.
func (n *Node) serveAgain(r *reader, last bool) {
	if !slices.ContainsFunc(r.keys, func(key []byte) bool { return !n.isReadable(yr.SlotOf("", key), key) }) {
		n.serve(r, last)
		return
	}
	n.late.remove(r.limit)
	n.stopWaiting(r)
	n.admit(r.asked)
}

// serve answers a reader with what there is now, if that is all or the last moment.
func (n *Node) serve(r *reader, last bool) {
	if !last {
		for _, key := range r.keys {
			at := yr.SlotOf("", key)
			if _, ok := n.lookup(at, key); ok || n.absence(at, key) == yr.KeyLost {
				continue
			}
			s := &n.slots[at]
			if s.waiting == nil {
				s.waiting = make(map[string][]*reader)
			}
			s.waiting[string(key)] = append(s.waiting[string(key)], r)
			r.missing++
		}
		n.replicas.promise.forget()
		if r.missing > 0 {
			return
		}
	}
	n.late.remove(r.limit)
	n.stopWaiting(r)
	n.replicas.promise.forget()
	items, count := n.home.items[:0], 0
	for rest := r.items; len(rest) > 0; {
		var i wire.KeyItem
		rest = next(rest, &i)
		var f Found
		n.read(yr.SlotOf("", i.Key), i.Key, &f)
		said := wire.KeyItem{Index: i.Index, Code: int32(f.Code), Number: f.Version, Object: f.Object, Size: f.Size}
		if f.Stored {
			said.Object = storedOnly
		} else if f.Code == yr.OK && f.Object.IsZero() {
			if said.Value = f.Value; f.Value == nil {
				said.Value = []byte{}
			}
		}
		if i.Number != 0 && f.Code == yr.OK && !f.Stored {
			n.leases.lease(r.from, i.Key, f.expires, &said)
		}
		items = wire.AppendKeyItem(items, &said)
		if count++; len(items) > maxPart {
			n.replyWhenKnown(r.asked, count, items)
			items, count = nil, 0
		}
	}
	if count > 0 {
		n.replyWhenKnown(r.asked, count, items)
	}
	n.home.items = items
}

// wakeReaders tells who waits for a key that it is there.
func (n *Node) wakeReaders(at yr.Slot, key []byte) {
	s := &n.slots[at]
	readers, ok := s.waiting[string(key)]
	if !ok {
		return
	}
	if delete(s.waiting, string(key)); len(s.waiting) == 0 {
		s.waiting = nil
	}
	for _, r := range readers {
		if r.missing--; r.missing == 0 {
			n.then(func() {
				if r.missing == 0 && r.limit.pos >= 0 {
					n.serveAgain(r, false)
				}
			})
		}
	}
}

func (n *Node) stopWaiting(r *reader) {
	if r.missing == 0 {
		return
	}
	r.missing = 0
	for _, key := range r.keys {
		s := &n.slots[yr.SlotOf("", key)]
		if s.waiting == nil {
			continue
		}
		s.waiting[string(key)] = slices.DeleteFunc(s.waiting[string(key)], func(o *reader) bool { return o == r })
		if len(s.waiting[string(key)]) == 0 {
			delete(s.waiting, string(key))
		}
		if len(s.waiting) == 0 {
			s.waiting = nil
		}
	}
}
