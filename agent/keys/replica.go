package keys

import (
	"math"
	"slices"

	"yr/pkg/wire"
	"yr/pkg/yr"
)

// The replica of a slot has a copy of everything that its home knows. The home
// tells it of changes in frames that are numbered and acknowledged; what the home
// answers because of a change, to whomever, waits until the replica has it. So does
// every read that could show such a change. Who was answered is never wrong later.

// What an item of a COPY frame says about its key.
const (
	copyPut    = iota
	copyDelete // the key is unbound
	copyHold   // Value: a holder
	copyUnhold
	copyLatch // Value: a grant
	copyUnlatch
	copyBegin // Index: a slot of which everything follows; Number: in which map it was born
	copyEnd   // Index: a slot of which that was everything
	copyDone  // Index: a slot; Number: the index in a question (Asked) that took effect there
)

// How a home stands to the replica of a slot.
type copying uint8

const (
	copyNone    copying = iota // there is none, or it has nothing yet
	copySending                // it is being told everything; nobody waits for it
	copyTold                   // it was told everything, but has not said that it has it
	copyWaiting                // it has everything, and answers wait for it
)

// promises is what the answer to the present request has to wait for.
type promises struct {
	owed      []owed
	questions []*question
	recalls   []*recall
}

// owed is a copy that has to arrive.
type owed struct {
	to     *peer
	number uint64
}

// verdict is an answer that is ready, and told when others know what it is about.
type verdict struct {
	left int
	lost bool
	then func(ok bool)
}

func (v *verdict) known(ok bool) {
	v.lost = v.lost || !ok
	if v.left--; v.left == 0 {
		v.then(!v.lost)
	}
}

func (p *promises) none() bool { return len(p.owed)+len(p.questions)+len(p.recalls) == 0 }

// forget begins a new request.
func (p *promises) forget() {
	if !p.none() {
		p.owed, p.questions, p.recalls = p.owed[:0], p.questions[:0], p.recalls[:0]
	}
}

// never is the number of a copy that is not acknowledged.
const never = math.MaxUint64

// owe makes the present answer wait until the replica of a slot has all that it was told
// until now.
func (p *promises) owe(s *slot) {
	to, number := s.replica, s.replica.sent
	if len(to.copies) > 0 {
		number++
	}
	if s.changed == never {
		number = never
	}
	for i := range p.owed {
		if p.owed[i].to == to {
			p.owed[i].number = max(p.owed[i].number, number)
			return
		}
	}
	p.owed = append(p.owed, owed{to, number})
}

// whenKnown calls then when everybody knows who has to, before the present request is
// answered; with false if this node was replaced before.
func (n *Node) whenKnown(then func(ok bool)) {
	p := &n.promise
	v := &verdict{left: 1, then: then}
	for _, o := range p.owed {
		v.left++
		if len(o.to.waits)+len(o.to.stuck) == 0 {
			n.watch(o.to)
		}
		if o.number == never {
			o.to.stuck = append(o.to.stuck, v)
			continue
		}
		o.to.waits = append(o.to.waits, wait{o.number, n.now, v})
	}
	for _, q := range p.questions {
		v.left++
		before := q.done
		q.done = func(q *question) { before(q); v.known(true) }
	}
	for _, r := range p.recalls {
		if r.over {
			continue
		}
		v.left++
		r.waits = append(r.waits, v)
	}
	n.then(func() { v.known(true) })
}

// look makes the present answer wait if a read of the key shows what others do not know.
//
// hot: every key that is read.
func (n *Node) look(slot yr.Slot, key []byte) {
	if s := &n.slots[slot]; s.copying == copyWaiting && s.changed > s.replica.acked {
		n.promise.owe(s)
	}
	if len(n.home.recalls) > 0 {
		if r := n.home.recalls[string(key)]; r != nil {
			n.promise.recalls = append(n.promise.recalls, r)
		}
	}
}

// tell has the replica of a slot know of a change.
//
// hot: every key that is written.
func (n *Node) tell(slot yr.Slot, code int32, key []byte, r *Record) {
	s := &n.slots[slot]
	if s.copying == copyNone {
		return
	}
	i := n.home.by
	i.Code, i.Key = code, key
	if r != nil {
		fill(&i, r)
	}
	n.copy(s, &i)
}

