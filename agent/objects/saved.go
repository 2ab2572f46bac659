package objects

import (
	"yr/agent/peers"
	"yr/pkg/wire"
	"yr/pkg/yr"
	"yr/store"
)

// What a restarted daemon cannot learn from processes and peers, and therefore saves in a recordTable.
//
// A process reports only the values that it has made or read, and still refers to. So a value is saved as soon as
// anything but its owner refers to it. A peer reports what it has lent, unless its daemon has crashed too. So the lender
// of each reference is saved as well.

// setValue gives a pending object its value.
//
// hot: once per object.
func (t *Table) setValue(o *Object, v store.Value, nested []yr.ID) error {
	if len(nested) == 0 && t.recovered != nil { // a process that only has a view of the bytes does not know them
		saved, _ := t.savedValue(o.ID)
		nested = saved.Contains.List()
	}
	if err := t.names.Set(o, v, nested); err != nil {
		return err
	}
	for _, id := range o.Contains {
		t.saveValue(t.Get(id))
	}
	if o.HasOtherUsers() || len(o.Contains) > 0 {
		t.saveValue(o)
	}
	return nil
}

// unsetValue makes a lost object pending again.
func (t *Table) unsetValue(o *Object) error {
	t.records.remove(recordKey{valueRecord, o.ID})
	return t.names.Unset(o)
}

// saveValue saves a small value whole. For a large value it saves the nested references, and whether this node has the
// primary copy (wire.Placed) or not (wire.Away). The table of places or the disk knows where the bytes are.
// The tenant follows the value, unless it is the default one.
func (t *Table) saveValue(o *Object) {
	if o.State == store.Pending || t.records.has(recordKey{valueRecord, o.ID}) || t.values.IsValue(o) {
		return
	}
	v := wire.Value{Kind: wire.Placed}
	switch {
	case sourceNode(o) != "" && len(o.Contains) == 0:
		return
	case sourceNode(o) != "":
		v = wire.AwayValue(t.sourceOf(o))
	case o.Value.Kind == store.Shared:
		t.places.add(o.ID, o.Value.Place)
	case o.Value.Kind != store.Away:
		v = t.Value(o, nil)
	}
	v.Contains = pack(o.Contains)
	record := wire.AppendValue(o.ID[:], &v, false)
	if o.Tenant != yr.DefaultTenant {
		record = append(record, o.Tenant...)
	}
	t.save(valueRecord, record)
}

// savedTenant returns the tenant that saveValue has saved, or "".
func (t *Table) savedTenant(id yr.ID) yr.Tenant {
	record := t.records.get(recordKey{valueRecord, id})
	if record == nil {
		return ""
	}
	_, tenant, _ := wire.DecodeObject(record, new(wire.Value)) // savedValue reports a damaged record
	return yr.Tenant(tenant)
}

// Save has the values of some objects survive a crash of the daemon, although no process may report them.
func (t *Table) Save(ids wire.IDs) {
	for i := range ids.Len() {
		if o := t.Get(ids.At(i)); o != nil {
			t.saveValue(o)
		}
	}
}

// savePlace records where this node has the primary copy of an object in memory.
func (t *Table) savePlace(o *Object) {
	if o.Value.Kind == store.Shared && sourceNode(o) == "" && !t.values.IsValue(o) {
		t.places.add(o.ID, o.Value.Place)
	}
}

func (t *Table) savedValue(id yr.ID) (v wire.Value, ok bool) {
	record := t.records.get(recordKey{valueRecord, id})
	if record == nil {
		return v, false
	}
	_, _, err := wire.DecodeObject(record, &v)
	t.logError(err, id, "a saved value could not be decoded")
	return v, err == nil
}

// saveLender records which peer holds an object for this node. lender is nil when the reference has ended.
func (t *Table) saveLender(id yr.ID, lender *peers.Peer) {
	if lender == nil {
		t.records.remove(recordKey{lenderRecord, id})
		return
	}
	tag := lender.Tag()
	t.save(lenderRecord, append(id[:], tag[:]...))
}

func (t *Table) savedLender(id yr.ID) (lender yr.Tag, ok bool) {
	record := t.records.get(recordKey{lenderRecord, id})
	if record == nil {
		return lender, false
	}
	return yr.Tag(record[yr.IDLen:]), true
}

func (t *Table) save(kind byte, record []byte) {
	if !t.records.add(kind, record) && t.opt.Places != nil && !t.recordsWereFull {
		t.recordsWereFull = true
		t.loop.Log.Warn().Msg("too many small objects are shared; a crash of this daemon may lose the further ones")
	}
}

// savedObjects returns the objects that have a record of a kind.
func (t *Table) savedObjects(kind byte) (ids []yr.ID) {
	for key := range t.records.first {
		if key.kind == kind {
			ids = append(ids, key.object)
		}
	}
	return ids
}

// restore gives a pending object the value that the previous daemon has saved, if this node has the primary copy. It
// must run before a peer's report is applied, which may name that peer's copy as the source of the bytes.
func (t *Table) restore(o *Object) {
	if t.recovered == nil || o.State != store.Pending {
		return
	}
	switch v, ok := t.savedValue(o.ID); {
	case !ok, v.Kind == wire.Away:
	case v.Kind != wire.Placed:
		t.logError(t.set(o, &v), o.ID, "a saved value could not be restored")
	case !t.recoverFromDisk(o):
		t.recoverFromMemory(o)
	}
}
