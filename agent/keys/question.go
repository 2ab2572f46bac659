package keys

import (
	"bytes"
	"slices"
	"time"

	"yr/pkg/share"
	"yr/pkg/wire"
	"yr/pkg/yr"
)

// Questions: requests that go to the homes of their keys, this node among them. A
// question is split into parts, one for each home, and a part is asked again,
// as often as it takes, when its home has changed or was lost.
//
// What one node asks about one slot takes effect in the order asked. Parts that have to
// wait for earlier ones are parked here (order.go).

// What else than the questions of Names is asked.
const (
	askSet     = 32 + iota
	askGet     // Wait: for missing keys
	askHold    // another key is nested in these: Value is its name
	askUnhold  // not any more
	askEnd     // the session has ended
	askLatch   // Number: of the session's latch
	askUnlatch // the same
	askSaved   // Number: the version that the second level has
	askRestore // the value of a version that only the second level had
	askList    // keys with the prefix Key, from the slot and cursor in Number on
	askStat
	askMove // the bytes of the version in Number lie elsewhere now

	// Updates. Nested has the expected value, an object's ID and that object's bytes. A receipt may follow.
	askIncrement // Number: the amount
	askSwap      // Value: the new value
)

// Codes of items that no session sees.
const (
	codeMoved = -1 // somebody else decides about the key: ask again; Number: 1 if it may have happened
	codeNext  = -2 // askList: where to go on
)

// Flags of a HomeAsk besides those of a Record.
const (
	rescued     = 1 << 5 // askMove: the value's node has failed, and other nodes may have copies too
	askedBefore = 1 << 6 // it may have taken effect already, at this home or the one before
	exclusive   = 1 << 7 // askLatch: the writer's
)

// question is what a session, or this node, wants to know or to happen.
type question struct {
	wire.HomeAsk
	name     []byte // of its first key, for messages
	items    []byte // until it is posed
	left     int    // keys without an answer
	waits    bool   // until is for something to happen, not for the answer
	found    []Found
	outcomes []Outcome
	updated  []byte // the value after an update; nil until the home has applied it
	version  uint64 // of that value
	listed   []Listed
	next     uint64          // of a list
	problem  listProblem     // of a list
	posed    uint64          // map with which it was asked first
	unsaved  map[uint32]bool // keys that are bound, and wait for the second level
	noSpace  error           // why the second level has refused a key for lack of space
	caller   Caller          // of a change; may be nil
	done     func(*question)
	until    int64 // ms: when the home is to answer with what there is
	limit    *deadline

	progressed func() // of a list: a home has reported progress
}

// part is what one home is asked.
type part struct {
	*question
	number uint64
	to     *peer
	again  bool // askedBefore
	items  []byte
	count  int   // of the items
	left   int   // those without an answer
	sent   int64 // ms
	said   map[uint32]wire.KeyItem
	early  *deadline // see saveEarly
}

// asking sends this node's requests to the homes of their keys, and saves the values that were written here.
type asking struct {
	*env
	records *records
	hot     *hot
	admit   func(*asked) // delivers a request whose home is this node
	settle  func()       // runs the deferred work at the end of a call

	order   uint64          // of the last question; above those of all lives before
	number  uint64          // of the last part
	open    map[uint64]bool // orders of the questions that are not over and change something
	settled uint64
	parts   map[uint64]*part
	parked  []*part

	// returned has the objects of refused writes that go back to their callers with the response (see ModeSource).
	returned map[*question][]yr.ID

	saving int            // values that wait to be saved
	saves  map[string]int // by key: the saves that the second level is working on

	writeBacks *share.Meter // saving, by tenant

	// refusals has, by the tenant in the keys' names, the write-backs that wait for space.
	refusals map[string]*refusal

	wake     bool // look whether parked parts can go
	sessions map[yr.ID]*session

	outcomes []Outcome // scratch
	found    []Found
}

// ask begins a question about count keys. done is called once, after pose.
func (as *asking) ask(what uint8, s yr.ID, count int, limit time.Time, done func(*question)) *question {
	as.order++
	q := &question{HomeAsk: wire.HomeAsk{Order: as.order, What: what, Session: s}, left: count, done: done}
	if what == askGet {
		q.found = make([]Found, count)
		for i := range q.found {
			q.found[i].Code = yr.DeadlineExceeded
		}
	}
	q.until = as.now + Patience.Milliseconds()
	if limit.After(as.clock) || what == askLatch { // a latch may be asked for without waiting
		q.until = max(as.millis(limit), as.now)
	}
	return q
}

func (q *question) add(i *wire.KeyItem) {
	if q.name == nil {
		q.name = bytes.Clone(i.Key)
	}
	q.items = wire.AppendKeyItem(q.items, i)
}

