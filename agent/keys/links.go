package keys

import (
	"slices"

	"yr/pkg/wire"
	"yr/pkg/yr"
)

// What keeps a key alive besides its binding: sessions that refer to it, and keys
// that it is nested in. A key that had any holder is deleted with the last one. The
// home of a key knows its holders; the home of a parent tells those of its children.

// holders are named by a letter, and a session's ID or a key.
type holders map[string]struct{}

const (
	byKey     = 'k'
	bySession = 's'
)

func sessionHolder(id yr.ID) string { return string(bySession) + string(id[:]) }

func (rp *replicator) hold(slot yr.Slot, key []byte, holder string) {
	if len(holder) < 1+yr.TagLen && (holder == "" || holder[0] == bySession) {
		return // no node of this version says that
	}
	s := &rp.slots[slot]
	if s.holders == nil {
		s.holders = make(map[string]holders)
	}
	all := s.holders[string(key)]
	if all == nil {
		all = make(holders, 1)
		s.holders[string(key)] = all
	}
	if _, ok := all[holder]; ok {
		return
	}
	all[holder] = struct{}{}
	rp.tellHolder(slot, copyHold, key, holder)
}

// unhold takes a holder from a key, which is deleted if that was the last.
func (n *Node) unhold(slot yr.Slot, key []byte, holder string) {
	all := n.slots[slot].holders[string(key)]
	if _, ok := all[holder]; !ok {
		return
	}
	n.replicas.tellHolder(slot, copyUnhold, key, holder)
	if delete(all, holder); len(all) > 0 {
		return
	}
	delete(n.slots[slot].holders, string(key))
	if r, ok := n.records.table.Get(slot, key); ok {
		n.remove(slot, key, &r)
	}
}

// references is how many sessions refer to a key.
func (n *Node) references(slot yr.Slot, key []byte) (count uint64) {
	for holder := range n.slots[slot].holders[string(key)] {
		if holder[0] == bySession {
			count++
		}
	}
	return count
}

// embrace tells nested keys that their parent holds them, or does not any more. What
// is answered because of the parent waits until they know.
func (n *Node) embrace(what uint8, parent, extra []byte) {
	nested, _ := splitExtra(extra)
	if len(nested) == 0 {
		return
	}
	q := n.asking.ask(what, yr.ID{}, 0, n.clock.Add(forever), nil)
	holder := append([]byte{byKey}, parent...)
	wire.KeyNames(nested).Each(func(key []byte) {
		q.add(&wire.KeyItem{Index: uint32(q.left), Key: key, Value: holder}) //nolint:gosec // below yr.MaxKeys
		q.left++
	})
	n.replicas.promise.questions = append(n.replicas.promise.questions, q)
	q.done = func(*question) {} // unless somebody waits for it
	n.then(func() { n.asking.pose(q) })
}

// session is what a session has somewhere, to be given back when it ends.
type session struct {
	keys  map[string]held
	ended bool
}

type held struct {
	refers  bool
	latches int // that it has, or waits for
}

// noteHeld remembers what a session has on a key.
func (as *asking) noteHeld(id yr.ID, key []byte, change func(*held)) {
	s := as.sessions[id]
	if s == nil {
		s = &session{keys: make(map[string]held)}
		as.sessions[id] = s
	}
	h := s.keys[string(key)]
	if change(&h); h.refers || h.latches > 0 {
		s.keys[string(key)] = h
		return
	}
	if delete(s.keys, string(key)); len(s.keys) == 0 {
		delete(as.sessions, id)
	}
}

// SessionEnded gives back what a session had: latches, references.
func (n *Node) SessionEnded(id yr.ID) {
	n.turn()
	s := n.asking.sessions[id]
	if s == nil {
		return
	}
	delete(n.asking.sessions, id)
	s.ended = true
	n.asking.endSession(id, inOrder(s.keys))
	n.settle()
}

// endSession asks the homes of the keys to release what a session has on them.
func (as *asking) endSession(id yr.ID, keys []string) {
	q := as.ask(askEnd, id, len(keys), as.clock.Add(forever), func(*question) {})
	index := uint32(0)
	for _, key := range keys {
		q.add(&wire.KeyItem{Index: index, Key: []byte(key)})
		index++
	}
	as.pose(q)
}

// releaseAll takes everything from the sessions of a node that is dead.
func (n *Node) releaseAll(tag yr.Tag) {
	for i := range n.slots {
		if n.slots[i].open {
			n.releaseOf(yr.Slot(i), func(t yr.Tag) bool { return t == tag })
		}
	}
	n.replicas.promise.forget()
}

// releaseOf takes everything on the keys of a slot from the sessions of some nodes.
func (n *Node) releaseOf(at yr.Slot, gone func(yr.Tag) bool) {
	s := &n.slots[at]
	for _, key := range inOrder(s.holders) {
		for _, holder := range inOrder(s.holders[key]) {
			if holder[0] == bySession && gone(yr.Tag([]byte(holder[1:1+yr.TagLen]))) {
				n.unhold(at, []byte(key), holder)
			}
		}
	}
	for _, key := range inOrder(s.latches) {
		for _, g := range slices.Clone(s.latches[key].granted) {
			if gone(g.session.Tag()) {
				n.unlatchAll(at, []byte(key), g.session)
			}
		}
	}
}
