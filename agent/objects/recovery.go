package objects

import (
	"maps"
	"slices"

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
	if t.opt.Disk != nil {
		t.names.Spilled.SetUnattributed(int64(t.opt.Disk.Unclaimed())) //nolint:gosec // below 2^63
	}
	for _, id := range t.savedObjects(valueRecord) {
		t.keepDuringRecovery(id)
	}
	t.inherited = make(map[yr.ID][]yr.Place)
	for place, r := range t.places.records {
		t.inherited[r.id()] = append(t.inherited[r.id()], place)
	}
	for id := range t.inherited {
		t.Hold(t.Expect(id)) // a process that is not back yet may be reading it
	}
}

// keepDuringRecovery returns an object, which it creates without a value if necessary.
func (t *Table) keepDuringRecovery(id yr.ID) *Object {
	o := t.Expect(id)
	t.logError(t.recovered.Retain(id, 1), id, "an object could not be kept during recovery")
	return o
}

// recoverTenant lets an object count for the same share as before the restart.
func (t *Table) recoverTenant(o *Object) {
	t.Assign(o, t.savedTenant(o.ID)) // this node does not know the tenant of another node's ID
	if t.opt.TenantOf != nil {
		t.Assign(o, t.opt.TenantOf(o.ID))
	}
}

// ExpectAll names objects whose values this recovery is yet to find.
func (t *Table) ExpectAll(ids wire.IDs) {
	if t.recovered != nil {
		for _, id := range ids.List() {
			t.keepDuringRecovery(id)
		}
	}
}

// ExpectUnannounced is ExpectAll for the unknown objects of this node. A resumed session repeats its CREATE frames
// before it announces their arguments, which the previous daemon may never have read.
func (t *Table) ExpectUnannounced(ids wire.IDs) {
	if t.recovered == nil {
		return
	}
	for _, id := range ids.List() {
		if t.Get(id) == nil && !t.peers.IsRemote(id) && !t.handedOver(id) {
			t.keepDuringRecovery(id)
		}
	}
}

// CloneReported copies results that wait for their call to be resent, and keeps the objects in them until recovery ends.
func (t *Table) CloneReported(values ...wire.Value) []wire.Value {
	for i := range values {
		for _, id := range values[i].Contains.List() {
			t.keepDuringRecovery(id)
		}
	}
	return Clone(values...)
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
	if c.Peer != nil { // Its BORROW follows. If the object has left that place, EndRecovery looks for the bytes.
		if o := t.Get(id); o != nil && t.places.has(id, v.Place) {
			return t.setAnnounced(o, v)
		}
		return nil
	}
	o, err := c.holder.Claim(id)
	if err != nil {
		return c.retain(id) // another client owns it
	}
	if place := v.Place; v.Kind == wire.Placed && t.leftForDisk(id, place) {
		t.loop.AfterRecovery(func() {
			if t.opt.Store.Publish(c.ID, place) == nil {
				t.freePlace(place) // repeats the FREED that the client has missed
			}
		})
		return nil
	}
	return t.setAnnounced(o, v)
}

