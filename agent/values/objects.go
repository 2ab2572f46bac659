package values

import (
	"iter"
	"time"

	"github.com/rs/zerolog"

	"yr/agent/keys"
	"yr/pkg/wire"
	"yr/pkg/yr"
	"yr/store"
)

// Objects are the large values of keys in a node's object table. The table's lock guards them. W is what the node
// attaches to a name that somebody waits for.
type Objects[W any] struct {
	host   ObjectHost[W]
	names  *store.Names[W]
	log    zerolog.Logger
	tag    yr.Tag
	holder *store.Holder[W] // has one reference for each key that is bound to an object here
	prefix yr.Prefix        // of the objects' IDs
	last   uint64

	places  keys.Table // by ID: place (none: on disk) and, as Extra, the key's full name
	changes int        // since places was cleaned
	unnoted bool       // there was no memory for a note once

	staging map[yr.ID]bool // see Staging

	copies map[yr.ID]bool // of other nodes' values, with a reference there
	cache  *store.Holder[W]

	id     yr.ID       // scratch
	record keys.Record // scratch
}

// ObjectHost is the owner of the object table.
type ObjectHost[W any] interface {
	Memory[W]
	Others[W]
}

// Memory is the node's shared memory, and its disk.
type Memory[W any] interface {
	// Placed is told of every object whose bytes came to lie in shared memory.
	Placed(n *store.Name[W])
	// Free gives memory back.
	Free(place yr.Place)
	// Find finds the bytes of an object of an earlier daemon: in memory, at the place that
	// was noted if it has a length, or on disk.
	Find(object yr.ID, noted yr.Place) (store.Value, bool)
	// Value is what a session is told of an object, which stays in memory for that.
	Value(n *store.Name[W]) wire.Value
	// MakeRoom has memory freed, if anything can leave it.
	MakeRoom(size uint64)
	// Oldest yields objects that are in this memory alone, least recently used first, out of
	// look of them.
	Oldest(look int) iter.Seq[*store.Name[W]]
	// Spare has an object that Oldest named left alone for some time.
	Spare(n *store.Name[W], d time.Duration)
}

// Others are the objects of other nodes.
type Others[W any] interface {
	// Borrow returns the name of an object, with a reference at its node if that is another
	// one; nil: no node can have it.
	Borrow(object yr.ID) *store.Name[W]
	// Borrowed reports whether this node has such a reference, or asks for it, and whether it
	// was granted.
	Borrowed(object yr.ID) (asked, granted bool)
	// GiveBack ends the reference.
	GiveBack(object yr.ID)
	// Fetch has an object's value come here, or its bytes if they are elsewhere. It returns
	// false, and will not call done, if nothing is to come. done is called in a later turn of the
	// data system.
	Fetch(n *store.Name[W], done func(err error)) bool
	// Copy copies an object of another node into this node's memory, at a place of its own.
	// done is called as that of Fetch.
	Copy(object yr.ID, done func(place yr.Place, err error))
}

// ObjectOptions configure Objects.
type ObjectOptions[W any] struct {
	Host   ObjectHost[W]
	Names  *store.Names[W]  // the objects of this node
	Copies *store.Holder[W] // has copies of other nodes' objects
	Places keys.Table       // where values lie, as an earlier daemon noted it
	Tag    yr.Tag
	Log    zerolog.Logger
}

// NewObjects returns none yet: New finds those of an earlier daemon.
func NewObjects[W any](o ObjectOptions[W]) *Objects[W] {
	id := o.Tag.NewID()
	return &Objects[W]{
		host: o.Host, names: o.Names, log: o.Log, tag: o.Tag, holder: o.Names.Join(id, ""), prefix: id.Prefix(),
		places: o.Places, staging: make(map[yr.ID]bool), copies: make(map[yr.ID]bool), cache: o.Copies,
	}
}

