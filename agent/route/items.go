package route

import (
	"yr/pkg/wire"
	"yr/pkg/yr"
	"yr/store"
)

// Calls that give items one after the other while they run (generators). Each item
// is an object of the caller, pushed to it at once. The producer waits when its
// caller has not taken what it gave (TAKEN); nothing here counts for it, the node
// only passes the news on. What fails a call is also the value of the next item, so
// that whoever depends on that item learns of it.

// items is what is particular about such a call.
type items struct {
	given  uint64 // the number of the next item
	taken  uint64 // what the caller said last
	failed bool   // an item was the error
}

// itemID names an item: the sequence number of its call, and as many more as items came
// before, and one.
func itemID(call yr.ID, index uint64) yr.ID { return call.Return(int(index) + 1) } //nolint:gosec // below MaxItems

// begun reports whether a call has given something that a second run would repeat.
func (c *call) begun() bool { return c.items != nil && c.items.given > 0 }

// item takes an item of a call: from its worker, or from the home of its instance.
//
// hot: once per item.
func (r *Router) item(c *call, index uint64, v *wire.Value, maker *Session) {
	s, id := c.caller, itemID(c.id, index)
	if c.state == callEnded || s == nil || c.items.taken == wire.TakesNone {
		r.discard(id, []wire.Value{*v}, maker)
		return
	}
	if index < c.items.given { // said again after a restart, and the caller has it
		if r.recovery == nil && maker != nil && maker.node != nil {
			r.discard(id, []wire.Value{*v}, maker) // its node was restarted, and counts a reference more for us
		}
		return
	}
	c.items.given = index + 1
	n, err := s.holder.Claim(id)
	if err == nil && n.State == store.Pending {
		if maker == nil {
			err = r.set(n, yr.ID{}, v)
		} else {
			err = r.setItem(maker, n, v)
		}
	}
	if err != nil {
		r.opt.Log.Error().Err(err).Stringer("object", id).Msg("an item could not be given to its caller")
		return
	}
	c.items.failed = c.items.failed || v.Kind == wire.Failed
	r.pushItem(s, c.id, index, n)
}

// setItem is setBy for an item. The call goes on, and its items keep their order, so
// what is inside an item of another node is not waited for: the item is not given back
// there before this node has references of its own.
func (r *Router) setItem(maker *Session, n *store.Name[waiter], v *wire.Value) error {
	if maker.node != nil {
		for _, inner := range v.Contains.List() {
			r.borrowKept(inner)
		}
	}
	return r.setBy(maker, n, v)
}

// pushItem sends an item to the caller, now or when it has read what it was sent before.
func (r *Router) pushItem(s *Session, call yr.ID, index uint64, n *store.Name[waiter]) {
	switch {
	case s.node != nil:
		r.itemForNode(s, call, index, n)
	case s.full:
		s.late = append(s.late, late{id: call, item: index + 1})
	default:
		v := withContains(r.wireValue(n), n)
		s.queue(func(dst []byte) []byte { return wire.AppendItem(dst, 0, call, index, &v) })
	}
}

// itemForNode sends an item to the node of the caller. What that must fetch, or what
// refers to something, is held for it until it releases it.
func (r *Router) itemForNode(s *Session, call yr.ID, index uint64, n *store.Name[waiter]) {
	v := withContains(r.valueFor(s.node, n), n)
	frame := wire.AppendItem(nil, 0, call, index, &v)
	s.node.sent.Add(call, frame)
	r.references.WhenAnswered(func() {
		s.queue(func(dst []byte) []byte { return append(dst, frame...) })
	})
	if v.Kind != wire.Away && v.Contains.Len() == 0 {
		if err := s.holder.Release(n.ID, 1); err != nil {
			r.opt.Log.Error().Err(err).Msg("an item for another node could not be let go")
		}
	}
}

// failItem makes the error of a call the value of its next item.
func (r *Router) failItem(c *call, v wire.Value) {
	if c.items != nil && !c.items.failed {
		r.item(c, c.items.given, &v, nil)
	}
}

// item takes a RESULT frame of a worker that is an item.
func (s *Session) item(number uint64, body []byte) error {
	switch w := s.worker; {
	case w == nil:
		return yr.E("result", yr.FrameMalformed, "this session is not a worker")
	case w.relay != nil:
		return s.r.relayItem(w, number, body)
	default:
		return s.r.workerItem(w, body, s)
	}
}