// fail answers for a key.
func (q *question) fail(i int, code yr.Code) {
	q.left--
	if q.found != nil {
		q.found[i].Code = code
		return
	}
	q.outcomes = append(q.outcomes, Outcome{Index: i, Code: code})
}

// changes reports whether asking it twice could do harm.
func (q *question) changes() bool { return changes(q.What) }

func changes(what uint8) bool {
	switch what {
	case askSet, askIncrement, askSwap, uint8(Delete), uint8(Expire):
		return true
	}
	return false
}

// onlyReads reports whether a repeated request must run again. once.go remembers that a request has run, but not its response.
func onlyReads(what uint8) bool {
	return what == askStat || what == uint8(Exist) || what == uint8(References)
}

// pose sends a question out.
func (as *asking) pose(q *question) {
	if q.left == 0 {
		as.then(func() { as.finish(q) })
		return
	}
	if q.changes() {
		as.open[q.Order] = true
	}
	patience := q.until
	if q.waits { // the home answers in time; only if it cannot, the question ends here
		patience += Patience.Milliseconds()
	}
	q.limit = as.late.add(patience, func() { as.giveUp(q) })
	items := q.items
	q.items, q.posed = nil, as.seats.version()
	as.route(&part{question: q, items: items})
}

// maxPart bounds a part's frame, and an answer's.
const maxPart = 4 << 20

// route sends the items of a part to the homes of their keys, and parks those that
// cannot go yet.
func (as *asking) route(p *part) {
	var parts []*part
	for rest := p.items; len(rest) > 0; {
		var i wire.KeyItem
		from := rest
		rest = next(rest, &i)
		slot := yr.SlotOf("", i.Key)
		s := &as.slots[slot]
		if p.again && !as.mayRepeat(p.question, slot) {
			as.abandon(p, &i)
			p.outcomes = append(p.outcomes, Outcome{Index: int(i.Index), Code: yr.Communication})
			continue
		}
		if gaveUp(p.caller) {
			as.abandon(p, &i)
			p.outcomes = append(p.outcomes, Outcome{Index: int(i.Index), Code: yr.DeadlineExceeded})
			continue
		}
		if as.isOffline(slot) && p.until-as.now < forever.Milliseconds()/2 { // the node's own requests wait
			as.abandon(p, &i)
			p.failOffline(i.Index)
			continue
		}
		to := s.home
		if as.mustPark(slot) && !as.mayOvertake(p.question, slot) {
			to = nil
		}
		if to == nil {
			s.parked++
		} else {
			s.flying++
			if p.holdsLaterRequests() {
				s.order.inFlight++
				s.order.sentSince = as.seats.since(slot)
			}
			if s.toward = to; p.changes() {
				as.hot.forgetOwn(s, i.Key, p.Order)
			}
		}
		at := slices.IndexFunc(parts, func(o *part) bool { return o.to == to && len(o.items) < maxPart })
		if at < 0 {
			at = len(parts)
			parts = append(parts, &part{question: p.question, to: to, again: p.again})
		}
		o := parts[at]
		o.items = append(o.items, from[:len(from)-len(rest)]...)
		o.count++
	}
	for _, o := range parts {
		if o.to == nil {
			as.parked = append(as.parked, o)
		} else {
			as.send(o)
		}
	}
	if p.question.left == 0 {
		as.then(func() { as.finish(p.question) })
	}
}

// mayRepeat reports whether a request that may have taken effect can be sent again. A change cannot if its slot has
// begun anew, because nobody knows any more whether it was done.
func (as *asking) mayRepeat(q *question, slot yr.Slot) bool {
	if isUpdate(q.What) {
		return false
	}
	return !q.changes() || as.seats.slots.Born[slot] <= q.posed
}

// next takes an item off a list that was checked when it came.
func next(items []byte, i *wire.KeyItem) (rest []byte) {
	rest, err := wire.NextKeyItem(items, i)
	if err != nil {
		panic("keys: an item that was checked is malformed: " + err.Error())
	}
	return rest
}

func (as *asking) send(p *part) {
	as.number++
	p.number, p.left, p.sent = as.number, p.count, as.now
	as.parts[p.number] = p
	for !as.open[as.settled] && as.settled <= as.order {
		as.settled++
	}
	h := p.HomeAsk
	h.Map, h.Settled = as.seats.version(), as.settled
	h.Wait = uint32(min(max(p.until-as.now, 0), 1<<32-1))
	if !p.waits && !p.changes() {
		h.Wait = 0
	}
	if p.again {
		h.Flags |= askedBefore
	}
	if p.to == as.self {
		a := &asked{HomeAsk: h, from: as.self, number: p.number, items: p.items, at: as.now, epoch: as.self.epoch}
		as.then(func() { as.admit(a) })
		return
	}
	as.cluster.Send(p.to.node, func(dst []byte) []byte { return wire.AppendHomeAsk(dst, p.number, &h, p.items) })
}

