package calls

import (
	"maps"
	"slices"

	"yr/agent/objects"
	"yr/agent/peers"
	"yr/pkg/wire"
	"yr/pkg/yr"
	"yr/store"
)

// Calls to instances of other nodes. They are forwarded at once and in order; the instance's home awaits the arguments.

// forwarded is the calls that one peer has not answered.
type forwarded struct{ calls map[yr.ID]*Call }

// Park marks a call as forwarded to a node that is not known yet.
func (c *Call) Park() {
	if c.peer != nil {
		delete(c.table.forwarded.Of(c.peer).calls, c.ID)
	}
	c.state, c.missing, c.peer = Running, 0, nil
}

// ForwardedTo returns the peer that has the call, or nil.
func (c *Call) ForwardedTo() *peers.Peer { return c.peer }

// Forward sends a call to the home of its instance, which knows the instance by a number.
//
// hot: once per call to an instance of another node.
func (c *Call) Forward(home *peers.Peer, number uint32) {
	if c.cancelled { // its instance has a new home, which knows nothing of the cancellation
		c.failCancelled()
		return
	}
	c.state, c.missing, c.peer, c.Number = Running, 0, home, number
	c.table.forwarded.Of(home).calls[c.ID] = c
	if !home.Suspended() { // otherwise Resync sends it, and the peer would get it twice
		c.sendToPeer(c.flags & wire.Resent)
	}
}

func (c *Call) sendToPeer(flags uint8) {
	args, err := c.readArguments()
	if err != nil {
		delete(c.table.forwarded.Of(c.peer).calls, c.ID)
		c.peer = nil
		c.table.loop.After(0, func() { c.Fail(err) }) // its target is in the middle of forwarding
		return
	}
	if flags&wire.Resent != 0 && c.items != nil { // these items need not be repeated
		c.sendTaken(c.items.given)
	}
	tail := c.tail()
	tail.Group, tail.MaxAttempts = c.Group, c.MaxAttempts
	if c.items != nil {
		tail.Window, tail.RetryItems = c.items.window, c.items.retry
	}
	m := wire.Call{
		ID: c.ID, Target: c.Number, Returns: c.returns, NVals: int(c.nvals), Deps: c.deps, Method: c.Method, Args: args,
		Tail: wire.AppendTail(nil, &tail),
	}
	c.peer.Queue(func(dst []byte) []byte { return wire.AppendCall(dst, c.flags&passedFlags|flags, &m) })
}

// HandlePeerResult takes the result of a forwarded call.
//
// hot: once per call to an instance of another node.
func (t *Table) HandlePeerResult(p *peers.Peer, id yr.ID, values []wire.Value) {
	t.objects.Admit(values, func(values []wire.Value) {
		pending, maker := t.forwarded.Of(p).calls, t.objects.PeerClient(p)
		switch c := pending[id]; {
		case c == nil && t.loop.Recovering():
			t.reportOf(id).result = &outcome{values: t.objects.CloneReported(values...), maker: maker}
		case c == nil || c.state != Running:
			t.objects.Discard(maker, id, values...)
		default:
			delete(pending, id)
			c.peer = nil
			c.Complete(values, maker)
		}
	})
}

// HandlePeerItem takes an item of a forwarded call.
func (t *Table) HandlePeerItem(p *peers.Peer, id yr.ID, index uint64, v *wire.Value) {
	t.handleItem(t.forwarded.Of(p).calls[id], id, index, v, t.objects.PeerClient(p))
}

// sendResultToPeer responds to a call that a peer has forwarded.
func (t *Table) sendResultToPeer(s *Caller, c *Call, values []wire.Value) {
	values = slices.Clone(values)
	var sent []yr.ID // in full, so that the peer needs no reference
	for k := range int(c.returns) {
		o := t.objects.Get(c.ID.Return(k))
		if o == nil || o.State == store.Pending {
			continue
		}
		if k < len(values) {
			values[k] = t.objects.FullValue(o, s.Peer)
		}
		if k >= len(values) || !objects.StaysAtSender(&values[k]) {
			sent = append(sent, o.ID)
		}
	}
	t.respondToPeer(s, c.ID, wire.AppendResult(nil, 0, c.ID, values), sent...)
}

func (t *Table) respondToPeer(s *Caller, call yr.ID, frame []byte, release ...yr.ID) {
	s.sent.Add(call, frame)
	t.objects.AfterBorrows(func() { s.SendEncoded(frame) })
	for _, id := range release {
		if err := s.Release(id); err != nil {
			t.loop.Log.Error().Err(err).Msg("a result for another node could not be released")
		}
	}
}

// ReturnToSender ends a peer's call without a result, because the peer will send it to the instance's new home.
// It returns the IDs of the results.
func (c *Call) ReturnToSender() (results []yr.ID) {
	s := c.caller
	c.end()
	for k := range int(c.returns) {
		results = append(results, c.ID.Return(k))
		_ = s.Release(c.ID.Return(k)) // the peer may have released it
	}
	return results
}

// Resync sends a restarted peer its unanswered calls again, in order.
func (t *Table) Resync(p *peers.Peer) {
	for _, c := range slices.SortedFunc(maps.Values(t.forwarded.Of(p).calls), Compare) {
		c.sendToPeer(wire.Resent)
	}
}

// PeerLost fails the calls that a lost peer has not answered, except those that were parked.
func (t *Table) PeerLost(loss *peers.Loss) {
	for _, c := range t.forwarded.Before(loss).calls {
		if c.peer == loss.Peer {
			c.peer = nil
			c.Failf(yr.Communication, "it may have run or not: %s", yr.Reason(loss.Cause))
		}
	}
}
