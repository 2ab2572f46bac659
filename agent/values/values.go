// Package values gives the keys of a node their large values.
//
// What a key is bound to is decided by agent/keys: small bytes, or an object. The object
// is this package's: it is of the node where the value was written, and has one reference
// for its key. Readers have references of their own, so a value that is replaced or
// deleted lives on for them.
//
// Where the objects lie is noted in memory that outlives the daemon. The next one finds
// them there, or on disk, before any session comes back.
//
// It is called within the router's turn: it does no I/O, takes no lock and never waits.
package values

import (
	"bytes"
	"iter"
	"time"

	"github.com/rs/zerolog"

	"yr/agent/keys"
	"yr/pkg/wire"
	"yr/pkg/yr"
	"yr/store"
)

// Host is what values need of their node. W is what the node attaches to a name that
// somebody waits for.
type Host[W any] interface {
	Now() time.Time
	// Later runs f in a turn after some time.
	Later(d time.Duration, f func())
	Memory[W]
	Others[W]
	// Load reads a version of a key's value from the second level. done is called in a later
	// turn.
	Load(full []byte, version uint64, done func(value Loaded, err error))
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
	// false, and will not call done, if nothing is to come.
	Fetch(n *store.Name[W], done func(err error)) bool
	// Copy copies an object of another node into this node's memory, at a place of its own.
	// done is called in a later turn.
	Copy(object yr.ID, done func(place yr.Place, err error))
}

// Table says what keys are bound to. Cold visits those of some keys that nobody has read
// since it met them last.
type Table interface {
	keys.Table
	Cold(look int, f func(slot yr.Slot, key []byte, r keys.Record))
}

// Stats are totals since the start.
type Stats struct {
	Evicted  uint64 // keys that were asked to leave memory, and did
	Reloaded uint64 // values that were read back from the second level
}

// Options configure a Node.
type Options[W any] struct {
	Host   Host[W]
	Names  *store.Names[W]  // the objects of this node
	Copies *store.Holder[W] // has copies of other nodes' objects
	Places keys.Table       // where values lie, as an earlier daemon noted it
	Bound  Table            // what keys are bound to, as an earlier daemon knew it
	Keys   keys.Options     // but for the Host and the Table
	Log    zerolog.Logger
}

// Node is what one node knows and decides about keys, with the large values that were
// written here.
type Node[W any] struct {
	*keys.Node
	host   Host[W]
	names  *store.Names[W]
	log    zerolog.Logger
	tag    yr.Tag
	holder *store.Holder[W] // has one reference for each key that is bound to an object here
	prefix yr.Prefix        // of the objects' IDs
	last   uint64

	places  keys.Table // by ID: place (none: on disk) and, as Extra, the key's full name
	changes int        // since places was cleaned
	unnoted bool       // there was no memory for a note once
	orphans []orphan

	bound     Table
	evictNext time.Time // no key is asked to leave memory before
	leaving   leaving
	stats     Stats
	reloads   map[reloading][]func(error) // who waits for each

	copies map[yr.ID]bool // of other nodes' values, with a reference there
	cache  *store.Holder[W]

	values []Value[W]  // scratch
	id     yr.ID       // scratch
	record keys.Record // scratch
}

// New returns a Node with the values that an earlier daemon had.
func New[W any](o Options[W]) *Node[W] {
	id := o.Keys.Tag.NewID()
	n := &Node[W]{
		host: o.Host, names: o.Names, log: o.Log, tag: o.Keys.Tag, holder: o.Names.Join(id, ""), prefix: id.Prefix(),
		places: o.Places, bound: o.Bound, copies: make(map[yr.ID]bool), cache: o.Copies,
		reloads: make(map[reloading][]func(error)),
	}
	revived := n.recover()
	o.Keys.Host, o.Keys.Table = n, o.Bound
	n.Node = keys.New(o.Keys)
	for _, key := range revived {
		n.SaveAgain(key)
	}
	return n
}

// Now is documented at keys.Host.
func (n *Node[W]) Now() time.Time { return n.host.Now() }