// Kept is how many values lie here.
func (o *Objects[W]) Kept() int { return o.holder.Owned() }

// Tidy gives back what is needed no more: room of notes, and references at other nodes.
func (o *Objects[W]) Tidy() {
	o.clean(cleanAfter)
	o.returnCopies()
}

// Hold keeps an object until letGo is called, which needs the lock too. It returns nil if there is no such object.
func (o *Objects[W]) Hold(object yr.ID) (letGo func()) {
	name := o.names.Get(object)
	if name == nil {
		return nil
	}
	o.names.Hold(name)
	return func() { o.names.Unhold(name) }
}

// Value is documented at Memory.
func (o *Objects[W]) Value(name *store.Name[W]) wire.Value { return o.host.Value(name) }

// slotOf is the slot of the key that an object was made for. Its ID says it, so whoever has
// the ID finds the note.
func slotOf(object yr.ID) yr.Slot { return yr.Slot(object.Seq() >> 32 % yr.Slots) }

// Keep makes an object of bytes in shared memory for a key that is going to be bound to it.
// If that fails the place is freed.
//
// hot: every large value.
func (o *Objects[W]) Keep(tenant yr.Tenant, key []byte, place yr.Place, contains []yr.ID) (yr.ID, error) {
	o.last++
	id := o.prefix.ID(uint64(yr.SlotOf(tenant, key))<<32 | o.last&(1<<32-1))
	name, err := o.holder.Bind(id)
	if err != nil {
		o.host.Free(place)
		return yr.ID{}, err
	}
	if err := o.names.Set(name, store.Value{Kind: store.Shared, Place: place}, contains); err != nil {
		_ = o.holder.Release(id, 1) // it was bound above
		o.host.Free(place)
		return yr.ID{}, err
	}
	o.host.Placed(name)
	o.record.Extra = FullName(o.record.Extra[:0], tenant, key)
	o.note(id, place)
	return id, nil
}

// Moved is told of every object whose bytes came to lie elsewhere, before their old place
// is used again.
func (o *Objects[W]) Moved(name *store.Name[W]) {
	if full, ok := o.keyOf(name); ok {
		o.record.Extra = append(o.record.Extra[:0], full...)
		o.note(name.ID, name.Value.Place)
	}
}

// drop lets go of an object: its bytes are freed when nobody reads them.
func (o *Objects[W]) drop(object yr.ID) {
	o.id = object
	o.places.Delete(slotOf(object), o.id[:])
	o.clean(1)
	if err := o.holder.Release(object, 1); err != nil && yr.CodeOf(err) != yr.ObjectNotFound {
		o.log.Error().Err(err).Msg("a value that no key is bound to was not kept")
	}
}

// keyOf is the full name of the key that an object was made for, if it was.
func (o *Objects[W]) keyOf(name *store.Name[W]) ([]byte, bool) {
	if name.Owner() != o.holder.ID {
		return nil, false
	}
	o.id = name.ID
	r, ok := o.places.Get(slotOf(name.ID), o.id[:])
	return r.Extra, ok
}

// note writes down where an object lies; o.record.Extra is its key.
func (o *Objects[W]) note(object yr.ID, place yr.Place) {
	o.record.Value = o.record.Value[:0]
	if place.Length > 0 {
		o.record.Value = wire.AppendPlace(o.record.Value, place)
	}
	o.id = object
	if err := o.places.Put(slotOf(object), o.id[:], &o.record); err != nil {
		o.unnoted = true
		o.log.Warn().Err(err).Stringer("object", object).Msg("there is no memory to note where a value lies; a crash of the daemon would lose it")
	}
	o.clean(1)
}

// cleanAfter is how many changes are worth looking for room that they left behind.
const cleanAfter = 256

func (o *Objects[W]) clean(changes int) {
	if o.changes += changes; o.changes >= cleanAfter {
		o.changes = 0
		o.places.Step(128 * cleanAfter)
	}
}
