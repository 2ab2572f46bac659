package values

import (
	"bytes"
	"fmt"

	"yr/agent/keys"
	"yr/pkg/wire"
	"yr/pkg/yr"
	"yr/store"
)

// eachNote visits what is noted of values. f must not change that.
func (o *Objects[W]) eachNote(f func(object yr.ID, r *keys.Record)) {
	for slot := range yr.Slot(yr.Slots) {
		o.eachNoteOf(slot, f)
	}
}

func (o *Objects[W]) eachNoteOf(slot yr.Slot, f func(object yr.ID, r *keys.Record)) {
	for cursor, more := uint64(0), true; more; {
		cursor, more = o.places.Range(slot, cursor, 1<<20, func(id []byte, r keys.Record) { f(yr.ID(id), &r) })
	}
}

// recover finds the objects of an earlier daemon again, and returns the keys that are bound to them.
func (n *Node[W]) recover() (bound [][]byte) {
	type found struct {
		orphan
		place yr.Place
	}
	o := n.Objects()
	var list []found
	o.eachNote(func(object yr.ID, r *keys.Record) {
		f := found{orphan: orphan{object, bytes.Clone(r.Extra)}}
		if len(r.Value) > 0 {
			f.place = wire.DecodePlace(r.Value)
		}
		list = append(list, f)
	})
	for _, f := range list {
		if !o.revive(f.object, f.place) {
			o.places.Delete(slotOf(f.object), f.object[:])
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

// revive gives an object its bytes back.
func (o *Objects[W]) revive(object yr.ID, place yr.Place) bool {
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
	o.host.Placed(name)
	return true
}

// Check verifies that what is noted is what there is.
func (o *Objects[W]) Check() (wrong error) {
	noted := 0
	o.eachNote(func(object yr.ID, r *keys.Record) {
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
	if kept := o.Kept(); wrong == nil && kept != noted && !o.unnoted {
		wrong = fmt.Errorf("%d values of keys are kept, %d are noted", kept, noted)
	}
	return wrong
}