// Stats returns the totals.
func (n *Node[W]) Stats() Stats { return n.stats }

// Kept is how many values lie here.
func (n *Node[W]) Kept() int { return n.holder.Owned() }

// Tick does what time brings about. It returns when it wants to be called next; 0: no need.
func (n *Node[W]) Tick() time.Duration {
	n.clean(cleanAfter)
	n.settleOrphans()
	n.returnCopies()
	return n.Node.Tick()
}

// FullName appends a key as it is called on the whole node: with its tenant.
func FullName(dst []byte, tenant yr.Tenant, key []byte) []byte {
	if tenant != "" && tenant != yr.DefaultTenant {
		dst = append(append(dst, tenant...), '$')
	}
	return append(dst, key...)
}

// cutName is the inverse of FullName.
func cutName(full []byte) (yr.Tenant, []byte) {
	if tenant, key, ok := bytes.Cut(full, []byte("$")); ok {
		return yr.Tenant(tenant), key
	}
	return "", full
}

// slotOf is the slot of the key that an object was made for. Its ID says it, so whoever has
// the ID finds the note.
func slotOf(object yr.ID) yr.Slot { return yr.Slot(object.Seq() >> 32 % yr.Slots) }

// Keep makes an object of bytes in shared memory for a key that is going to be bound to it.
// If that fails the place is still the caller's.
//
// hot: every large value.
func (n *Node[W]) Keep(tenant yr.Tenant, key []byte, place yr.Place, contains []yr.ID) (yr.ID, error) {
	n.last++
	id := n.prefix.ID(uint64(yr.SlotOf(tenant, key))<<32 | n.last&(1<<32-1))
	name, err := n.holder.Bind(id)
	if err != nil {
		return yr.ID{}, err
	}
	if err := n.names.Set(name, store.Value{Kind: store.Shared, Place: place}, contains); err != nil {
		_ = n.holder.Release(id, 1) // it was bound above
		return yr.ID{}, err
	}
	n.host.Placed(name)
	n.record.Extra = FullName(n.record.Extra[:0], tenant, key)
	n.note(id, place)
	return id, nil
}

// Moved is told of every object whose bytes came to lie elsewhere, before their old place
// is used again.
func (n *Node[W]) Moved(name *store.Name[W]) {
	if full, ok := n.keyOf(name); ok {
		n.record.Extra = append(n.record.Extra[:0], full...)
		n.note(name.ID, name.Value.Place)
	}
}

// Drop lets go of an object: its bytes are freed when nobody reads them.
func (n *Node[W]) Drop(object yr.ID) {
	n.id = object
	n.places.Delete(slotOf(object), n.id[:])
	n.clean(1)
	if err := n.holder.Release(object, 1); err != nil && yr.CodeOf(err) != yr.ObjectNotFound {
		n.log.Error().Err(err).Msg("a value that no key is bound to was not kept")
	}
}

// keyOf is the full name of the key that an object was made for, if it was.
func (n *Node[W]) keyOf(name *store.Name[W]) ([]byte, bool) {
	if name.Owner() != n.holder.ID {
		return nil, false
	}
	n.id = name.ID
	r, ok := n.places.Get(slotOf(name.ID), n.id[:])
	return r.Extra, ok
}

// note writes down where an object lies; n.record.Extra is its key.
func (n *Node[W]) note(object yr.ID, place yr.Place) {
	n.record.Value = n.record.Value[:0]
	if place.Length > 0 {
		n.record.Value = wire.AppendPlace(n.record.Value, place)
	}
	n.id = object
	if err := n.places.Put(slotOf(object), n.id[:], &n.record); err != nil {
		n.unnoted = true
		n.log.Warn().Err(err).Stringer("object", object).Msg("there is no memory to note where a value lies; a crash of the daemon would lose it")
	}
	n.clean(1)
}

// cleanAfter is how many changes are worth looking for room that they left behind.
const cleanAfter = 256

func (n *Node[W]) clean(changes int) {
	if n.changes += changes; n.changes >= cleanAfter {
		n.changes = 0
		n.places.Step(128 * cleanAfter)
	}
}
