package keys

import (
	"encoding/binary"
	"slices"
	"time"

	"yr/pkg/wire"
	"yr/pkg/yr"
)

// Latches are readers-writer locks on keys, for programs that agree to take them:
// reads and writes do not. They are granted in the order asked and end with the
// session that has them.

// Latch asks for one, or gives it back. Session and ID together are its owner.
type Latch struct {
	Tenant    yr.Tenant
	Session   yr.ID
	ID        uint64
	Key       []byte
	Exclusive bool
	Deadline  time.Time // to wait for others until then
}

// latch is the state of a key that is latched or waited for.
type latch struct {
	granted []grant
	queue   []*latching
}

type grant struct {
	session   yr.ID
	id        uint64
	exclusive bool
}

// latching is a question that waits for a latch.
type latching struct {
	grant
	*asked
	limit *deadline
}

// Latch takes a latch; done is called with nil when the session has it.
func (n *Node) Latch(l *Latch, done func(error)) { n.asking.askLatch(askLatch, l, done) }

// Unlatch gives a latch back. Nothing happens if the owner does not have it.
func (n *Node) Unlatch(l *Latch) { n.asking.askLatch(askUnlatch, l, func(error) {}) }

func (as *asking) askLatch(what uint8, l *Latch, done func(error)) {
	as.turn()
	if yr.CheckKey(l.Key) != nil {
		done(Explain("latch", l.Key, yr.ParamInvalid))
		return
	}
	change := 1 // of the latches that the session has or waits for
	if what == askUnlatch {
		change = -1
	}
	var owner *session
	q := as.ask(what, l.Session, 1, l.Deadline, func(q *question) {
		if what == askLatch && owner.ended && len(q.outcomes) == 0 { // the home may have seen the session's end first
			as.endSession(q.Session, []string{string(q.name)})
		}
		if len(q.outcomes) > 0 && what == askLatch {
			as.noteHeld(q.Session, q.name, func(h *held) { h.latches-- })
		}
		switch {
		case len(q.outcomes) == 0:
			done(nil)
		case q.outcomes[0].Code == yr.Internal:
			done(yr.E("latch "+string(q.name), yr.Internal, "somebody else has it, and did not give it back in time"))
		default:
			done(Explain("latch", q.name, q.outcomes[0].Code))
		}
	})
	q.waits = what == askLatch
	if l.Exclusive {
		q.Flags |= exclusive
	}
	key, _ := as.key(l.Tenant, l.Key)
	as.noteHeld(l.Session, key, func(h *held) { h.latches = max(h.latches+change, 0) })
	owner = as.sessions[l.Session]
	q.add(&wire.KeyItem{Key: key, Number: l.ID})
	as.pose(q)
	as.settle()
}

// admits reports whether g may go together with those that have the latch.
func (l *latch) admits(g *grant) bool {
	return len(l.granted) == 0 || !g.exclusive && !l.granted[0].exclusive
}

func (s *slot) latch(key []byte) *latch {
	l := s.latches[string(key)]
	if l == nil {
		if s.latches == nil {
			s.latches = make(map[string]*latch)
		}
		l = &latch{}
		s.latches[string(key)] = l
	}
	return l
}

func (n *Node) runLatch(a *asked) {
	n.replicas.promise.forget()
	var i wire.KeyItem
	next(a.items, &i)
	slot := yr.SlotOf("", i.Key)
	w := &latching{grant: grant{a.Session, i.Number, a.Flags&exclusive != 0}, asked: a}
	if r, ok := n.lookup(slot, i.Key); ok && w.exclusive && r.Flags&sealed != 0 {
		n.refuse(w, yr.AlreadySealed)
		return
	}
	l := n.slots[slot].latch(i.Key)
	if a.Flags&askedBefore != 0 && slices.Contains(l.granted, w.grant) {
		n.reply(a, 1, nil)
		return
	}
	l.queue = append(l.queue, w)
	w.limit = n.late.add(a.at+int64(a.Wait), func() {
		l.queue = slices.DeleteFunc(l.queue, func(o *latching) bool { return o == w })
		n.refuse(w, yr.Internal)
		n.grant(slot, i.Key, l)
	})
	n.grant(slot, i.Key, l)
}

func (n *Node) refuse(w *latching, code yr.Code) {
	n.reply(w.asked, 1, wire.AppendKeyItem(nil, &wire.KeyItem{Code: int32(code)}))
}

// grant gives a latch to those who are next.
func (n *Node) grant(slot yr.Slot, key []byte, l *latch) {
	for len(l.queue) > 0 && l.admits(&l.queue[0].grant) {
		w := l.queue[0]
		l.queue = l.queue[1:]
		if w.epoch != w.from.epoch {
			n.late.remove(w.limit)
			continue
		}
		l.granted = append(l.granted, w.grant)
		n.late.remove(w.limit)
		n.replicas.tellGrant(slot, copyLatch, key, &w.grant)
		n.replyWhenKnown(w.asked, 1, nil)
	}
	if len(l.granted) == 0 && len(l.queue) == 0 && n.slots[slot].latches[string(key)] == l {
		delete(n.slots[slot].latches, string(key))
	}
}

func (n *Node) unlatch(slot yr.Slot, key []byte, s yr.ID, id uint64, exclusive bool) {
	l := n.slots[slot].latches[string(key)]
	if l == nil {
		return
	}
	g := grant{s, id, exclusive}
	i := slices.Index(l.granted, g)
	if i < 0 {
		return
	}
	l.granted = slices.Delete(l.granted, i, i+1)
	n.replicas.tellGrant(slot, copyUnlatch, key, &g)
	n.grant(slot, key, l)
}

// unlatchAll takes everything on a key from a session that ended.
func (n *Node) unlatchAll(slot yr.Slot, key []byte, s yr.ID) {
	l := n.slots[slot].latches[string(key)]
	if l == nil {
		return
	}
	for _, g := range l.granted {
		if g.session == s {
			n.replicas.tellGrant(slot, copyUnlatch, key, &g)
		}
	}
	l.granted = slices.DeleteFunc(l.granted, func(g grant) bool { return g.session == s })
	l.queue = slices.DeleteFunc(l.queue, func(w *latching) bool {
		if w.session == s {
			n.late.remove(w.limit)
			n.refuse(w, yr.Internal)
		}
		return w.session == s
	})
	n.grant(slot, key, l)
}

// A grant in an item's Value: session, ID, 1 if it is exclusive.

func (g *grant) append(dst []byte) []byte {
	dst = binary.LittleEndian.AppendUint64(append(dst, g.session[:]...), g.id)
	if g.exclusive {
		return append(dst, 1)
	}
	return append(dst, 0)
}

func grantOf(b []byte) (g grant, ok bool) {
	if len(b) != yr.IDLen+9 {
		return g, false
	}
	return grant{yr.ID(b[:yr.IDLen]), binary.LittleEndian.Uint64(b[yr.IDLen:]), b[yr.IDLen+8] != 0}, true
}
