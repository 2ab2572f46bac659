package keys

import (
	"bytes"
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

// listIncomplete is the Index of a codeNext item whose home may have left keys out.
const listIncomplete = 1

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
	own := *l
	own.Prefix = bytes.Clone(l.Prefix)
	n.listPage(&own, n.clock.Add(Patience), done)
	n.settle()
}

// listPage asks all homes, and does so again until every slot had a home that serves it.
func (n *Node) listPage(l *List, until time.Time, done func(keys []Listed, next uint64, err error)) {
	prefix, own := l.Prefix, 0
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
	q := n.asking.ask(askList, yr.ID{}, len(homes), until, func(q *question) {
		if q.lost && n.now+listRetry < n.millis(until) {
			n.late.add(n.now+listRetry, func() { n.listPage(l, until, done) })
			return
		}
		if q.lost {
			done(nil, 0, yr.E("list", yr.Communication, "a node that has some of the keys was lost or did not answer; try again"))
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
		q.lost = true
		n.then(func() { n.asking.finish(q) })
	}
	q.next = yr.Slots << 48
	q.limit = n.late.add(q.until, func() { q.lost = true; n.asking.finish(q) })
	limit := uint32(max(l.Limit/max(len(homes), 1), 1)) //nolint:gosec // positive
	for _, to := range homes {
		p := &part{question: q, to: to, count: 1}
		p.items = wire.AppendKeyItem(nil, &wire.KeyItem{Key: prefix, Number: l.Cursor, Index: limit})
		n.asking.send(p)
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

// heardList takes the answer of one home.
func (q *question) heardList(items []byte) {
	for len(items) > 0 {
		var i wire.KeyItem
		items = next(items, &i)
		if i.Code == codeNext {
			q.next = min(q.next, i.Number)
			q.lost = q.lost || i.Index == listIncomplete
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
