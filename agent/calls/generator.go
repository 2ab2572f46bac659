package calls

import (
	"yr/agent/lineage"
	"yr/agent/objects"
	"yr/pkg/wire"
	"yr/pkg/yr"
	"yr/store"
)

// Generators. Each item is an object of the caller, and is sent to it at once. The producer applies the backpressure:
// nodes only pass on how many items the caller has consumed.

type items struct {
	given  uint64 // the index of the next item
	taken  uint64 // as the caller has last reported
	failed bool   // an item was the call's error
	window uint32 // as the caller has chosen; 0: the default

	// See repeat.go.
	retry      bool                // the call may run again after its first item
	next       uint64              // the index of the present run's next item; below given while it repeats items
	lostBelow  uint64              // the lost items have lower indexes; 0: none is lost
	wasQueued  bool                // at the last search of unblockReconstructions
	restarting bool                // the present run was told to end, because it has passed a lost item
	kept       *lineage.Call[Call] // nil until an item could be lost
}

// ItemID names an item of a generator.
func ItemID(call yr.ID, index uint64) yr.ID { return call.Return(int(index) + 1) } //nolint:gosec // below MaxItems

// hasYielded reports whether a second run would repeat items.
func (c *Call) hasYielded() bool { return c.items != nil && c.items.given > 0 }

// HandleItem takes an item from a worker.
//
// hot: once per item.
func (t *Table) HandleItem(w Worker, id yr.ID, index uint64, v *wire.Value, maker *objects.Client) {
	c := t.Get(id)
	if !c.RunsOn(w) {
		c = nil
	}
	t.handleItem(c, id, index, v, maker)
}

func (t *Table) handleItem(c *Call, id yr.ID, index uint64, v *wire.Value, maker *objects.Client) {
	switch {
	case c != nil && c.items != nil:
		if index == 0 { // a worker ignores TAKEN for a generator that has not started
			c.ResendTaken()
		}
		c.yield(index, v, maker)
	case t.loop.Recovering():
		r := t.reportOf(id)
		r.items = append(r.items, outcome{index, t.objects.CloneReported(*v), maker})
	default:
		t.objects.Discard(maker, ItemID(id, index), *v)
	}
}

func (c *Call) yield(index uint64, v *wire.Value, maker *objects.Client) {
	t, s, id := c.table, c.Caller(), ItemID(c.ID, index)
	fromPeer := maker != nil && maker.Peer != nil
	if c.items.retry && c.items.next <= index && index < c.items.given {
		c.handleRepeatedItem(index, v, maker)
		return
	}
	if c.origin != nil && index == c.items.given { // the first run was stopped here
		c.sendTaken(wire.TakesNone)
	}
	if s == nil || c.items.taken == wire.TakesNone {
		t.objects.Discard(maker, id, *v)
		return
	}
	if index < c.items.given { // repeated after a restart
		if fromPeer && !t.loop.Recovering() { // the restarted peer counts one more reference
			t.objects.Discard(maker, id, *v)
		}
		return
	}
	c.items.given, c.items.next = index+1, index+1
	o, err := s.Claim(id)
	if err == nil && o.State == store.Pending {
		t.borrowNested(v, maker)
		err = t.objects.Set(maker, o, v)
	}
	if err != nil {
		t.loop.Log.Error().Err(err).Stringer("object", id).Msg("an item could not be given to its caller")
		return
	}
	c.items.failed = c.items.failed || v.Kind == wire.Failed
	if c.items.retry {
		c.recordItem(id)
	}
	t.sendItem(s, c.ID, index, o)
}

// borrowNested does not await the references, because items keep their order. The peer holds the item until they are granted.
func (t *Table) borrowNested(v *wire.Value, maker *objects.Client) {
	for i := 0; maker != nil && maker.Peer != nil && i < v.Contains.Len(); i++ {
		t.objects.BorrowIfRemote(v.Contains.At(i))
	}
}

func (t *Table) sendItem(s *Caller, call yr.ID, index uint64, o *objects.Object) {
	if s.Peer == nil && s.Full() {
		s.WhenWritable(func() {
			if o := t.objects.Get(ItemID(call, index)); o != nil {
				t.sendItem(s, call, index, o)
			}
		})
		return
	}
	var v wire.Value
	if o.State == store.Pending { // it was lost while the connection was full
		v = wire.AwayValue(wire.Source{ID: o.ID})
	} else {
		v = t.objects.FullValue(o, s.Peer)
	}
	switch {
	case s.Peer == nil:
		s.Queue(func(dst []byte) []byte { return wire.AppendItem(dst, 0, call, index, &v) })
	case objects.StaysAtSender(&v):
		t.respondToPeer(s, call, wire.AppendItem(nil, 0, call, index, &v))
	default:
		t.respondToPeer(s, call, wire.AppendItem(nil, 0, call, index, &v), o.ID)
	}
}

// failNextItem makes a generator's error its next item, so that calls that depend on that item fail too.
func (c *Call) failNextItem(v wire.Value) {
	if c.items != nil && !c.items.failed && c.origin == nil {
		c.yield(c.items.given, &v, nil)
	}
}

// HandleTaken takes the number of items that a caller has consumed.
func (t *Table) HandleTaken(s *Caller, id yr.ID, count uint64) {
	switch c := t.Get(id); {
	case c != nil && c.items != nil && c.caller == s:
		c.items.taken = max(c.items.taken, count)
		c.sendTaken(c.items.taken)
	case c == nil && t.loop.Recovering():
		t.reportOf(id).taken = count
	}
}

// HandleRelease stops a generator whose caller drops the reference to it.
//
// hot: once per dropped reference.
func (t *Table) HandleRelease(s *Caller, id yr.ID) {
	if len(t.generators) == 0 || s.Peer != nil {
		return
	}
	if c := t.generators[id]; c != nil && c.caller == s {
		c.abandon()
	}
}

// abandon ends a generator that nobody reads. A running one stops at its next item, so that it can clean up.
func (c *Call) abandon() {
	c.StopGenerator()
	if c.state != Running {
		c.Failf(yr.Internal, "the obj has been cancelled: its generator was dropped while it was %s", c.state)
	}
}

// StopGenerator asks a generator to return at its next item.
func (c *Call) StopGenerator() {
	if c.items != nil {
		c.items.taken = wire.TakesNone
		c.sendTaken(wire.TakesNone)
	}
}

// HasWindow reports whether the call is a generator whose caller has chosen its window.
func (c *Call) HasWindow() bool { return c.items != nil && c.items.window > 0 }

// LiftBackpressure lets a generator run to its end without waiting for its caller.
func (c *Call) LiftBackpressure() {
	if c.items != nil && c.items.taken < wire.TakesAll {
		c.items.taken = wire.TakesAll
		c.sendTaken(wire.TakesAll)
	}
}

// ResendTaken repeats the caller's progress to a generator whose worker has reconnected.
func (c *Call) ResendTaken() {
	switch {
	case c.items == nil:
	case c.items.restarting:
		c.sendTaken(wire.TakesAgain)
	case c.items.taken > 0:
		c.sendTaken(c.items.taken)
	}
}

func (c *Call) sendTaken(count uint64) {
	if c.peer != nil {
		c.peer.Queue(func(dst []byte) []byte { return wire.AppendTaken(dst, c.ID, count) })
	} else if c.worker != nil {
		c.worker.SendTaken(c.ID, count)
	}
}
