package objects

import (
	"errors"

	"yr/agent/peers"
	"yr/pkg/wire"
	"yr/pkg/yr"
	"yr/store"
)

// References between nodes. Package references tracks them; this file exchanges the frames and updates the objects.

type referencesHost struct{ t *Table }

func (h referencesHost) Home(id yr.ID, done func(*peers.Peer, error)) {
	lender, ok := h.t.savedLender(id) // by the previous daemon
	if !ok {
		lender = id.Tag()
	}
	h.t.peers.Resolve(lender, done)
}

func (h referencesHost) Lost(id yr.ID, cause error) { h.t.lose(id, cause) }

// Borrow returns an object, and requests a reference from its home if that is another node. It returns nil if no node
// can have the object.
func (t *Table) Borrow(id yr.ID) *Object {
	if t.peers.IsRemote(id) || t.handedOver(id) {
		t.Expect(id)
		t.references.Borrow(id)
	}
	return t.Get(id)
}

// BorrowIfRemote is Borrow for a reference that a client takes.
//
// hot: once per such reference.
func (t *Table) BorrowIfRemote(id yr.ID) {
	if t.peers.IsRemote(id) && t.clients[id.Prefix()] == nil || t.handedOver(id) {
		t.Borrow(id)
	}
}

// AfterBorrows runs f when all references requested so far are granted or refused. Every frame that could make a peer
// release an object must wait for this.
func (t *Table) AfterBorrows(f func()) { t.references.WhenAnswered(f) }

// AfterAdmits runs f when all values that were passed to Admit so far are processed.
func (t *Table) AfterAdmits(f func()) { t.AfterBorrows(func() { t.loop.After(0, f) }) }

// Admit borrows the references that are nested in values from a peer, and then calls done. The peer holds them meanwhile.
func (t *Table) Admit(values []wire.Value, done func([]wire.Value)) {
	missing := 0
	for i := range values {
		missing += t.borrowAll(values[i].Contains, nil)
	}
	if missing == 0 {
		done(values)
	} else {
		t.admitLater(Clone(values...), done)
	}
}

// Admitting reports whether values that were passed to Admit still wait for their nested references.
func (t *Table) Admitting() bool { return t.admitting > 0 }

func (t *Table) admitLater(values []wire.Value, done func([]wire.Value)) {
	t.admitting++
	var held wire.IDs
	missing := 1 // until all requests are made
	answered := func() {
		missing--
		if missing == 0 {
			done(values)
			t.UnholdAll(held)
			t.admitting--
		}
	}
	for i := range values {
		held = append(held, t.HoldAll(values[i].Contains)...)
		missing += t.borrowAll(values[i].Contains, answered)
	}
	answered()
}

// borrowAll returns the number of references that are not yet granted. answered, if not nil, is called for each of them.
func (t *Table) borrowAll(ids wire.IDs, answered func()) (missing int) {
	for i := range ids.Len() {
		if id := ids.At(i); t.peers.IsRemote(id) || t.handedOver(id) {
			t.Expect(id)
			if t.references.Await(id, answered) {
				missing++
			}
		}
	}
	return missing
}

// breakCycle runs when one reference to an object is left. A large result stays on the node that made it, held by its
// home. A reader on that node borrows it from the home in turn, so each node would keep the object for the other.
//
// hot: about once per object.
func (t *Table) breakCycle(o *Object) {
	if o.Value.Kind != store.Shared && o.Value.Kind != store.Away {
		return
	}
	if from, _ := t.references.From(o.ID); !t.references.Has(o.ID) || from != nil && from.Tag() != o.ID.Tag() {
		return
	}
	for p := range t.peers.All() {
		if t.PeerClient(p).refersTo(o) {
			t.references.GiveBack(o.ID)
			return
		}
	}
}

func (c *Client) refersTo(o *Object) bool { return o != nil && c.holder.References(o) > 0 }

// HandleBorrow grants references to a peer, and sends the values when they are ready.
func (c *Client) HandleBorrow(ids wire.IDs) {
	t := c.table
	var granted, refused []yr.ID
	for _, id := range ids.List() {
		delete(c.handover.taken, id) // the peer's own copy is gone
		// A borrowed object is not lent again: two nodes that look for a successor would wait for each other.
		lendable := !t.peers.IsRemote(id) || t.loop.Recovering() || t.references.Inherited(id) || c.refersTo(t.Get(id))
		if lendable && c.addBorrower(id) == nil {
			granted = append(granted, id)
		} else {
			refused = append(refused, id)
		}
	}
	c.Queue(func(dst []byte) []byte { return wire.AppendLent(dst, granted, refused) })
	for _, id := range granted {
		if o := t.Get(id); o != nil && t.values.IsValue(o) { // the peer may read its copy, and fetch nothing
			t.spill.Used(o)
		}
		c.HandleGet(id)
	}
}

