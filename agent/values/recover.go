package values

import (
	"bytes"
	"fmt"

	"yr/agent/keys"
	"yr/pkg/wire"
	"yr/pkg/yr"
	"yr/store"
)

// eachLocation visits all location records. f must not modify them.
func (o *Objects[W]) eachLocation(f func(object yr.ID, r *keys.Record)) {
	for slot := range yr.Slot(yr.Slots) {
		o.eachLocationIn(slot, f)
	}
}

func (o *Objects[W]) eachLocationIn(slot yr.Slot, f func(object yr.ID, r *keys.Record)) {
	for cursor, more := uint64(0), true; more; {
		cursor, more = o.places.Range(slot, cursor, 1<<20, func(id []byte, r keys.Record) { f(yr.ID(id), &r) })
	}
}

// recover restores the previous daemon's objects, and returns the keys that are bound to them.
func (n *Node[W]) recover() (bound [][]byte) {
	type found struct {
		orphan
		place yr.Place
	}
	o := n.Objects()
	var list []found
	o.eachLocation(func(object yr.ID, r *keys.Record) {
		f := found{orphan: orphan{object, bytes.Clone(r.Extra)}}
		if len(r.Value) > 0 {
			f.place = wire.DecodePlace(r.Value)
		}
		list = append(list, f)
	})
	for _, f := range list {
		if !o.restore(f.object, f.place) {
			continue
		}
		if r, ok := n.bound.Get(yr.SlotOf("", f.key), f.key); !ok || r.Object != f.object {
			n.orphans.suspects = append(n.orphans.suspects, f.orphan)
		} else {
			bound = append(bound, f.key)
		}
	}
	if len(list) > 0 {
		n.log.Info().Int("values", len(list)).Int("orphans", len(n.orphans.suspects)).Msg("the values of keys survived the restart")
	}
	return bound
}

// restore reattaches an object to its bytes, or else deletes its location record.
func (o *Objects[W]) restore(object yr.ID, place yr.Place) (found bool) {
	defer func() {
		if !found {
			o.places.Delete(slotOf(object), object[:])
		}
	}()
	value, ok := o.host.Find(object, place)
	if !ok {
		return false
	}
	name, err := o.holder.Claim(object)
	if err == nil {
		err = o.names.Set(name, value, nil)
	}
	if err != nil {
		o.log.Error().Err(err).Stringer("object", object).Msg("the value of a key is lost")
		return false
	}
	r, _ := o.locationOf(name)
	o.names.Assign(name, keys.TenantOf(r.Extra))
	o.indexBytes += locationSize + uint64(len(r.Extra))
	*o.bytesOf(Hints(r.Flags)) += name.Size()
	o.host.Placed(name, Hints(r.Flags))
	return true
}

// Check verifies that the location records match the objects.
func (o *Objects[W]) Check() (wrong error) {
	noted := 0
	o.eachLocation(func(object yr.ID, r *keys.Record) {
		noted++
		name := o.names.Get(object)
		switch {
		case name == nil || o.holder.References(name) != 1:
			wrong = fmt.Errorf("the value %s is noted and not kept", object)
		case name.Value.Kind == store.Shared && string(r.Value) != string(wire.AppendPlace(nil, name.Value.Place)):
			wrong = fmt.Errorf("the value %s is noted to lie elsewhere", object)
		case name.Value.Kind == store.Away && len(r.Value) > 0:
			wrong = fmt.Errorf("the value %s is noted to lie in memory, and is on disk", object)
		}
	})
	if kept := o.Kept(); wrong == nil && kept != noted && !o.unrecorded {
		wrong = fmt.Errorf("%d values of keys are kept, %d are noted", kept, noted)
	}
	return wrong
}
