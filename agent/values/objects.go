package values

import (
	"iter"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"yr/agent/keys"
	"yr/pkg/wire"
	"yr/pkg/yr"
	"yr/store"
)

// Objects holds the large values of keys in a node's object table, under the table's lock. W is the node's type for the waiters of an
// object.
type Objects[W any] struct {
	host   ObjectHost[W]
	names  *store.Names[W]
	log    zerolog.Logger
	tag    yr.Tag
	holder *store.Holder[W] // has one reference for each key that is bound to an object here
	prefix yr.Prefix        // of the objects' IDs
	last   uint64

	places             keys.Table // by object ID: the location (empty if on disk), and the key's full name as Extra
	indexBytes         uint64     // about the size of places
	lasting, evictable uint64     // bytes of the values, in memory and on disk
	changes            int        // since places was last compacted
	unrecorded         bool       // a location could not be recorded for lack of memory

	staging     map[yr.ID]bool   // see Staging
	generations map[yr.ID]uint64 // of the second copies that this daemon has made

	copies map[yr.ID]bool // remote values for which this node holds a reference
	cache  *store.Holder[W]

	copyKeys    map[yr.ID][]byte // the full key of each copy
	pruneAt     int              // the size of copyKeys at which freed copies are removed from it
	rescues     map[yr.ID]*rescue[W]
	rescueQueue []*rescue[W]
	rescuing    atomic.Bool // there are rescues; read without the router's lock

	id     yr.ID       // scratch
	record keys.Record // scratch
}

// ObjectHost is the owner of the object table.
type ObjectHost[W any] interface {
	Memory[W]
	RemoteObjects[W]
}

// Memory is the node's shared memory, and its disk.
type Memory[W any] interface {
	// Placed is called for every object whose bytes enter shared memory, and for those that Find has found.
	Placed(n *store.Name[W], hints Hints)
	// Capacity is the size of shared memory.
	Capacity() uint64
	// Room is how many bytes the node takes from other nodes: now, and after evicting all that it may.
	Room() (free, afterEviction uint64)
	// Write copies bytes into shared memory, if there is room.
	Write(tenant yr.Tenant, value []byte) (yr.Place, error)
	// Exhausted reports whether reads wait for memory while nothing is leaving it.
	Exhausted() bool
	// Spills reports whether the disk takes further values.
	Spills() bool
	// Offload asks other nodes to take evictable values, and reports whether eviction should wait for that.
	Offload(bytes uint64) bool
	// Free releases shared memory.
	Free(place yr.Place)
	// Find locates the bytes of a previous daemon's object: at the recorded location if that is not empty, or on disk.
	Find(object yr.ID, noted yr.Place) (store.Value, bool)
	// Value returns the wire form of an object, and keeps the object in memory for the reader.
	Value(n *store.Name[W]) wire.Value
	// FreeMemory frees shared memory by eviction, if possible.
	FreeMemory(size uint64)
	// Oldest examines up to limit objects, least recently used first, and yields those that exist only in this memory.
	Oldest(limit int) iter.Seq[*store.Name[W]]
	// EvictableOf is like Oldest, for the evictable values of one tenant.
	EvictableOf(tenant yr.Tenant) iter.Seq[*store.Name[W]]
	// Coldest is like Oldest, but ignores Spare.
	Coldest(limit int) iter.Seq[*store.Name[W]]
	// Spare excludes an object from Oldest for some time.
	Spare(n *store.Name[W], d time.Duration)
}

// RemoteObjects gives access to the objects of other nodes.
type RemoteObjects[W any] interface {
	// Borrow returns an object's entry, taking a reference at the object's node if it is remote. It returns nil if no node can have the
	// object.
	Borrow(object yr.ID) *store.Name[W]
	// Borrowed reports whether this node has requested such a reference, and whether it was granted.
	Borrowed(object yr.ID) (asked, granted bool)
	// GiveBack releases the reference.
	GiveBack(object yr.ID)
	// Fetch starts bringing an object's value or bytes to this node. done is called in a later critical section of the data system. If
	// there is nothing to fetch, Fetch returns false and never calls done.
	Fetch(n *store.Name[W], done func(err error)) bool
	// Fill makes the bytes at a place this node's copy of a remote object. It reports false if the object is being fetched.
	Fill(n *store.Name[W], place yr.Place) bool
	// Copy copies a remote object to a new location in this node's memory. done is called as for Fetch.
	Copy(payer store.Payer, object yr.ID, done func(place yr.Place, err error))
	// Download is Copy without a reference and without a cached copy. It waits only briefly for free memory.
	Download(c *keys.SecondCopy, done func(place yr.Place, err error))
}

// ObjectOptions configure Objects.
type ObjectOptions[W any] struct {
	Host   ObjectHost[W]
	Names  *store.Names[W]  // the objects of this node
	Copies *store.Holder[W] // has copies of other nodes' objects
	Places keys.Table       // the locations of values, including those of the previous daemon
	Tag    yr.Tag
	Log    zerolog.Logger
}

// NewObjects returns an empty set. New recovers the previous daemon's objects into it.
func NewObjects[W any](o ObjectOptions[W]) *Objects[W] {
	id := o.Tag.NewID()
	return &Objects[W]{
		host: o.Host, names: o.Names, log: o.Log, tag: o.Tag, holder: o.Names.Join(id, ""), prefix: id.Prefix(),
		places: o.Places, staging: make(map[yr.ID]bool), copies: make(map[yr.ID]bool), cache: o.Copies,
		copyKeys: make(map[yr.ID][]byte), rescues: make(map[yr.ID]*rescue[W]), generations: make(map[yr.ID]uint64),
	}
}

