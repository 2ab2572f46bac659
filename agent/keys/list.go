package keys

import (
	"bytes"
	"cmp"
	"slices"
	"time"

	"yr/pkg/wire"
	"yr/pkg/yr"
)

// List asks for keys that begin with Prefix, in no particular order.
type List struct {
	Tenant yr.Tenant
	Prefix []byte
	Cursor uint64 // 0: from the beginning; else what the last answer said
	Limit  int    // about how many
	// Deadline ends the wait for a home that is still reading its second level. Zero: Patience from now.
	Deadline time.Time
}

// Listed is one key of a list.
type Listed struct {
	Key           []byte
	Size, Version uint64

	at uint64 // its slot
}

// visits bounds the records that one question looks at on each node.
const visits = 20_000

// listRetry is the pause, in ms, before a page is requested again because slots were moving.
const listRetry = 50

// listRetryLoading is that pause while a home loads its keys. This takes seconds, and each attempt slows it down.
const listRetryLoading = 500

// listIncomplete is the Index of a codeNext item whose home may have left keys out. Its Flags have the listProblem.
const listIncomplete = 1

// listProblem is why a page may lack keys. Homes send these numbers.
type listProblem uint8

const (
	listComplete listProblem = iota
	listMoving               // also all that a home up to 0.5.0 reports
	listLoading
	listNoLeader
	listReadFailed
	listUndecided
	listHomeLost
	listHomeSilent
	listSlowRead
)

func (p listProblem) String() string {
	switch p { //nolint:exhaustive // listMoving also stands for the problems of newer nodes
	case listLoading:
		return "a node is still loading its stored keys"
	case listNoLeader:
		return "a node that has some of the keys has had no answer from the leading master"
	case listReadFailed:
		return "a node could not read its stored keys"
	case listUndecided:
		return "a write or deletion of some of the keys is not confirmed yet"
	case listHomeLost:
		return "a node that has some of the keys was lost"
	case listHomeSilent:
		return "a node that has some of the keys did not answer"
	case listSlowRead:
		return "a node is still reading its stored keys"
	}
	return "some of the keys are moving between nodes"
}

// pageRequest is a List across its attempts.
type pageRequest struct {
	List
	until int64 // ms: when it fails, unless a home reports progress
	done  func(keys []Listed, next uint64, err error)

	lastProblem listProblem // of the attempt before this one
}

// List finds keys. done is called once, with next = 0 when there are no more. An
// answer may have fewer keys than asked for, even none, and still not be the last.
// A key that is there all the time is listed once; others may or may not be.
//
// Every home lists its own slots in order; what lies behind the slot that the slowest
// has reached is left for the next time.
func (n *Node) List(l *List, done func(keys []Listed, next uint64, err error)) {
	n.turn()
	if len(l.Prefix) > 0 && yr.CheckKey(l.Prefix) != nil {
		done(nil, 0, nil) // no key begins like that, and a "$" would name another tenant
		return
	}
	own := &pageRequest{List: *l, until: n.now + Patience.Milliseconds(), done: done}
	own.Prefix = bytes.Clone(l.Prefix)
	n.listPage(own)
	n.settle()
}

// listPage asks all homes, and does so again until every slot had a home that serves it.
func (n *Node) listPage(l *pageRequest) {
	prefix, own, done := l.Prefix, 0, l.done
	if l.Tenant != "" && l.Tenant != yr.DefaultTenant {
		own = len(l.Tenant) + 1
		prefix = append(append([]byte(l.Tenant), '$'), prefix...)
	}
	for at := range yr.Slot(yr.Slots) {
		if n.seats.slots != nil && n.seats.slots.Offline(int(at)) {
			done(nil, 0, Explain("list", l.Prefix, yr.Unavailable))
			return
		}
	}
	if n.mayHaveLost(prefix) {
		done(nil, 0, Explain("list", l.Prefix, yr.KeyLost))
		return
	}
	homes := n.homes()
	q := n.asking.ask(askList, yr.ID{}, len(homes), time.Time{}, func(q *question) {
		again := n.now + listRetry
		if q.problem == listLoading {
			again = n.now + listRetryLoading
		}
		if q.problem != listComplete && again < l.until {
			l.lastProblem = q.problem
			n.late.add(again, func() { n.listPage(l) })
			return
		}
		if q.problem != listComplete {
			done(nil, 0, yr.E("list", yr.Communication, "%s; try again", q.problem))
			return
		}
		slot, begun := q.next>>48, q.next<<16 != 0
		keys := slices.DeleteFunc(q.listed, func(k Listed) bool { return k.at > slot || k.at == slot && !begun })
		for i := range keys {
			keys[i].Key = keys[i].Key[own:]
		}
		if q.next>>48 >= yr.Slots {
			q.next = 0
		}
		done(keys, q.next, nil)
	})
	if len(homes) == 0 {
		q.problem = listHomeLost
		n.then(func() { n.asking.finish(q) })
	}
	q.next = yr.Slots << 48
	n.awaitPage(l, q, len(homes) == 1 && homes[0] == n.self)
	limit := uint32(max(l.Limit/max(len(homes), 1), 1)) //nolint:gosec // positive
	for _, to := range homes {
		p := &part{question: q, to: to, count: 1}
		p.items = wire.AppendKeyItem(nil, &wire.KeyItem{Key: prefix, Number: l.Cursor, Index: limit})
		n.asking.send(p)
	}
}