func fill(i *wire.KeyItem, r *Record) {
	i.Number, i.Record, i.Expires, i.Mode, i.Consistency, i.Flags = r.Version, true, r.Expires, r.Mode, r.Consistency, r.Flags
	i.Object, i.Size, i.Nested = r.Object, r.Size, r.Extra
	if r.Object.IsZero() {
		if i.Value = r.Value; i.Value == nil {
			i.Value = []byte{}
		}
	}
}

func (n *Node) tellHolder(slot yr.Slot, code int32, key []byte, holder string) {
	if s := &n.slots[slot]; s.copying != copyNone {
		n.copy(s, &wire.KeyItem{Code: code, Key: key, Value: []byte(holder)})
	}
}

func (n *Node) tellGrant(slot yr.Slot, code int32, key []byte, g *grant) {
	if s := &n.slots[slot]; s.copying != copyNone {
		n.copy(s, &wire.KeyItem{Code: code, Key: key, Value: g.append(nil)})
	}
}

func (n *Node) copy(s *slot, i *wire.KeyItem) {
	p := s.replica
	if len(p.copies) == 0 {
		n.seats.telling = append(n.seats.telling, p)
	}
	p.copies = wire.AppendKeyItem(p.copies, i)
	if s.copying != copyWaiting || s.changed != never {
		s.changed = p.sent + 1
	}
	if s.copying == copyWaiting {
		n.promise.owe(s)
	}
	if len(p.copies) > maxPart {
		n.flush(p)
	}
}

// flush sends what a node is to be told.
func (n *Node) flush(p *peer) {
	if len(p.copies) == 0 {
		return
	}
	flags := uint8(0)
	if p.anew {
		flags, p.anew = 1, false
	}
	p.sent++
	n.cluster.Send(p.node, func(dst []byte) []byte {
		return wire.AppendHomeNote(dst, wire.KeyCopy, flags, p.sent, n.seats.version(), p.copies)
	})
	if p.copies = p.copies[:0]; cap(p.copies) > maxPart {
		p.copies = nil
	}
}

func (n *Node) flushCopies() {
	telling := n.seats.telling
	n.seats.telling = n.seats.telling[:0]
	for _, p := range telling {
		n.flush(p)
	}
	if len(n.seats.synced) > 0 {
		n.cluster.SlotsInSync(n.seats.version(), n.seats.synced)
		n.seats.synced = nil
	}
}

// wait is a verdict that needs a copy to have arrived.
type wait struct {
	number uint64
	since  int64 // ms
	*verdict
}

// stalled is how long a replica may leave copies unacknowledged, until its homes ask the
// leader to let them go on alone.
const stalled = 1500

// pressing is how long, in ms, a new replica may take to acknowledge the next copy.
const pressing = 10_000

// watch looks after a while whether a replica still answers.
func (n *Node) watch(p *peer) {
	n.late.remove(p.watched)
	p.watched = n.late.add(n.now+stalled, func() {
		switch {
		case len(p.waits)+len(p.stuck) == 0:
		case len(p.stuck) == 0 && p.waits[0].since+stalled > n.now:
			n.watch(p)
		default:
			n.goAlone(p)
			n.watch(p)
		}
	})
}

// goAlone asks the leader to let this node decide without a replica.
func (n *Node) goAlone(p *peer) {
	p.stalled = true
	var alone []yr.Slot
	for i := range n.slots {
		if s := &n.slots[i]; s.copying == copyWaiting && s.replica == p {
			alone = append(alone, yr.Slot(i))
		}
	}
	if len(alone) > 0 {
		n.cluster.SlotsAlone(n.seats.version(), alone)
	}
}