// workerItem takes an item from a worker, wherever it runs.
//
// hot: once per item.
func (r *Router) workerItem(w *worker, body []byte, maker *Session) error {
	var v wire.Value
	id, index, err := wire.DecodeItem(body, &v)
	if err != nil {
		return err
	}
	c := r.calls.Get(id)
	switch {
	case c != nil && c.items != nil && c.state == callRunning && c.worker == w:
		r.item(c, index, &v, maker)
	case r.recovery != nil:
		r.recovery.Gave(id, index, outcome{cloneValues([]wire.Value{v}), maker})
	default:
		r.discard(itemID(id, index), []wire.Value{v}, maker)
	}
	return nil
}

// taken takes a TAKEN frame of a caller.
func (s *Session) taken(body []byte) error {
	id, count, err := wire.DecodeTaken(body)
	if err != nil {
		return err
	}
	r := s.r
	c := r.calls.Get(id)
	switch {
	case c != nil && c.items != nil && c.caller == s:
		c.items.taken = max(c.items.taken, count)
		c.tellTaken(c.items.taken)
	case c == nil && r.recovery != nil:
		r.recovery.Took(id, count)
	}
	return nil
}

// droppedCall is told that a session drops a reference: if that is to a call which gives
// items, it wants no more of them.
func (s *Session) droppedCall(id yr.ID) {
	if c := s.r.calls.Get(id); c != nil && c.items != nil && c.caller == s && s.node == nil {
		s.r.unwanted(c)
	}
}

// unwanted ends a call whose items nobody waits for any more. Its function is asked to
// end at the next item, so that it can clean up.
func (r *Router) unwanted(c *call) {
	if c.state != callRunning {
		r.fail(c, yr.E("call "+c.name(), yr.Internal, "the obj has been cancelled: its generator was dropped while it was %s", c.state))
		return
	}
	c.items.taken = wire.TakesNone
	c.tellTaken(wire.TakesNone)
}

// halt ends a call with items whose worker must live on.
func (r *Router) halt(c *call, cause error) {
	r.fail(c, cause)
	c.tellTaken(wire.TakesNone)
}

// tellTaken tells the producer of a call what its caller has taken.
func (c *call) tellTaken(count uint64) {
	say := func(dst []byte) []byte { return wire.AppendTaken(dst, c.id, count) }
	switch {
	case c.at != nil:
		c.at.queue(say)
	case c.worker != nil && c.worker.connected():
		c.worker.send(say)
	}
}

// orphan leaves the calls of a session that is gone without a caller.
func (r *Router) orphan(s *Session) {
	for c := range r.calls.Values() {
		if c.caller != s {
			continue
		}
		c.caller = nil
		if c.items != nil {
			r.unwanted(c)
		}
	}
}

// loosen lets the producers of a worker run on without waiting for their callers if
// other calls wait behind them: one of those may be what a caller waits for.
func (r *Router) loosen(w *worker) {
	if w.in == nil || w.in.pending == 0 && w.load.Len() <= w.load.Room {
		return
	}
	for _, t := range w.load.Tasks() {
		if c := t.Call; c != nil && c.items != nil && c.items.taken < wire.TakesAll {
			c.items.taken = wire.TakesAll
			c.tellTaken(wire.TakesAll)
		}
	}
}

// failBegun ends, after a restart, the calls with items whose producer did not survive.
func (r *Router) failBegun() {
	for c := range r.calls.Values() {
		if c.begun() && c.state != callRunning {
			r.fail(c, yr.E("call "+c.name(), yr.WorkerLost, "its worker was lost after it had given %d items; a second run would repeat them", c.items.given))
		}
	}
}

// relayItem passes on an item that a worker made for another node.
//
// hot: once per item that crosses nodes.
func (r *Router) relayItem(w *worker, number uint64, body []byte) error {
	var v wire.Value
	id, index, err := wire.DecodeItem(body, &v)
	if err != nil {
		return err
	}
	g := w.relay
	if g.owner == nil || !g.Has(number) {
		r.discard(itemID(id, index), []wire.Value{v}, w.session)
		return nil
	}
	r.keepFor(g.owner, itemID(id, index), w.session, &v)
	frame := wire.AppendItem(nil, number, id, index, &v)
	g.sent.Add(id, frame)
	r.passOn(w, func(dst []byte) []byte { return append(dst, frame...) })
	return nil
}