// awaitPage ends an attempt when no home has reported progress for Patience, or when the list's deadline has come.
func (n *Node) awaitPage(l *pageRequest, q *question, isOnlyHome bool) {
	unanswered := listHomeSilent
	if isOnlyHome { // it can only be waiting for its second level
		unanswered = listSlowRead
	}
	began := n.now
	expire := func() {
		if n.now-began <= listTime { // the homes have had no time to answer again
			q.problem = cmp.Or(q.problem, l.lastProblem)
		}
		q.problem = cmp.Or(q.problem, unanswered)
		n.asking.finish(q)
	}
	q.limit = n.late.add(l.until, expire)
	q.progressed = func() {
		if q.done == nil || l.Deadline.IsZero() {
			return
		}
		until := n.now + Patience.Milliseconds()
		if until > n.millis(l.Deadline) {
			until, unanswered = n.millis(l.Deadline), listSlowRead
		}
		if until > l.until {
			n.late.remove(q.limit)
			l.until, q.limit = until, n.late.add(until, expire)
		}
	}
}

// homes are the nodes that have slots. There are none while any slot has no home to ask.
func (n *Node) homes() (list []*peer) {
	for i := range n.slots {
		h := n.slots[i].home
		if h == nil || h.dead || !n.seats.isMember {
			return nil
		}
		if !slices.Contains(list, h) {
			list = append(list, h)
		}
	}
	return list
}

// heardList takes the answer of one home. An answer without items says that the home is making progress.
func (q *question) heardList(items []byte) {
	if len(items) == 0 {
		q.progressed()
	}
	for len(items) > 0 {
		var i wire.KeyItem
		items = next(items, &i)
		if i.Code == codeNext {
			q.next = min(q.next, i.Number)
			if i.Index == listIncomplete {
				q.problem = cmp.Or(q.problem, listProblem(i.Flags), listMoving)
			}
			q.left--
			continue
		}
		q.listed = append(q.listed, Listed{Key: i.Key, Version: i.Number, Size: uint64(i.Expires), at: uint64(i.Index)}) //nolint:gosec // never negative
	}
}

// Stat is all that is known of a key.
type Stat struct {
	Slot        yr.Slot
	Home        yr.Node
	Binding     // good until the callback returns
	Mode        yr.WriteMode
	Consistency yr.Consistency
	Disk        bool
	Sealed      bool
	Expires     time.Time     // zero: never
	TimeToLive  time.Duration // until then; 0: it never expires
	References  uint64
	NeedsCopy   bool  // the value is an object, and would be lost with its bytes
	TwoHolders  bool  // the value is to have a second copy
	Second      yr.ID // that copy; zero if there is none
	FromCopy    bool  // StatCopy: the value is another object than the copy's, with the same bytes
}

// stat fills in what a home says to askStat. If the request's Value is an origin of the key's object, the response's Key repeats it.
func (n *Node) stat(at yr.Slot, i, said *wire.KeyItem) yr.Code {
	key := i.Key
	r, ok := n.lookup(at, key)
	n.leases.look(at, key)
	if !ok {
		return n.absence(at, key)
	}
	if isLostValue(&r) {
		return yr.KeyLost
	}
	fill(said, &r)
	said.Asked, said.Order = true, n.references(at, key)
	for origin := range n.replicas.originsOf(r.Object) {
		if bytes.Equal(origin[:], i.Value) {
			said.Key = origin[:]
		}
	}
	return yr.OK
}

// Stat tells what is known of a key.
func (n *Node) Stat(tenant yr.Tenant, name []byte, done func(*Stat, error)) {
	n.askStat(tenant, name, nil, done)
}

// StatCopy is Stat for a node that has a copy of an object that the key was bound to.
func (n *Node) StatCopy(tenant yr.Tenant, name []byte, copied yr.ID, done func(*Stat, error)) {
	n.askStat(tenant, name, copied[:], done)
}

func (n *Node) askStat(tenant yr.Tenant, name, copied []byte, done func(*Stat, error)) {
	n.turn()
	if yr.CheckKey(name) != nil {
		done(nil, Explain("stat", name, yr.ParamInvalid))
		return
	}
	q := n.asking.ask(askStat, yr.ID{}, 1, time.Time{}, func(q *question) {
		if len(q.outcomes) > 0 {
			done(nil, Explain("stat", q.name, q.outcomes[0].Code))
			return
		}
		var i wire.KeyItem
		next(q.items, &i)
		r := recordOf(&i)
		at := yr.SlotOf("", q.name)
		s := &Stat{
			Slot: at, Binding: bindingOf(&r), Mode: yr.WriteMode(r.Mode), Consistency: yr.Consistency(r.Consistency),
			Disk: r.Flags&onDisk != 0, Sealed: r.Flags&sealed != 0, References: i.Order, NeedsCopy: n.needsCopy(&r),
			FromCopy: len(i.Key) > 0, TwoHolders: r.Flags&twoHolders != 0, Second: secondOf(r.Object, r.Value),
		}
		if n.slots[at].home != nil {
			s.Home = n.slots[at].home.node
		}
		if r.Expires != 0 {
			s.TimeToLive = time.Duration(max(r.Expires-n.wall, 1)) * time.Millisecond
			s.Expires = time.UnixMilli(n.clock.UnixMilli() + r.Expires - n.wall)
		}
		done(s, nil)
	})
	key, _ := n.key(tenant, name)
	q.add(&wire.KeyItem{Key: key, Value: copied})
	n.asking.pose(q)
	n.settle()
}

// AtHome counts the keys that this node decides about; records is how many the table
// has of a slot.
func (n *Node) AtHome(records func(yr.Slot) int) (keys int) {
	for i := range n.slots {
		s := &n.slots[i]
		if !s.open {
			continue
		}
		keys += records(yr.Slot(i)) + len(s.paged.fingerprints)
		if s.born != 0 && n.cluster != nil {
			keys-- // its mark
		}
	}
	return keys
}