// Kept returns the number of large values on this node.
func (o *Objects[W]) Kept() int { return o.holder.Owned() }

// Bytes returns the sizes of the values that a drain must move, and of the others.
func (o *Objects[W]) Bytes() (lasting, evictable uint64) { return o.lasting, o.evictable }

func (o *Objects[W]) bytesOf(hints Hints) *uint64 {
	if hints&(Pinned|SecondCopy) != 0 {
		return &o.lasting
	}
	return &o.evictable
}

// Compact compacts the location table, and releases unused remote references.
func (o *Objects[W]) Compact() {
	o.compact(compactAfter)
	o.returnCopies()
}

// Hold pins an object until release is called, also under the lock. It returns nil if the object does not exist.
func (o *Objects[W]) Hold(object yr.ID) (release func()) {
	name := o.names.Get(object)
	if name == nil {
		return nil
	}
	o.names.Hold(name)
	return func() { o.names.Unhold(name) }
}

// Value calls Memory.Value.
func (o *Objects[W]) Value(name *store.Name[W]) wire.Value { return o.host.Value(name) }

// slotOf returns the slot of an object's key. The slot is encoded in the ID, so the ID suffices to find the location record.
func slotOf(object yr.ID) yr.Slot { return yr.Slot(object.Seq() >> 32 % yr.Slots) }

// Create turns bytes in shared memory into an object for a key that is about to be bound. On failure, it frees the bytes.
func (o *Objects[W]) Create(tenant yr.Tenant, key []byte, place yr.Place, contains []yr.ID) (yr.ID, error) {
	return o.CreateWith(0, tenant, key, place, contains)
}

// CreateWith is Create for a value whose write is known.
//
// hot: every large value.
func (o *Objects[W]) CreateWith(hints Hints, tenant yr.Tenant, key []byte, place yr.Place, contains []yr.ID) (yr.ID, error) {
	o.last++
	id := o.prefix.ID(uint64(yr.SlotOf(tenant, key))<<32 | o.last&(1<<32-1))
	name, err := o.holder.Bind(id)
	if err != nil {
		o.host.Free(place)
		return yr.ID{}, err
	}
	if err := o.names.Set(name, store.Value{Kind: store.Shared, Place: place}, contains); err != nil {
		_ = o.holder.Release(id, 1) // cannot fail after Bind
		o.host.Free(place)
		return yr.ID{}, err
	}
	o.record.Extra, o.record.Flags = FullName(o.record.Extra[:0], tenant, key), uint8(hints)
	o.names.Assign(name, keys.TenantOf(o.record.Extra))
	o.host.Placed(name, hints)
	if err := o.recordLocation(id, place); err != nil {
		o.drop(id)
		return yr.ID{}, err
	}
	o.indexBytes += locationSize + uint64(len(o.record.Extra))
	*o.bytesOf(hints) += name.Size()
	return id, nil
}

// Moved must be called when an object's bytes move, before their old location is reused.
func (o *Objects[W]) Moved(name *store.Name[W]) {
	if r, ok := o.locationOf(name); ok {
		o.record.Extra, o.record.Flags = append(o.record.Extra[:0], r.Extra...), r.Flags
		if err := o.recordLocation(name.ID, name.Value.Place); err != nil {
			o.unrecorded = true
			o.log.Warn().Err(err).Stringer("object", name.ID).Msg("there is no memory to note where a value lies; a crash of the daemon would lose it")
		}
	}
}

// drop releases the key's reference to an object. The bytes are freed after the last reader.
func (o *Objects[W]) drop(object yr.ID) {
	var size uint64
	if name := o.names.Get(object); name != nil {
		size = name.Size()
	}
	o.dropSized(object, size)
}

func (o *Objects[W]) dropSized(object yr.ID, size uint64) {
	delete(o.generations, object)
	o.id = object
	r, recorded := o.places.Get(slotOf(object), o.id[:])
	if recorded {
		*o.bytesOf(Hints(r.Flags)) -= size
		o.indexBytes -= locationSize + uint64(len(r.Extra))
		o.places.Delete(slotOf(object), o.id[:])
	} else if name := o.names.Get(object); name != nil && o.holder.References(name) == 0 {
		return // it was dropped before, and only readers hold it
	}
	o.compact(1)
	if err := o.holder.Release(object, 1); err != nil && yr.CodeOf(err) != yr.ObjectNotFound {
		o.log.Error().Err(err).Msg("a value that no key is bound to was not kept")
	}
}

// IsValue reports whether an object is a large value of this node.
func (o *Objects[W]) IsValue(name *store.Name[W]) bool { return name.Owner() == o.holder.ID }

// locationOf returns the location record of an object, if the object is a key's value.
func (o *Objects[W]) locationOf(name *store.Name[W]) (keys.Record, bool) {
	if !o.IsValue(name) {
		return keys.Record{}, false
	}
	o.id = name.ID
	return o.places.Get(slotOf(name.ID), o.id[:])
}

// recordLocation stores an object's location. The caller has put the key and the hints in o.record.
func (o *Objects[W]) recordLocation(object yr.ID, place yr.Place) error {
	o.record.Value = o.record.Value[:0]
	if place.Length > 0 {
		o.record.Value = wire.AppendPlace(o.record.Value, place)
	}
	o.id = object
	err := o.places.Put(slotOf(object), o.id[:], &o.record)
	o.compact(1)
	return err
}

// compactAfter is the number of changes between compactions of the location table.
const compactAfter = 256

func (o *Objects[W]) compact(changes int) {
	o.changes += changes
	if o.changes >= compactAfter {
		o.changes = 0
		o.places.Step(128 * compactAfter)
	}
}