// answered takes what a home says to count keys of a part.
func (as *asking) answered(from *peer, number uint64, count int, items []byte) {
	p := as.parts[number]
	if p == nil || p.to != from {
		return // the home was taken for lost, and somebody else was asked
	}
	items = bytes.Clone(items)
	if p.What == askList {
		if count > 0 {
			delete(as.parts, number)
		}
		if p.heardList(items); p.question.left == 0 {
			as.finish(p.question)
		}
		return
	}
	for len(items) > 0 {
		var i wire.KeyItem
		items = next(items, &i)
		if p.said == nil {
			p.said = make(map[uint32]wire.KeyItem)
		}
		p.said[i.Index] = i
	}
	if p.left -= count; p.left > 0 {
		as.saveEarly(p)
		return
	}
	delete(as.parts, number)
	as.land(p, func(i *wire.KeyItem) bool {
		said, ok := p.said[i.Index]
		if ok && said.Code == codeMoved {
			p.again = p.again || said.Number != 0
			return true
		}
		as.hear(p, i, &said, ok)
		return false
	})
}

// saveEarly saves the writes that a home has bound while others of the part still wait. Two batches could otherwise
// wait for each other's saves. It goes through all items, so a few responses wait for more.
func (as *asking) saveEarly(p *part) {
	switch {
	case p.What != askSet || !as.isWriteThrough(p.Mode):
	case 8*len(p.said) >= p.count:
		as.landAnswered(p)
	case p.early == nil || p.early.pos < 0:
		p.early = as.late.add(as.now+1, func() { as.landAnswered(p) })
	}
}

// landAnswered takes the items with a final response out of a part.
func (as *asking) landAnswered(p *part) {
	if as.parts[p.number] != p {
		return
	}
	answered, all := &part{question: p.question}, p.items
	p.items = nil
	for len(all) > 0 {
		var i wire.KeyItem
		rest := next(all, &i)
		to := p
		if said, ok := p.said[i.Index]; ok && said.Code != codeMoved {
			to = answered
			p.count--
		}
		to.items, all = append(to.items, all[:len(all)-len(rest)]...), rest
	}
	as.land(answered, func(i *wire.KeyItem) bool {
		said := p.said[i.Index]
		delete(p.said, i.Index)
		as.hear(p, i, &said, true)
		return false
	})
}

// land takes a part's keys off the ways, and parks those that are to be asked again.
func (as *asking) land(p *part, again func(i *wire.KeyItem) bool) {
	o := &part{question: p.question}
	for rest := p.items; len(rest) > 0; {
		var i wire.KeyItem
		from := rest
		rest = next(rest, &i)
		s := &as.slots[yr.SlotOf("", i.Key)]
		if p.holdsLaterRequests() {
			s.order.inFlight--
		}
		if s.flying--; s.order.inFlight == 0 && s.parked > 0 {
			as.wake = true
		}
		if !again(&i) {
			continue
		}
		if p.done == nil { // nobody waits for it any more
			as.abandon(p, &i)
			continue
		}
		s.parked++
		o.items = append(o.items, from[:len(from)-len(rest)]...)
		o.count++
	}
	if o.again = p.again; o.count > 0 {
		as.parked = append(as.parked, o)
		as.wake = true
	}
	if p.left = 0; p.question.left == 0 {
		as.finish(p.question)
	}
}

// hear notes the answer to one key of a question; told is false if there was
// nothing to say about it.
func (as *asking) hear(p *part, i, said *wire.KeyItem, told bool) {
	q := p.question
	q.left--
	if isUpdate(p.What) {
		as.hearUpdate(q, i.Key, said)
		return
	}
	code := yr.Code(said.Code)
	if p.What == askSet && len(said.Nested) > 0 {
		i.Nested = said.Nested
	}
	switch {
	case i.Object.IsZero():
	case p.What == askSet && q.done != nil && modeSourceOf(q.Flags).returnsObject(Outcome{Code: code, Number: said.Number}):
		as.records.release(secondOf(i.Object, i.Value), i.Key)
		as.returned[q] = append(as.returned[q], i.Object)
	case code != yr.OK:
		as.dropRefused(p, i, code)
	case p.What == askSet:
		as.records.keep(i, said.Number, &q.HomeAsk)
	case p.What == askMove:
		as.saveMoved(i.Key, said)
	}
	if p.What == askSet && code == yr.OK && said.Number != 0 && as.durable(p.Mode) {
		as.save(q, *i, said.Number)
	}
	switch {
	case q.done == nil:
	case p.What == askGet:
		r := recordOf(said)
		f := Found{Code: code, Binding: bindingOf(&r)}
		as.hot.borrow(p, i.Key, &f, said)
		q.found[i.Index] = f
	case p.What == askStat && !told: // a home of 0.5.0 says nothing to a repeated request
		q.outcomes = append(q.outcomes, Outcome{Index: int(i.Index), Code: yr.Communication})
	case p.What == askStat && code == yr.OK:
		q.items = append(q.items, wire.AppendKeyItem(nil, said)...)
	case !told, p.What == askSet && code == yr.OK:
	default:
		q.outcomes = append(q.outcomes, Outcome{Index: int(i.Index), Code: code, Number: said.Number})
	}
}