// copied takes an acknowledgement. A node that refuses decides about some of the slots
// itself, or knows who does; what it was told about the others it has.
func (n *Node) copied(p *peer, number uint64, refused bool) {
	if refused {
		n.disappoint(p)
	}
	p.acked = max(p.acked, number)
	for len(p.waits) > 0 && p.waits[0].number <= number {
		w := p.waits[0]
		p.waits = p.waits[1:]
		n.then(func() { w.known(true) })
	}
	p.handed = p.handed && len(p.waits) > 0
	for len(p.whole) > 0 && p.whole[0].number <= p.acked {
		w := p.whole[0]
		p.whole = p.whole[1:]
		switch s := &n.slots[w.slot]; {
		case s.replica != p || s.since != w.since:
		case s.copying == copyTold:
			// From now on answers wait for it. What was answered before, it may not have yet.
			s.copying = copyWaiting
			n.flush(p)
			p.whole = append(p.whole, whole{w.slot, p.sent, s.since})
		case s.copying == copyWaiting:
			n.seats.synced = append(n.seats.synced, w.slot)
		}
	}
	n.introduce(p)
}

// disappoint ends the waits for a node that will not keep what it was told.
func (n *Node) disappoint(p *peer) { n.tellWaiting(p, false) }

// relieve ends the waits for a node that no slot depends on any more.
func (n *Node) relieve(p *peer) {
	n.tellWaiting(p, true)
	p.stalled, p.handed = false, false
	n.introduceAgain(p)
}

func (n *Node) tellWaiting(p *peer, ok bool) {
	for _, v := range p.stuck {
		n.then(func() { v.known(ok) })
	}
	for _, w := range p.waits {
		n.then(func() { w.known(ok) })
	}
	p.stuck, p.waits = nil, nil
}

// whole is a slot of which a node has everything, once it has acknowledged that copy.
type whole struct {
	slot   yr.Slot
	number uint64
	since  uint64
}

// How much a new replica is told ahead of its acknowledgements.
const (
	introduceFrames  = 8
	introduceRecords = 512
)

// introduce tells a replica everything about its slots, a little at a time.
func (n *Node) introduce(p *peer) {
	if len(p.strange) > 0 {
		n.press(p)
	}
	for len(p.strange) > 0 && p.sent-min(p.acked, p.sent) < introduceFrames {
		at := p.strange[0]
		s := &n.slots[at]
		if s.replica != p || !s.open || s.copying >= copyTold {
			p.strange = p.strange[1:]
			continue
		}
		if s.copying == copyNone {
			s.copying, s.cursor = copySending, 0
			n.copy(s, &wire.KeyItem{Code: copyBegin, Index: uint32(at)})
			n.introduceLinks(s, at)
		}
		cursor, more := n.table.Range(at, s.cursor, introduceRecords, func(key []byte, r Record) {
			if key[0] != 0 { // else it is the slot's mark
				i := wire.KeyItem{Code: copyPut, Key: key}
				fill(&i, &r)
				n.copy(s, &i)
			}
		})
		if s.cursor = cursor; !more {
			n.copy(s, &wire.KeyItem{Code: copyEnd, Index: uint32(at), Number: s.born})
			s.copying = copyTold
			p.whole = append(p.whole, whole{at, p.sent + 1, s.since})
			p.strange = p.strange[1:]
		}
		if more || len(p.copies) > 64<<10 {
			n.flush(p)
		}
	}
	n.promise.forget()
}

// introduceAgain begins afresh to tell a node what it is to know: what it was told last,
// it may not have. Where the leader may believe that it has everything, answers wait
// until a map says otherwise.
func (n *Node) introduceAgain(p *peer) {
	for _, w := range p.whole {
		if s := &n.slots[w.slot]; s.replica == p && s.since == w.since {
			s.copying = copyTold
		}
	}
	p.acked, p.whole, p.strange, p.anew = p.sent, nil, nil, true
	believed := false
	for i := range n.slots {
		switch s := &n.slots[i]; {
		case !s.open || s.replica != p:
		case s.copying == copyWaiting:
			s.changed, believed = never, true
		default:
			s.copying = copyNone
			p.strange = append(p.strange, yr.Slot(i))
		}
	}
	switch {
	case p.handed: // it decides about some of them, perhaps without the last that it was told
		n.disappoint(p)
	case believed:
		for _, w := range p.waits {
			p.stuck = append(p.stuck, w.verdict)
		}
		p.waits = nil
	default:
		n.tellWaiting(p, true)
	}
	if believed {
		n.goAlone(p)
		n.watch(p)
	}
	n.then(func() { n.introduce(p) })
}

