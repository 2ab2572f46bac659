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
	copyBegin  // Index: a slot of which everything follows; Number: in which map it was born
	copyEnd    // Index: a slot of which that was everything; Expires: the ms that are left until its unsureUntil
	copyDone   // Index: a slot; Number: the index in a question (Asked) that took effect there
	copyOrigin // Index: a slot; Key: an object that had the same bytes as Object (origins.go)

	// From a replica to a restarted home (restore.go). Index: a slot.
	copyRestore  // its holders, latches and effects follow
	copyReplace  // all its records follow
	copyRestored // that was everything

	// Index: a slot.
	copyPageOut         // the record of Key leaves the table (pagedout.go)
	copyFingerprints    // Value: fingerprints of paged-out keys; Number: their groups
	copyIncomplete      // fingerprints are missing
	copyComplete        // none are missing
	copyDeletedReceipts // Expires: the slot's deletedReceipts
)

// How a home stands to the replica of a slot.
type copying uint8

const (
	copyNone    copying = iota // there is none, or it has nothing yet
	copySending                // it is being told everything; nobody waits for it
	copyTold                   // it was told everything, but has not said that it has it
	copyWaiting                // it has everything, and answers wait for it
)

// replication is the state of one other node's copy of a slot.
type replication struct {
	replica *peer // of a home: who gets copies. Of a home that does not decide yet: who decides
	copying copying
	changed uint64 // number of the last copy that concerns the slot
}

func (s *slot) replications() [2]*replication { return [2]*replication{&s.replication, &s.standby} }

// replicated reports whether changes of the slot are sent to any node.
func (s *slot) replicated() bool { return s.copying != copyNone || s.standby.copying != copyNone }

// awaiting returns the replication to a node if the slot's answers wait for that node, and otherwise nil.
func (s *slot) awaiting(p *peer) *replication {
	for _, r := range s.replications() {
		if r.copying == copyWaiting && r.replica == p {
			return r
		}
	}
	return nil
}

