package objects

import (
	"maps"
	"slices"
	"time"

	"yr/agent/peers"
	"yr/pkg/wire"
	"yr/pkg/yr"
	"yr/store"
)

// Rebuilding the table after a restart of this daemon, and helping a restarted peer to rebuild its own.

// BeginRecovery lets clients refer to objects that the table does not know yet.
func (t *Table) BeginRecovery() {
	t.recovered = t.names.Join(yr.NewID(), "")
	t.names.BeginRecovery()
	t.inherited, t.recoveryGrants = make(map[yr.ID][]yr.Place), make(map[grant]uint32)
	for place, r := range t.places.records {
		t.inherited[r.id()] = append(t.inherited[r.id()], place)
	}
	for id := range t.inherited {
		t.Hold(t.Expect(id)) // a process that is not back yet may be reading it
	}
}

// inheritedPlace returns where the previous daemon had an object, or the zero Place.
func (t *Table) inheritedPlace(id yr.ID) yr.Place {
	for _, place := range t.inherited[id] {
		if t.places.has(id, place) {
			return place
		}
	}
	return yr.Place{}
}

// HoldArguments holds the arguments of the calls that a resuming worker runs, until ReleaseArguments.
func (c *Client) HoldArguments(running [][]byte) {
	t := c.table
	if !t.loop.Recovering() || len(running) == 0 {
		return
	}
	filters := make(map[yr.ID]callFilter)
	for _, raw := range running {
		if call, err := yr.ParseID(string(raw)); err == nil {
			filters[call] = filterOf(call)
		}
	}
	c.arguments = make(map[yr.ID][]*Object)
	for _, r := range t.places.records {
		if r.readers() == 0 {
			continue
		}
		for call, filter := range filters {
			if o := t.Get(r.id()); o != nil && r.readers().includes(filter) {
				t.Hold(o)
				c.arguments[call] = append(c.arguments[call], o)
			}
		}
	}
}

// ReleaseArguments is called when the client has finished a call.
//
// hot: once per call.
func (c *Client) ReleaseArguments(call yr.ID) {
	if len(c.arguments) == 0 {
		return
	}
	for _, o := range c.arguments[call] {
		c.table.Unhold(o)
	}
	delete(c.arguments, call)
}

// HandleAnnounce takes an object that the client has held since before the restart.
func (c *Client) HandleAnnounce(id yr.ID, v *wire.Value) error {
	t := c.table
	if c.Peer != nil && !t.places.has(id, v.Place) {
		return nil // The object has left that place. The peer's BORROW follows, and EndRecovery looks for the bytes.
	}
	o, err := c.holder.Claim(id)
	if err != nil {
		return c.holder.Retain(id, 1) // another client owns it
	}
	if place := v.Place; v.Kind == wire.Placed && t.leftForDisk(id, place) {
		t.loop.AfterRecovery(func() {
			if t.opt.Store.Publish(c.ID, place) == nil {
				t.freePlace(place) // repeats the FREED that the client has missed
			}
		})
		return nil
	}
	if o.State != store.Pending {
		t.recoverCopy(o, v.Place)
		return nil
	}
	if v.Kind == wire.Placed {
		if err := t.opt.Store.Announce(v.Place); err != nil {
			*v = ErrorValue(yr.Wrap("object "+id.String(), yr.ObjectNotFound, err))
		}
	}
	return t.set(o, v)
}

// leftForDisk reports whether the previous daemon has spilled an object and freed its place. The object's writer still
// announces that place if it has not received FREED. EndRecovery takes the bytes from the disk.
func (t *Table) leftForDisk(id yr.ID, place yr.Place) bool {
	return t.opt.Disk != nil && t.opt.Disk.Found(id) && t.opt.Store.Leased(place) && !t.places.has(id, place)
}

// recoverCopy keeps the copy in memory of an object that was first found at a peer or on disk. place may be zero.
func (t *Table) recoverCopy(o *Object, place yr.Place) {
	if o.Value.Kind != store.Away || place.Length == 0 || t.opt.Store.Announce(place) != nil {
		return
	}
	err := t.names.Move(o, store.Value{Kind: store.Shared, Place: place, Source: o.Value.Source})
	t.logError(err, o.ID, "a copy could not be recovered")
	t.values.Moved(o)
	t.spill.Placed(o)
	t.notify(o)
}

// recoverBorrowed takes a reference that this node had at a peer before the restart.
func (t *Table) recoverBorrowed(p *peers.Peer, id yr.ID, v *wire.Value) error {
	o := t.Expect(id)
	if err := t.recovered.Retain(id, 1); err != nil {
		return err
	}
	t.references.Kept(p, id)
	if o.State != store.Pending {
		return nil
	}
	if err := t.names.Set(o, t.locate(p, v), v.Contains.List()); err != nil {
		return err
	}
	t.notify(o)
	return nil
}

// releaseDuplicate takes a value that a peer sends during recovery. If it comes before the response to this daemon's
// BORROW, the peer counts a reference of the previous daemon too. A peer that recovers as well counts only one.
func (t *Table) releaseDuplicate(p *peers.Peer, id yr.ID) {
	_, granted := t.references.From(id)
	requested := t.references.Has(id) && !granted
	if o := t.Get(id); requested && o != nil && t.recovered.References(o) == 0 && !p.WasRecovering() {
		t.logError(t.recovered.Retain(id, 1), id, "a borrowed object could not be kept") // also marks it as done
		t.AfterBorrows(func() { p.Release(id) })
	}
}