func (t *Table) setAnnounced(o *Object, v *wire.Value) error {
	t.recoverTenant(o)
	if o.State != store.Pending {
		t.recoverCopy(o, v.Place)
		return nil
	}
	if v.Kind == wire.Placed {
		if err := t.opt.Store.Announce(v.Place); err != nil {
			*v = ErrorValue(yr.Wrap("object "+o.ID.String(), yr.ObjectNotFound, err))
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
	o := t.keepDuringRecovery(id)
	t.references.Kept(p, id)
	if o.State != store.Pending {
		return nil
	}
	if err := t.setValue(o, t.locate(p, v), v.Contains.List()); err != nil {
		return err
	}
	t.notify(o)
	return nil
}

// EndRecovery looks for the values that no client has announced, and releases what nothing refers to any more.
// absentPIDs are the processes whose sessions have not come back.
func (t *Table) EndRecovery(absentPIDs []int) {
	for _, id := range t.savedObjects(valueRecord) {
		if o := t.Get(id); o != nil && o.Owner().IsZero() { // otherwise a resent call will set it
			t.restore(o)
		}
	}
	if t.opt.Disk != nil {
		t.recoverSpilled()
		t.opt.Disk.EndRecovery()
		t.names.Spilled.SetUnattributed(0)
	}
	t.names.EndRecovery(t.recoverUnclaimed)
	for _, id := range t.savedObjects(rerunRecord) {
		t.records.remove(recordKey{rerunRecord, id})
	}
	for _, id := range t.savedObjects(lenderRecord) {
		if !t.references.Has(id) {
			t.saveLender(id, nil)
		}
	}
	held := slices.Collect(maps.Keys(t.inherited))
	for _, id := range held {
		t.keepInherited(t.Get(id))
	}
	t.releaseInherited(held, absentPIDs)
	t.recovered.End()
	t.recovered, t.recoveredAt = nil, t.loop.Now()
}

// recoverUnclaimed finds, borrows or fails an object that has neither a value nor an owner when recovery ends.
func (t *Table) recoverUnclaimed(o *Object) {
	if o.State != store.Pending || t.recoverFromMemory(o) || t.references.Has(o.ID) {
		return
	}
	op := "object " + o.ID.String()
	cause := yr.E(op, yr.ObjectNotFound, "it was lost when the node's daemon was restarted; make it again")
	if t.records.has(recordKey{rerunRecord, o.ID}) {
		cause = yr.E(op, yr.Communication, "the node that had it was unreachable or dead, "+
			"and this node's daemon was restarted before its call had run again; make it again")
	}
	if tag, borrowed := t.savedLender(o.ID); borrowed {
		if p := t.peers.ByTag(tag); p != nil && p.Greeted() {
			t.references.Borrow(o.ID)
			return
		}
		cause = yr.E(op, yr.Communication,
			"it is lost, because the node that has it did not respond while this node's daemon was restarted; make it again")
	}
	v := ErrorValue(cause)
	t.logError(t.set(o, &v), o.ID, "a lost object could not be marked")
}

// recoverFromMemory gives a pending object its inherited place, and reports whether it has one.
func (t *Table) recoverFromMemory(o *Object) bool {
	place := t.inheritedPlace(o.ID)
	if place.Length == 0 {
		return false
	}
	if err := t.opt.Store.Announce(place); err != nil {
		t.loop.Log.Warn().Err(err).Stringer("object", o.ID).Msg("the memory of an object has not survived the restart")
		return false
	}
	t.recoverTenant(o)
	t.logError(t.set(o, &wire.Value{Kind: wire.Placed, Place: place}), o.ID, "an object could not be recovered")
	return true
}

// recoverFromDisk gives a pending object its spilled bytes, and reports whether the disk has them.
func (t *Table) recoverFromDisk(o *Object) bool {
	if t.opt.Disk == nil {
		return false
	}
	spot, nested, ok := t.opt.Disk.Find(o.ID)
	if ok {
		t.keepDuringRecovery(o.ID)
		t.recoverTenant(o)
		t.logError(t.setValue(o, spilledValue(spot), nested), o.ID, "a spilled object could not be named")
		t.notify(o)
	}
	return ok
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
		if o := t.Get(pending[i]); o != nil && o.State == store.Pending && t.recoverFromDisk(o) {
			pending = append(pending, o.Contains...)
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
	t.ResyncSaved(p)
}

// ResyncSaved requests the previous daemon's references at a peer that cannot report them, because it was restarted too.
func (t *Table) ResyncSaved(p *peers.Peer) {
	if !t.loop.Recovering() {
		return
	}
	for _, id := range t.savedObjects(lenderRecord) {
		if lender, _ := t.savedLender(id); lender == p.Tag() {
			t.keepDuringRecovery(id)
			t.references.Borrow(id)
		}
	}
}

// ResyncLent sends a restarted peer all objects that have it as a borrower. When its recovery ends, the peer releases
// those that it no longer needs.
func (t *Table) ResyncLent(p *peers.Peer) {
	c := t.PeerClient(p)
	for o := range c.holder.Each {
		switch {
		case o.State != store.Pending:
			c.sendObject(o.ID, t.FullValue(o, p))
		case o.Owner() == c.ID: // the peer's call has not ended, and its result will follow
		default:
			c.Queue(func(dst []byte) []byte { return wire.AppendLent(dst, []yr.ID{o.ID}, nil) })
		}
	}
}