// addBorrower adds the peer to an object's borrowers. They are a set, so a request may be repeated.
func (c *Client) addBorrower(id yr.ID) error {
	if c.refersTo(c.table.Get(id)) {
		return nil
	}
	return c.retain(id)
}

// HandleLent takes a peer's response to BORROW, or a part of its resync.
func (c *Client) HandleLent(granted, refused wire.IDs) {
	t := c.table
	for _, id := range granted.List() {
		switch {
		case t.references.Granted(c.Peer, id):
			if !t.values.Copied(id) {
				t.uncache(id) // the copy now lives as long as its references
			}
		default:
			t.loop.AfterRecovery(func() { t.references.Release(c.Peer, id) })
		}
	}
	for _, id := range refused.List() {
		t.references.Refused(c.Peer, id, yr.E("get "+id.String(), yr.ObjectNotFound,
			"no such object on node %s, where it was made: it was released, or its job has ended; keep a reference as long as it is needed", c.Peer.Node))
	}
}

// HandleObject takes the value, or the new location, of an object that is borrowed from the peer.
func (c *Client) HandleObject(id yr.ID, values []wire.Value) error {
	t := c.table
	if t.loop.Recovering() && t.Get(id) != nil { // its other users may not be back yet
		t.restore(t.keepDuringRecovery(id))
	}
	if from, _ := t.references.From(id); from != c.Peer {
		if t.loop.Recovering() && !t.references.Has(id) {
			return t.recoverBorrowed(c.Peer, id, &values[0])
		}
		return nil
	}
	t.Admit(values, func(values []wire.Value) {
		o := t.Get(id)
		if o == nil {
			return
		}
		// A location does not replace bytes on this node's disk, which may be the only ones. The waiters of a transfer
		// are notified when it ends.
		relocates := onlyAtPeer(o) && !t.transfers.Has(id)
		if o.State != store.Pending && !relocates {
			return
		}
		if v := &values[0]; relocates && v.Kind == wire.Failed && t.calls.Reconstruct(o, errors.New(string(v.Data))) {
			return
		}
		t.Hold(o)
		v := t.locate(c.Peer, &values[0])
		if o.State == store.Pending {
			t.logError(t.setValue(o, v, values[0].Contains.List()), id, "a borrowed object could not be given its value")
		} else {
			t.logError(t.names.Move(o, v), id, "a borrowed object could not be given its location")
		}
		t.uncacheIfFailed(o)
		t.notify(o)
		t.Unhold(o)
	})
	return nil
}

// locate converts a value from a peer. If the node that has the bytes is unknown here, they are read through the sender.
func (t *Table) locate(sender *peers.Peer, v *wire.Value) store.Value {
	if v.Kind != wire.Away {
		return storedValue(v)
	}
	source := v.Source()
	node, place := sender.Node, source.Place
	if p := t.peers.ByTag(source.Tag); p != nil {
		node = p.Node
	} else if source.Tag != sender.Tag() {
		place = yr.Place{}
	}
	return store.Value{Kind: store.Away, Source: &store.Source{Node: node, Place: place, Size: source.Size}}
}

// sourceOf returns where a peer can read the bytes of a large object.
func (t *Table) sourceOf(o *Object) wire.Source {
	v := &o.Value
	if v.Kind == store.Shared {
		return wire.Source{ID: o.ID, Size: v.Place.Length, Tag: t.loop.Tag, Place: v.Place}
	}
	if p := t.peers.Get(v.Source.Node); p != nil && p.Tag() != (yr.Tag{}) {
		return wire.Source{ID: o.ID, Size: v.Source.Size, Tag: p.Tag(), Place: v.Source.Place}
	}
	return wire.Source{ID: o.ID, Size: v.Source.Size, Tag: t.loop.Tag}
}

// setFromPeer stores a result that a peer has made, and whose bytes and nested references it holds for this node.
func (t *Table) setFromPeer(p *peers.Peer, o *Object, v *wire.Value) error {
	id := o.ID // o is reused when it is freed
	if v.Kind == wire.Away {
		t.references.Kept(p, id)
	}
	if err := t.setValue(o, t.locate(p, v), v.Contains.List()); err != nil {
		return err
	}
	if v.Kind != wire.Away && v.Contains.Len() > 0 {
		t.references.Release(p, id)
	}
	t.notify(o)
	return nil
}

