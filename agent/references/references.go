// Package references tracks references to objects between nodes.
//
// An object is at home on one node, which keeps the set of other nodes that refer to
// it. A node borrows it: it asks for a reference, and until the answer is here it
// lets nobody who keeps the object alive meanwhile go. Releases, and results that could
// cause them, wait (WhenAnswered). So a reference is never in flight with nothing behind
// it. Other nodes may also have mere copies of an object's bytes; they are told when it
// is gone.
//
// It is called under the router's lock and does no I/O.
package references

import (
	"slices"

	"yr/pkg/yr"
)

// Peer is another node. It keeps the order of what it is told.
type Peer interface {
	comparable
	// Borrow asks the node for a reference; Granted or Refused is told its answer.
	Borrow(object yr.ID)
	// Release gives a reference back.
	Release(object yr.ID)
	// Forget says that an object is gone of which the node may have a copy.
	Forget(object yr.ID)
}

// Host is what references need of their node.
type Host[P Peer] interface {
	// Home finds the node where an object is at home. then is called in this turn or a
	// later one.
	Home(object yr.ID, then func(at P, err error))
	// Lost is told of an object that could not be borrowed.
	Lost(object yr.ID, cause error)
}

// Table is what a node knows of references to objects elsewhere, and of copies of its
// own.
type Table[P Peer] struct {
	host     Host[P]
	borrowed map[yr.ID]*borrow[P]
	copies   map[yr.ID][]P // who may have copies of objects here

	inherited map[yr.ID]struct{}  // objects that are here for good, whatever becomes of the node that lent them
	heirs     map[yr.Tag][]yr.Tag // by the tag in their IDs: nodes that have inherited objects
	// OnHeir is told of each node that has lent an object in the place of its home.
	OnHeir func(home, heir yr.Tag)
	// OnLender is called when a reference is granted, and with the zero P when it ends.
	OnLender func(object yr.ID, lender P)

	asked    uint64          // number of the last question
	answered uint64          // all up to this one are
	open     map[uint64]bool // questions without an answer
	waiting  []waiter        // in order
}

// borrow is a reference that this node has, or asks for, at another one.
type borrow[P Peer] struct {
	from    P // zero: it is being located
	granted bool
	dropped bool // nobody here needs it any more, but the answer is not here yet
	number  uint64
	heir    yr.Tag   // of from, if that was asked in the place of the home
	tried   []yr.Tag // heirs that were asked
	lost    func()   // says why the home has not lent it, when no heir has either
	then    []func()
}

type waiter struct {
	upTo uint64
	then func()
}

// New returns an empty table.
func New[P Peer](host Host[P]) *Table[P] {
	return &Table[P]{
		host: host, borrowed: make(map[yr.ID]*borrow[P]), copies: make(map[yr.ID][]P), open: make(map[uint64]bool),
		inherited: make(map[yr.ID]struct{}), heirs: make(map[yr.Tag][]yr.Tag), OnLender: func(yr.ID, P) {},
	}
}

// Len is how many references this node has elsewhere or asks for.
func (t *Table[P]) Len() int { return len(t.borrowed) }

// Has reports whether this node has a reference to an object elsewhere, or asks for one.
func (t *Table[P]) Has(object yr.ID) bool { return t.borrowed[object] != nil }

// From is the node that was asked for a reference, and whether it has granted it; zero if
// nobody was asked yet.
func (t *Table[P]) From(object yr.ID) (from P, granted bool) {
	if b := t.borrowed[object]; b != nil {
		return b.from, b.granted
	}
	var nobody P
	return nobody, false
}

// Borrow sees to it that this node has a reference to an object of another one.
func (t *Table[P]) Borrow(object yr.ID) {
	if b := t.borrowed[object]; b != nil {
		b.dropped = false
		return
	}
	if t.Inherited(object) {
		return
	}
	b := &borrow[P]{}
	t.ask(b)
	t.borrowed[object] = b
	t.borrowAt(object, object, b)
}

// borrowAt asks for a reference to an object at the home of near.
func (t *Table[P]) borrowAt(near, object yr.ID, b *borrow[P]) {
	t.host.Home(near, func(at P, err error) {
		switch {
		case t.borrowed[object] != b: // it was given up
		case err != nil:
			t.refused(object, b, err)
		default:
			b.from = at
			at.Borrow(object)
		}
	})
}

// Await borrows an object and calls then, if it is not nil, when that is granted or
// refused. It returns false, and will not call it, if that is so already.
func (t *Table[P]) Await(object yr.ID, then func()) bool {
	t.Borrow(object)
	b := t.borrowed[object]
	if b == nil || b.granted {
		return false
	}
	if then != nil {
		b.then = append(b.then, then)
	}
	return true
}

// Granted is told that a node holds an object for this one. It returns false if no request is open; the caller then
// calls Release.
func (t *Table[P]) Granted(from P, object yr.ID) bool {
	b := t.borrowed[object]
	if b == nil || b.granted || b.from != from {
		return false
	}
	b.granted = true
	t.OnLender(object, from)
	if b.heir != (yr.Tag{}) && t.OnHeir != nil {
		t.OnHeir(object.Tag(), b.heir)
	}
	t.settle(b)
	if b.dropped {
		t.GiveBack(object)
	}
	return true
}