// EndRecovery fails the objects whose value no client has announced, and which are neither in memory nor on disk.
func (t *Table) EndRecovery() {
	if t.opt.Disk != nil {
		t.recoverSpilled()
		t.opt.Disk.EndRecovery()
	}
	t.names.EndRecovery(func(o *Object) {
		if place := t.inheritedPlace(o.ID); place.Length > 0 && t.opt.Store.Announce(place) == nil {
			t.logError(t.set(o, &wire.Value{Kind: wire.Placed, Place: place}), o.ID, "an object could not be recovered")
		} else if !t.references.Has(o.ID) {
			v := ErrorValue(yr.E("object "+o.ID.String(), yr.ObjectNotFound, "it was lost when the node's daemon was restarted; make it again"))
			t.logError(t.set(o, &v), o.ID, "a lost object could not be marked")
		}
	})
	held := slices.Collect(maps.Keys(t.inherited))
	for _, id := range held {
		t.keepInherited(t.Get(id))
	}
	t.opt.Store.EndRecovery()
	t.UnholdAll(pack(held))
	t.recovered.End()
	clear(t.recoveryGrants)
}

// keepInherited makes an object's inherited places live. A process may be reading them even if the object now has
// another value, such as an error or the result of a retry.
func (t *Table) keepInherited(o *Object) {
	t.recoverCopy(o, t.inheritedPlace(o.ID))
	places := t.inherited[o.ID]
	delete(t.inherited, o.ID)
	for _, place := range places {
		switch {
		case !t.places.has(o.ID, place), o.Value.Kind == store.Shared && o.Value.Place == place:
		case t.opt.Store.Announce(place) == nil:
			t.inherited[o.ID] = append(t.inherited[o.ID], place)
		default:
			t.places.remove(place)
		}
	}
}

func (t *Table) freeInherited(id yr.ID) {
	for _, place := range t.inherited[id] {
		t.freePlace(place)
	}
	delete(t.inherited, id)
}

// recoverSpilled looks on disk for pending objects, and for the objects that are nested in those.
func (t *Table) recoverSpilled() {
	pending := t.filter(func(o *Object) bool { return o.State == store.Pending })
	for i := 0; i < len(pending); i++ {
		o := t.Get(pending[i])
		if o == nil || o.State != store.Pending {
			continue
		}
		if spot, nested, ok := t.opt.Disk.Find(o.ID); ok {
			t.logError(t.names.Set(o, spilledValue(spot), nested), o.ID, "a spilled object could not be named")
			t.notify(o)
			pending = append(pending, nested...)
		}
	}
}

// PeerSuspended drops the copies of a restarted peer's objects, because its new daemon would not invalidate them.
func (t *Table) PeerSuspended(p *peers.Peer) {
	var copies wire.IDs
	for o := range t.cache.Each {
		if o.ID.Tag() == p.Tag() && !t.values.Copied(o.ID) {
			t.values.Rescue(o)
			copies = append(copies, o.ID[:]...)
		}
	}
	t.HandleForget(copies)
	t.uncacheArguments(p)
	c := t.PeerClient(p)
	c.handover, c.restarted = handover{}, true
	c.expirePending()
}

// borrowAgainTimeout is how long a restarted peer may take to borrow an object again.
const borrowAgainTimeout = 30 * time.Second

// expirePending ends a restarted peer's references to this node's objects that have no value yet. ResyncLent cannot
// report those, so the new daemon would never release them.
func (c *Client) expirePending() {
	t := c.table
	var pending []*Object
	for o := range c.holder.Each {
		if o.State == store.Pending && !t.peers.IsRemote(o.ID) && o.Owner() != c.ID {
			pending = append(pending, o)
		}
	}
	for _, o := range pending {
		t.Hold(o)
		o.Waiters = slices.DeleteFunc(o.Waiters, func(w Waiter) bool { return w == Waiter(c) })
		t.logError(c.holder.Release(o.ID, c.holder.References(o)), o.ID, "a reference of a restarted node could not be ended")
	}
	if len(pending) > 0 {
		t.loop.After(borrowAgainTimeout, func() {
			for _, o := range pending {
				t.Unhold(o)
			}
		})
	}
}

// ResyncBorrowed requests this node's references at a restarted peer again, and reports where in the peer's memory
// their bytes are.
func (t *Table) ResyncBorrowed(p *peers.Peer) {
	for _, id := range t.references.At(p) {
		if o := t.Get(id); o != nil && sourceNode(o) == p.Node && o.Value.Source.Place.Length > 0 {
			v := wire.Value{Kind: wire.Placed, Place: o.Value.Source.Place, Contains: pack(o.Contains)}
			p.Queue(func(dst []byte) []byte { return wire.AppendObject(dst, wire.PutType, wire.Announce, id, &v) })
		}
	}
	t.references.AskAgain(p)
}

// ResyncLent sends a restarted peer the objects that it refers to here.
func (t *Table) ResyncLent(p *peers.Peer) {
	c := t.PeerClient(p)
	for o := range c.holder.Each {
		if o.State != store.Pending {
			c.sendObject(o.ID, t.FullValue(o, p))
		}
	}
}
