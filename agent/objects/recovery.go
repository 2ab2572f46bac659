package objects

import (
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
}

// HandleAnnounce takes an object that the client has held since before the restart.
func (c *Client) HandleAnnounce(id yr.ID, v *wire.Value) error {
	t := c.table
	o, err := c.holder.Claim(id)
	if err != nil {
		return c.holder.Retain(id, 1) // another client owns it
	}
	if o.State != store.Pending {
		return t.recoverCopy(o, v)
	}
	if v.Kind == wire.Placed {
		if err := t.opt.Store.Announce(v.Place); err != nil {
			*v = ErrorValue(yr.Wrap("object "+id.String(), yr.ObjectNotFound, err))
		}
	}
	return t.set(o, v)
}

// recoverCopy keeps the copy that a process reads, of an object that a peer has reported first.
func (t *Table) recoverCopy(o *Object, v *wire.Value) error {
	if o.Value.Kind != store.Away || v.Kind != wire.Placed || t.opt.Store.Announce(v.Place) != nil {
		return nil //nolint:nilerr // the peer has the bytes
	}
	if err := t.names.Move(o, store.Value{Kind: store.Shared, Place: v.Place, Source: o.Value.Source}); err != nil {
		return err
	}
	t.spill.Placed(o)
	t.notify(o)
	return nil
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

// EndRecovery fails the objects whose value no client has announced and the disk does not have.
func (t *Table) EndRecovery() {
	if t.opt.Disk != nil {
		t.recoverSpilled()
		t.opt.Disk.EndRecovery()
	}
	t.names.EndRecovery(func(o *Object) {
		if !t.references.Has(o.ID) {
			v := ErrorValue(yr.E("object "+o.ID.String(), yr.ObjectNotFound, "it was lost when the node's daemon was restarted; make it again"))
			t.logError(t.set(o, &v), o.ID, "a lost object could not be marked")
		}
	})
	t.opt.Store.EndRecovery()
	t.recovered.End()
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
			copies = append(copies, o.ID[:]...)
		}
	}
	t.HandleForget(copies)
	t.PeerClient(p).handover = handover{}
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