// press begins anew if a replica has not acknowledged anything for a while, although it is
// being told about its slots: it had no room, perhaps.
func (n *Node) press(p *peer) {
	if p.pressed {
		return
	}
	p.pressed = true
	acked := p.acked
	n.late.add(n.now+pressing, func() {
		if p.pressed = false; len(p.strange)+len(p.whole) == 0 || p.gone {
			return
		}
		if n.press(p); p.acked == acked {
			n.introduceAgain(p)
		}
	})
}

// introduceLinks tells a replica who holds and latches the keys of a slot.
func (n *Node) introduceLinks(s *slot, at yr.Slot) {
	for _, key := range inOrder(s.holders) {
		for _, holder := range inOrder(s.holders[key]) {
			n.tellHolder(at, copyHold, []byte(key), holder)
		}
	}
	for _, key := range inOrder(s.latches) {
		for _, g := range s.latches[key].granted {
			n.tellGrant(at, copyLatch, []byte(key), &g)
		}
	}
	n.tellEffects(s, at)
}

// learn takes a COPY frame: this node is to know what the sender knows.
//
// What it acknowledges it has without a gap: after a frame that is missing, or could not
// be kept, nothing counts until the sender begins afresh.
func (n *Node) learn(from *peer, number uint64, items []byte) {
	if from.deaf = from.deaf || number != from.heard+1; from.deaf {
		return // its homes go on alone when they have heard nothing for a while
	}
	from.heard = number
	refused, failed := false, false
	for len(items) > 0 {
		var i wire.KeyItem
		items = next(items, &i)
		at := yr.SlotOf("", i.Key)
		if i.Code >= copyBegin {
			at = yr.Slot(i.Index) % yr.Slots //nolint:gosec // below yr.Slots
		}
		s := &n.slots[at]
		switch decides := from == s.home || s.role == roleHome && !s.open && from == s.replica; {
		case !decides:
			refused = true
		case s.role == roleNone:
		default:
			failed = n.learnItem(s, at, &i) != nil || failed
		}
	}
	if from.deaf = failed; failed {
		return
	}
	flags := uint8(0)
	if refused {
		flags = 1
	}
	n.cluster.Send(from.node, func(dst []byte) []byte {
		return wire.AppendHomeNote(dst, wire.KeyCopied, flags, number, n.seats.version(), nil)
	})
}

func (n *Node) learnItem(s *slot, at yr.Slot, i *wire.KeyItem) error {
	if i.Asked && i.Code != copyDone {
		n.seats.once.note(i.Tag, effect{i.Order, i.Index, at})
	}
	switch i.Code {
	case copyPut:
		delete(s.unconfirmed, string(i.Key))
		r := &n.home.record
		own := r.Extra
		*r = recordOf(i)
		err := n.put(at, i.Key, r)
		*r = Record{Extra: own} // nothing of the frame may be written to later
		n.version = max(n.version, i.Number)
		return err
	case copyDelete:
		n.table.Delete(at, i.Key)
	case copyHold:
		n.hold(at, i.Key, string(i.Value))
	case copyUnhold:
		all := s.holders[string(i.Key)]
		if delete(all, string(i.Value)); len(all) == 0 {
			delete(s.holders, string(i.Key))
		}
	case copyLatch, copyUnlatch:
		g, ok := grantOf(i.Value)
		if !ok {
			break
		}
		l := s.latch(i.Key)
		l.granted = slices.DeleteFunc(l.granted, func(o grant) bool { return o == g })
		if i.Code == copyLatch {
			l.granted = append(l.granted, g)
		} else if len(l.granted) == 0 {
			delete(s.latches, string(i.Key))
		}
	case copyBegin:
		n.clear(at)
	case copyEnd:
		n.dropUnconfirmed(at)
		return n.mark(at, i.Number)
	case copyDone:
		n.seats.once.note(i.Tag, effect{i.Order, uint32(i.Number), at}) //nolint:gosec // it was one
	}
	return nil
}