// finish calls back who asked.
func (as *asking) finish(q *question) {
	as.late.remove(q.limit)
	delete(as.open, q.Order)
	if q.done == nil {
		return
	}
	slices.SortFunc(q.outcomes, func(a, b Outcome) int { return a.Index - b.Index })
	done := q.done
	q.done = nil
	done(q)
}

// giveUp answers a question that took too long. Its parts stay on their ways until
// their homes answer: what they do is not known before.
func (as *asking) giveUp(q *question) {
	late := func(p *part) {
		if p.question != q || q.found != nil {
			return
		}
		for rest := p.items; len(rest) > 0; {
			var i wire.KeyItem
			rest = next(rest, &i)
			q.outcomes = append(q.outcomes, Outcome{Index: int(i.Index), Code: yr.DeadlineExceeded})
		}
	}
	for _, p := range as.parts {
		late(p)
	}
	for _, p := range as.parked {
		late(p)
	}
	for i := range q.unsaved {
		q.outcomes = append(q.outcomes, Outcome{Index: int(i), Code: yr.DeadlineExceeded})
	}
	done := q.done
	q.done = nil
	as.wake = true // what is parked is not asked any more
	if done != nil {
		slices.SortFunc(q.outcomes, func(a, b Outcome) int { return a.Index - b.Index })
		done(q)
	}
}

// routeParked sends what waited for a home, in the order in which it was asked.
func (as *asking) routeParked() {
	parked := as.parked
	as.parked = nil
	slices.SortStableFunc(parked, func(a, b *part) int { return int(a.Order) - int(b.Order) }) //nolint:gosec // far below 2^63
	for _, p := range parked {
		for rest := p.items; len(rest) > 0; {
			var i wire.KeyItem
			rest = next(rest, &i)
			as.slots[yr.SlotOf("", i.Key)].parked = 0
		}
	}
	for _, p := range parked {
		if p.done != nil {
			as.route(p)
			continue
		}
		for rest := p.items; len(rest) > 0; {
			var i wire.KeyItem
			rest = next(rest, &i)
			as.abandon(p, &i)
		}
		if p.question.left == 0 {
			as.finish(p.question)
		}
	}
}

// abandon ends a key of a question that was given up.
func (as *asking) abandon(p *part, i *wire.KeyItem) {
	p.question.left--
	if p.again && p.What == askSet && !i.Object.IsZero() { // it may be bound: the home will tell
		as.records.keep(i, 0, &p.HomeAsk)
		return
	}
	as.dropRefused(p, i, yr.DeadlineExceeded)
}

// dropRefused drops the objects of an item that has failed.
func (as *asking) dropRefused(p *part, i *wire.KeyItem, code yr.Code) {
	second := secondOf(i.Object, i.Value)
	if code == yr.Communication {
		return // the key may be bound to them. Otherwise their nodes find them as orphans
	}
	as.records.release(second, i.Key)
	if isRepeated := code == codeOutdated && p.done != nil; !isRepeated {
		as.drop(i.Object)
	}
}

// askAgain takes back what a lost node was asked: it may have done it, or not.
func (as *asking) askAgain(lost *peer) {
	var parts []*part
	for _, p := range as.parts {
		if p.to == lost {
			parts = append(parts, p)
		}
	}
	slices.SortFunc(parts, func(a, b *part) int { return int(a.number) - int(b.number) }) //nolint:gosec // far below 2^63
	for _, p := range parts {
		delete(as.parts, p.number)
		if p.What == askList {
			p.problem = listHomeLost
			as.finish(p.question)
			continue
		}
		p.again, p.said = p.again || lost == as.self || as.cluster.Met(lost.node), nil
		as.land(p, func(*wire.KeyItem) bool { return true })
	}
}
