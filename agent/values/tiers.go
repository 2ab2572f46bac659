package values

// What the policy for memory and disk (agent/spill) needs from keys: the traits of a value, evictions from the disk, and
// small values in a form that can spill.

import (
	"bytes"
	"time"

	"yr/agent/keys"
	"yr/pkg/yr"
	"yr/store"
)

// Hints are what a value's node knows about its key's write. They are the flags of the location record. A value that came
// from another node keeps only Pinned, and one from the second level has none.
type Hints uint8

// The hints.
const (
	Pinned     Hints = 1 << iota // it is never evicted
	Disposable                   // eviction deletes it, and no second level has it
	OnDisk                       // its cache type is DISK
	SecondCopy                   // it was made for a second holder
)

// HintsOf returns the hints of a write.
func HintsOf(mode yr.WriteMode, onDisk bool) (h Hints) {
	if mode.IsPinned() {
		h |= Pinned
	}
	if mode == yr.MemoryEvict {
		h |= Disposable
	}
	if onDisk {
		h |= OnDisk
	}
	return h
}

// SetHints replaces the hints of a value that no key is bound to yet. A value that is on disk already keeps its traits.
func (o *Objects[W]) SetHints(object yr.ID, hints Hints) {
	name := o.names.Get(object)
	if name == nil {
		return
	}
	old, ok := o.locationOf(name)
	if !ok {
		return
	}
	o.record.Extra, o.record.Flags = append(o.record.Extra[:0], old.Extra...), uint8(hints)
	if o.recordLocation(object, name.Value.Place) != nil {
		return // without memory for its record, the value is only not evicted as early
	}
	*o.bytesOf(Hints(old.Flags)) -= name.Size()
	*o.bytesOf(hints) += name.Size()
	if name.Value.Kind == store.Shared {
		o.host.Placed(name, hints)
	}
}

// Tier is where a read has found a value.
type Tier uint8

// The tiers.
const (
	InMemory Tier = iota
	OnLocalDisk
	OnOtherNode
	InSecondLevel
	Tiers // their number
)

func tierOf[W any](v *Value[W]) Tier {
	switch {
	case v.stored:
		return InSecondLevel
	case v.Object == nil || v.Object.Value.Kind == store.Shared:
		return InMemory
	case v.Object.Value.OnDisk():
		return OnLocalDisk
	}
	return OnOtherNode
}

const (
	// locationSize is the size of a location record without its key.
	locationSize = 64
	// diskEvictTimeout is how long the disk waits for a primary before it chooses other values.
	diskEvictTimeout = time.Second
)

// IndexFull reports whether the location records take an eighth of shared memory. The disk then evicts as if it were full.
func (o *Objects[W]) IndexFull() bool { return o.indexBytes > o.host.Capacity()/8 }

// Keys returns the full names of the keys of values.
func (o *Objects[W]) Keys(names []*store.Name[W]) (list [][]byte) {
	for _, name := range names {
		if r, ok := o.locationOf(name); ok {
			list = append(list, bytes.Clone(r.Extra))
		}
	}
	return list
}

// Damaged gives up a held value whose bytes cannot be read from disk. Its readers report that to the key's primary.
func (o *Objects[W]) Damaged(name *store.Name[W]) {
	size := name.Size()
	_ = o.names.Move(name, store.Value{Kind: store.Error, Code: yr.ObjectNotFound}) // cannot fail for a ready object
	o.dropSized(name.ID, size)
}

// EvictFromDisk requests the eviction of keys from their primaries, and calls done after the responses.
func (n *Node[W]) EvictFromDisk(list [][]byte, done func()) {
	n.requestEviction(list, n.host.Now().Add(diskEvictTimeout), &n.stats.EvictedFromDisk, done)
}

// Demote turns want bytes of unused evictable values in the table into objects, as far as one scan finds them.
func (n *Node[W]) Demote(want uint64) {
	n.bound.Step(evictCompactBytes)
	for _, full := range n.cold("", want, keys.IsDemotable) {
		n.demote(full)
	}
}

func (n *Node[W]) demote(full []byte) bool {
	return n.Node.Demote(full, func(value []byte) (yr.ID, error) {
		place, err := n.Objects().host.Write(keys.TenantOf(full), value)
		if err != nil {
			return yr.ID{}, err
		}
		return n.objects.CreateWith(Disposable, "", full, place, nil)
	})
}

// Reattach makes bytes that an earlier run of this node has left on disk a value again, if the disk has them. The orphan
// check drops the value unless its key is bound to it.
func (o *Objects[W]) Reattach(full []byte, object yr.ID, hints Hints) bool {
	o.record.Extra, o.record.Flags = append(o.record.Extra[:0], full...), uint8(hints)
	if o.recordLocation(object, yr.Place{}) != nil {
		return false
	}
	return o.restore(object, yr.Place{})
}