// replicator sends changes to the replicas of slots, holds back responses until they have arrived, and applies the changes of other homes.
type replicator struct {
	*env
	records *records

	promise promises
	by      wire.KeyItem // the origin of the present write
	telling []*peer      // have copies to be flushed
	synced  []yr.Slot    // their replicas have everything, and the leader is to know
	once    once
	origins map[yr.ID]yr.ID // by object: the former object with the same bytes

	confirmations []confirmation // not sent yet
}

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
func (p *promises) owe(s *replication) {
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

// oweChanges makes the present answer wait for the changes of a slot that are not acknowledged yet.
//
// hot: every key that is read.
func (p *promises) oweChanges(s *slot) {
	for _, r := range s.replications() {
		if r.copying == copyWaiting && r.changed > r.replica.acked {
			p.owe(r)
		}
	}
}

// whenKnown calls then when everybody knows who has to, before the present request is
// answered; with false if this node was replaced before.
func (rp *replicator) whenKnown(then func(ok bool)) {
	p := &rp.promise
	v := &verdict{left: 1, then: then}
	for _, o := range p.owed {
		v.left++
		if len(o.to.waits)+len(o.to.stuck) == 0 {
			rp.watch(o.to)
		}
		if o.number == never {
			o.to.stuck = append(o.to.stuck, v)
			continue
		}
		o.to.waits = append(o.to.waits, wait{o.number, rp.now, v})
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
	rp.then(func() { v.known(true) })
}

// tell has the replica of a slot know of a change.
//
// hot: every key that is written.
func (rp *replicator) tell(slot yr.Slot, code int32, key []byte, r *Record) {
	s := &rp.slots[slot]
	if !s.replicated() {
		return
	}
	i := rp.by
	i.Code, i.Key = code, key
	if r != nil {
		fill(&i, r)
	}
	rp.copyChange(s, &i)
}

func fill(i *wire.KeyItem, r *Record) {
	i.Number, i.Record, i.Expires, i.Mode, i.Consistency, i.Flags = r.Version, true, r.Expires, r.Mode, r.Consistency, r.Flags
	i.Object, i.Size, i.Nested = r.Object, r.Size, r.Extra
	if r.Object.IsZero() {
		if i.Value = r.Value; i.Value == nil {
			i.Value = []byte{}
		}
	} else if r.Flags&twoHolders != 0 {
		i.Value = r.Value
	}
}

func (rp *replicator) tellHolder(slot yr.Slot, code int32, key []byte, holder string) {
	if s := &rp.slots[slot]; s.replicated() {
		rp.copyChange(s, &wire.KeyItem{Code: code, Key: key, Value: []byte(holder)})
	}
}

func (rp *replicator) tellGrant(slot yr.Slot, code int32, key []byte, g *grant) {
	if s := &rp.slots[slot]; s.replicated() {
		rp.copyChange(s, &wire.KeyItem{Code: code, Key: key, Value: g.append(nil)})
	}
}

func (rp *replicator) copyChange(s *slot, i *wire.KeyItem) {
	for _, r := range s.replications() {
		if r.copying != copyNone {
			rp.copy(r, i)
		}
	}
}

func (rp *replicator) copy(s *replication, i *wire.KeyItem) {
	p := s.replica
	if len(p.copies) == 0 {
		rp.telling = append(rp.telling, p)
	}
	if rp.hidesSecond(p, i) {
		plain := *i
		plain.Value, i = nil, &plain
	}
	p.copies = wire.AppendKeyItem(p.copies, i)
	if s.copying != copyWaiting || s.changed != never {
		s.changed = p.sent + 1
	}
	if s.copying == copyWaiting {
		rp.promise.owe(s)
	}
	if len(p.copies) > maxPart {
		rp.flush(p)
	}
}

// flush sends what a node is to be told.
func (rp *replicator) flush(p *peer) {
	if len(p.copies) == 0 {
		return
	}
	frame, flags := wire.KeyCopy, uint8(0)
	if p.isRestoreResponse {
		frame, flags = wire.KeyRestore, restoreResponse
	}
	if p.anew {
		flags, p.anew = 1, false
	}
	p.sent++
	rp.cluster.Send(p.node, func(dst []byte) []byte {
		return wire.AppendHomeNote(dst, frame, flags, p.sent, rp.seats.version(), p.copies)
	})
	if p.copies = p.copies[:0]; cap(p.copies) > maxPart {
		p.copies = nil
	}
}

func (rp *replicator) flushCopies() {
	telling := rp.telling
	rp.telling = rp.telling[:0]
	for _, p := range telling {
		rp.flush(p)
	}
	if len(rp.synced) > 0 {
		rp.cluster.SlotsInSync(rp.seats.version(), rp.synced)
		rp.synced = nil
	}
}

// wait is a verdict that needs a copy to have arrived.
type wait struct {
	number uint64
	since  int64 // ms
	*verdict
}

// pressing is how long, in ms, a new replica may take to acknowledge the next copy.
const pressing = 10_000

// copied takes an acknowledgement. A node that refuses has taken over some of the slots,
// or knows that they began anew; what it was told about the others it has.
func (rp *replicator) copied(p *peer, number uint64, refused bool) {
	if refused {
		rp.disappoint(p)
	}
	if number > p.acked {
		p.acked, p.stalls, p.failed = number, 0, false
	}
	for len(p.waits) > 0 && p.waits[0].number <= number {
		w := p.waits[0]
		p.waits = p.waits[1:]
		rp.then(func() { w.known(true) })
	}
	p.handed = p.handed && len(p.waits) > 0
	for len(p.whole) > 0 && p.whole[0].number <= p.acked {
		w := p.whole[0]
		p.whole = p.whole[1:]
		switch s := &rp.slots[w.slot]; {
		case s.replica != p || s.since != w.since:
		case s.copying == copyTold:
			// From now on answers wait for it. What was answered before, it may not have yet.
			s.copying = copyWaiting
			rp.flush(p)
			p.whole = append(p.whole, whole{w.slot, p.sent, s.since})
		case s.copying == copyWaiting:
			rp.synced = append(rp.synced, w.slot)
		}
	}
	rp.introduce(p)
}

// disappoint ends the waits for a node that will not keep what it was told.
func (rp *replicator) disappoint(p *peer) { rp.tellWaiting(p, false) }

// relieve ends the waits for a node that no slot depends on any more.
func (rp *replicator) relieve(p *peer) {
	rp.tellWaiting(p, true)
	p.stalled, p.handed, p.stalls = false, false, 0
	rp.introduceAgain(p)
}

func (rp *replicator) tellWaiting(p *peer, ok bool) {
	for _, v := range p.stuck {
		rp.then(func() { v.known(ok) })
	}
	for _, w := range p.waits {
		rp.then(func() { w.known(ok) })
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
func (rp *replicator) introduce(p *peer) {
	if len(p.strange) > 0 {
		rp.press(p)
	}
	for len(p.strange) > 0 && p.sent-min(p.acked, p.sent) < introduceFrames {
		at := p.strange[0]
		s := &rp.slots[at]
		if s.replica != p || !s.open || s.copying >= copyTold {
			p.strange = p.strange[1:]
			continue
		}
		if s.copying == copyNone {
			s.copying, s.cursor = copySending, 0
			rp.copy(&s.replication, &wire.KeyItem{Code: copyBegin, Index: uint32(at)})
			rp.introduceLinks(s, at)
		}
		cursor, more := rp.records.table.Range(at, s.cursor, introduceRecords, func(key []byte, r Record) {
			if key[0] != 0 { // else it is the slot's mark
				rp.copyRecord(s, at, key, &r)
			}
		})
		if s.cursor = cursor; !more {
			end := wire.KeyItem{Code: copyEnd, Index: uint32(at), Number: s.born}
			if left := s.unsureUntil - rp.now; left > 0 { // the copy lacks the same effects as this node
				end.Record, end.Expires = true, left
			}
			rp.copy(&s.replication, &end)
			s.copying = copyTold
			p.whole = append(p.whole, whole{at, p.sent + 1, s.since})
			p.strange = p.strange[1:]
		}
		if more || len(p.copies) > 64<<10 {
			rp.flush(p)
		}
	}
	rp.promise.forget()
}

func (rp *replicator) copyRecord(s *slot, at yr.Slot, key []byte, r *Record) {
	i := wire.KeyItem{Code: copyPut, Key: key}
	fill(&i, r)
	rp.copy(&s.replication, &i)
	for _, origin := range rp.originItems(at, r.Object) {
		rp.copy(&s.replication, origin)
	}
}

// introduceAgain begins afresh to tell a node what it is to know: what it was told last,
// it may not have. Where the leader may believe that it has everything, answers wait
// until a map says otherwise.
func (rp *replicator) introduceAgain(p *peer) {
	for _, w := range p.whole {
		if s := &rp.slots[w.slot]; s.replica == p && s.since == w.since {
			s.copying = copyTold
		}
	}
	p.acked, p.whole, p.strange, p.anew = p.sent, nil, nil, true
	believed := false
	for i := range rp.slots {
		switch s := &rp.slots[i]; {
		case !s.open:
		case s.awaiting(p) != nil:
			s.awaiting(p).changed, believed = never, true
		case s.replica == p:
			s.copying = copyNone
			p.strange = append(p.strange, yr.Slot(i))
		}
	}
	switch {
	case p.handed: // it decides about some of them, perhaps without the last that it was told
		rp.disappoint(p)
	case believed:
		for _, w := range p.waits {
			p.stuck = append(p.stuck, w.verdict)
		}
		p.waits = nil
	default:
		rp.tellWaiting(p, true)
	}
	if believed {
		rp.goAlone(p)
		rp.watch(p)
	}
	rp.then(func() { rp.introduce(p) })
}

// press begins anew if a replica has not acknowledged anything for a while, although it is
// being told about its slots: it had no room, perhaps.
func (rp *replicator) press(p *peer) {
	if p.pressed {
		return
	}
	p.pressed = true
	acked := p.acked
	rp.late.add(rp.now+pressing, func() {
		if p.pressed = false; len(p.strange)+len(p.whole) == 0 || p.dead {
			return
		}
		rp.press(p)
		if p.acked != acked {
			return
		}
		if p.stalled || !rp.replace(p) { // beginning anew gives up the slots that it has, so they are copied first
			rp.introduceAgain(p)
		}
	})
}

// introduceLinks tells a replica who holds and latches the keys of a slot.
func (rp *replicator) introduceLinks(s *slot, at yr.Slot) {
	for _, key := range inOrder(s.holders) {
		for _, holder := range inOrder(s.holders[key]) {
			rp.tellHolder(at, copyHold, []byte(key), holder)
		}
	}
	for _, key := range inOrder(s.latches) {
		for _, g := range s.latches[key].granted {
			rp.tellGrant(at, copyLatch, []byte(key), &g)
		}
	}
	rp.tellEffects(s, at)
	rp.tellFingerprints(s, at)
	rp.tellDeletedReceipts(s, at)
}

// learn takes a COPY frame: this node is to know what the sender knows.
//
// What it acknowledges it has without a gap: after a frame that is missing, or could not
// be kept, nothing counts until the sender begins afresh.
func (rp *replicator) learn(from *peer, number, version uint64, items []byte) {
	if from.deaf {
		return
	}
	if number != from.heard+1 {
		rp.rejectCopies(from)
		return
	}
	from.heard = number
	refused, failed := false, false
	for len(items) > 0 {
		var i wire.KeyItem
		items = next(items, &i)
		at := slotOfCopy(&i)
		s := &rp.slots[at]
		switch decides := from == s.home || s.role == roleHome && !s.open && from == s.replica; {
		case !decides:
			// If a third node has taken the slot over, the sender also waits for that node, which accepts or refuses.
			refused = refused || s.lastHome >= version || rp.seats.slots.Born[at] > version
		case s.role == roleNone:
		default:
			failed = rp.learnItem(s, at, &i) != nil || failed
		}
	}
	if failed {
		rp.rejectCopies(from)
		return
	}
	flags := uint8(0)
	if refused {
		flags = 1
	}
	rp.cluster.Send(from.node, func(dst []byte) []byte {
		return wire.AppendHomeNote(dst, wire.KeyCopied, flags, number, rp.seats.version(), nil)
	})
}

func slotOfCopy(i *wire.KeyItem) yr.Slot {
	if i.Code >= copyBegin {
		return yr.Slot(i.Index) % yr.Slots //nolint:gosec // below yr.Slots
	}
	return yr.SlotOf("", i.Key)
}

func (rp *replicator) learnItem(s *slot, at yr.Slot, i *wire.KeyItem) error {
	if i.Asked && i.Code != copyDone {
		rp.once.note(i.Tag, effect{i.Order, i.Index, at})
	}
	switch i.Code {
	case copyPut:
		delete(s.unconfirmed, string(i.Key))
		r := &rp.records.scratch
		own := r.Extra
		*r = recordOf(i)
		err := rp.records.put(at, i.Key, r)
		*r = Record{Extra: own} // nothing of the frame may be written to later
		rp.records.version = max(rp.records.version, i.Number)
		return err
	case copyDelete:
		rp.records.table.Delete(at, i.Key)
	case copyHold:
		rp.hold(at, i.Key, string(i.Value))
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
		rp.once.forget(at)
		rp.records.clear(at)
	case copyEnd:
		if i.Expires > 0 {
			s.unsureUntil = rp.now + i.Expires
		}
		rp.records.dropUnconfirmed(at)
		return rp.records.mark(at, i.Number)
	case copyDone:
		rp.once.note(i.Tag, effect{i.Order, uint32(i.Number), at}) //nolint:gosec // it was one
	case copyPageOut, copyFingerprints, copyIncomplete, copyComplete:
		return rp.records.learnPaging(at, i)
	case copyDeletedReceipts:
		s.deletedReceipts = max(s.deletedReceipts, i.Expires)
	case copyOrigin:
		if len(i.Key) == yr.IDLen {
			rp.noteOrigin(i.Object, yr.ID(i.Key))
		}
	}
	return nil
}