// Refused is told that a node does not have an object any more.
func (t *Table[P]) Refused(from P, object yr.ID, cause error) {
	if b := t.borrowed[object]; b != nil && !b.granted && b.from == from {
		t.refused(object, b, cause)
	}
}

func (t *Table[P]) refused(object yr.ID, b *borrow[P], cause error) {
	if b.lost == nil {
		b.lost = func() { t.host.Lost(object, cause) }
	}
	if t.trySuccessor(object, b) {
		return
	}
	t.remove(object)
	if !b.dropped && !t.Inherited(object) {
		b.lost()
	}
	t.settle(b)
}

// Kept is told that a node holds something of this one's without having been asked: the
// bytes of an object, or what is inside it.
func (t *Table[P]) Kept(from P, object yr.ID) {
	old := t.borrowed[object]
	if old != nil && old.granted {
		if old.from == from {
			return
		}
		t.remove(object)
		old.from.Release(object)
	}
	t.borrowed[object] = &borrow[P]{from: from, granted: true}
	t.OnLender(object, from)
	if old != nil && !old.granted {
		t.settle(old)
	}
}

// GiveBack ends a reference: nobody here needs it any more.
func (t *Table[P]) GiveBack(object yr.ID) {
	b := t.borrowed[object]
	switch {
	case b == nil:
	case !b.granted:
		b.dropped = true
	default:
		t.remove(object)
		t.Release(b.from, object)
	}
}

// Release takes this node out of an object's borrowers at a peer, once the open requests are answered. It does nothing
// if this node borrows the object there by then.
func (t *Table[P]) Release(at P, object yr.ID) {
	t.WhenAnswered(func() {
		if from, _ := t.From(object); from != at {
			at.Release(object)
		}
	})
}

func (t *Table[P]) remove(object yr.ID) {
	var nobody P
	delete(t.borrowed, object)
	t.OnLender(object, nobody)
}

// Copied is told that a node may copy an object that is here.
func (t *Table[P]) Copied(by P, object yr.ID) {
	if list := t.copies[object]; !slices.Contains(list, by) {
		t.copies[object] = append(list, by)
	}
}

// MayHaveCopy reports whether a node was told where it can copy an object from.
func (t *Table[P]) MayHaveCopy(p P, object yr.ID) bool { return slices.Contains(t.copies[object], p) }

// Freed is told of an object that nobody on this node refers to any more.
//
// hot: once per object.
func (t *Table[P]) Freed(object yr.ID) {
	if len(t.borrowed) > 0 || len(t.copies) > 0 || len(t.inherited) > 0 {
		t.freed(object)
	}
}

func (t *Table[P]) freed(object yr.ID) {
	t.GiveBack(object)
	delete(t.inherited, object)
	if list := t.copies[object]; list != nil {
		delete(t.copies, object)
		for _, p := range list {
			p.Forget(object)
		}
	}
}

// At lists the objects that this node has references to at another one, or has asked it
// for.
func (t *Table[P]) At(p P) (objects []yr.ID) {
	for id, b := range t.borrowed {
		if b.from == p {
			objects = append(objects, id)
		}
	}
	return objects
}

// AskAgain asks a node again for everything: it has forgotten what it had granted.
func (t *Table[P]) AskAgain(p P) {
	for _, id := range t.At(p) {
		if b := t.borrowed[id]; b.granted {
			b.granted = false
			t.ask(b)
		}
		p.Borrow(id)
	}
}

// NodeLost ends all that a node had granted, and the copies that it had. lost is told of
// each object that this node has not inherited, and for which there is no heir to ask.
func (t *Table[P]) NodeLost(p P, lost func(object yr.ID)) {
	for _, id := range t.At(p) {
		b := t.borrowed[id]
		if b == nil || b.from != p {
			continue // what was lost before has led to that
		}
		b.lost = func() { lost(id) }
		if t.trySuccessor(id, b) {
			continue
		}
		t.remove(id)
		if !t.Inherited(id) {
			lost(id)
		}
		if !b.granted {
			t.settle(b)
		}
	}
	for id, list := range t.copies {
		if list = slices.DeleteFunc(list, func(q P) bool { return q == p }); len(list) == 0 {
			delete(t.copies, id)
		} else {
			t.copies[id] = list
		}
	}
}

// WhenAnswered runs f when every reference that was asked for until now is granted or
// refused.
//
// hot: once per result for another node.
func (t *Table[P]) WhenAnswered(f func()) {
	if len(t.open) == 0 && len(t.waiting) == 0 {
		f()
		return
	}
	t.waiting = append(t.waiting, waiter{t.asked, f})
}

// ask opens a question.
func (t *Table[P]) ask(b *borrow[P]) {
	t.asked++
	b.number = t.asked
	t.open[b.number] = true
}

// settle closes the question of a reference, and goes on with what waited for it.
func (t *Table[P]) settle(b *borrow[P]) {
	then := b.then
	b.then = nil
	delete(t.open, b.number)
	for t.answered < t.asked && !t.open[t.answered+1] {
		t.answered++
	}
	for len(t.waiting) > 0 && t.waiting[0].upTo <= t.answered {
		w := t.waiting[0]
		t.waiting = t.waiting[1:]
		w.then()
	}
	for _, f := range then {
		f()
	}
}