// KeepFor holds a worker's result for the peer that owns the call, and converts v to the form for that peer.
func (t *Table) KeepFor(p *peers.Peer, maker *Client, id yr.ID, v *wire.Value) {
	if v.Kind != wire.Placed && v.Contains.Len() == 0 {
		return
	}
	o := t.Expect(id)
	t.Hold(o)
	defer t.Unhold(o)
	t.restore(o) // a worker repeats its last results, whose bytes may have moved
	// If the call reconstructs a lost object, this node may know the object as an argument of other calls.
	if onlyAtPeer(o) || o.State == store.Failed && v.Kind != wire.Failed {
		t.logError(t.unsetValue(o), id, "a lost object could not be replaced")
	} else if sourceNode(o) != "" {
		t.logError(t.promoteCopy(o), id, "a copy could not be kept for another node")
	}
	if o.State == store.Pending {
		t.SetResult(maker, o, v)
	} else if v.Kind == wire.Placed && v.Place != o.Value.Place {
		t.Discard(maker, id, *v)
	}
	if client := t.PeerClient(p); !client.refersTo(o) {
		t.logError(client.retain(id), id, "a value could not be kept for another node")
	}
	*v = t.FullValue(o, p)
}

// Unset makes a lost object pending again, for a call that will reconstruct it.
func (t *Table) Unset(o *Object) bool {
	t.save(rerunRecord, o.ID[:])
	t.references.GiveBack(o.ID)
	err := t.unsetValue(o)
	t.logError(err, o.ID, "a lost object could not be made again")
	return err == nil
}

// lose gives an error to an object whose value is gone, unless it can be reconstructed or this node has its bytes, in
// memory or on disk.
func (t *Table) lose(id yr.ID, cause error) {
	o := t.Get(id)
	if o == nil || o.Value.OnDisk() || t.calls.Reconstruct(o, cause) {
		return
	}
	t.Hold(o)
	var err error
	switch {
	case o.State == store.Pending:
		err = t.setValue(o, storedError(cause), nil)
	case o.Value.Kind == store.Away:
		err = t.names.Move(o, storedError(cause))
	case sourceNode(o) != "" && !t.values.Rescue(o):
		err = t.promoteCopy(o)
	}
	t.logError(err, id, "a lost object could not be marked")
	t.uncacheIfFailed(o)
	t.notify(o)
	t.Unhold(o)
}

// promoteCopy makes a copy the primary one, which is spilled and not dropped when memory is short.
func (t *Table) promoteCopy(o *Object) error {
	err := t.names.Move(o, store.Value{Kind: store.Shared, Place: o.Value.Place})
	if err == nil {
		t.spill.Placed(o)
		t.records.remove(recordKey{valueRecord, o.ID})
		t.saveValue(o)
	}
	return err
}

// sourceNode returns the other node that has the primary copy of an object, or "".
func sourceNode(o *Object) yr.Node {
	if o.State != store.Ready || o.Value.Source == nil {
		return ""
	}
	return o.Value.Source.Node
}

// onlyAtPeer reports whether an object's bytes are on another node, and neither in this node's memory nor on its disk.
func onlyAtPeer(o *Object) bool { return o.Value.Kind == store.Away && sourceNode(o) != "" }

func (t *Table) filter(match func(*Object) bool) (ids []yr.ID) {
	for o := range t.names.Each {
		if match(o) {
			ids = append(ids, o.ID)
		}
	}
	return ids
}

// PeerLost fails or reconstructs the objects that were borrowed from a lost peer, or had their only bytes there.
func (t *Table) PeerLost(loss *peers.Loss) {
	if t.peerClients.Before(loss).handover.drained {
		t.redirect(loss.Peer)
	}
	lose := func(id yr.ID) {
		t.lose(id, yr.E("get "+id.String(), yr.Communication,
			"object %s is lost: %s; results of functions with retry_times, or RetryTimes in Go, would be made again",
			id, yr.Reason(loss.Cause)))
	}
	t.references.NodeLost(loss.Peer, lose)
	for _, id := range t.filter(func(o *Object) bool { return sourceNode(o) == loss.Peer.Node && !t.references.Has(o.ID) }) {
		lose(id)
		t.uncache(id)
	}
	t.uncacheArguments(loss.Peer)
}
