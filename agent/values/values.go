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
// A Node is called within a turn of the data system, its Objects under the router's lock. Neither does I/O.
package values

import (
	"bytes"
	"time"

	"github.com/rs/zerolog"

	"yr/agent/keys"
	"yr/pkg/yr"
)

// Host is what values need of the data system.
type Host interface {
	Now() time.Time
	// Later runs f in a turn after some time.
	Later(d time.Duration, f func())
	// Lock takes the lock of the objects for the rest of the turn.
	Lock()
	// Load reads a version of a key's value from the second level. done is called in a later
	// turn.
	Load(full []byte, version uint64, done func(value Loaded, err error))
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
	Host    Host
	Objects *Objects[W]
	Bound   Table        // what keys are bound to, as an earlier daemon knew it
	Keys    keys.Options // but for the Host and the Table
	Log     zerolog.Logger
}

// Node is what one node knows and decides about keys, with the large values that were
// written here.
type Node[W any] struct {
	*keys.Node
	host    Host
	objects *Objects[W] // see Objects
	log     zerolog.Logger
	tag     yr.Tag

	orphans   orphanCheck
	bound     Table
	evictNext time.Time // no key is asked to leave memory before
	leaving   leaving
	stats     Stats
	reloads   map[reloading][]func(error) // who waits for each

	values []Value[W] // scratch
}

// New returns a Node with the values that an earlier daemon had.
func New[W any](o Options[W]) *Node[W] {
	n := &Node[W]{host: o.Host, objects: o.Objects, log: o.Log, tag: o.Keys.Tag, bound: o.Bound, reloads: make(map[reloading][]func(error))}
	revived := n.recover()
	o.Keys.Host, o.Keys.Table = n, o.Bound
	n.Node = keys.New(o.Keys)
	for _, key := range revived {
		n.SaveAgain(key)
	}
	return n
}

// Objects returns the large values, with their lock. A turn that needs none waits for nobody.
func (n *Node[W]) Objects() *Objects[W] {
	n.host.Lock()
	return n.objects
}

// Drop is documented at keys.Host.
func (n *Node[W]) Drop(object yr.ID) { n.Objects().drop(object) }

// Now is documented at keys.Host.
func (n *Node[W]) Now() time.Time { return n.host.Now() }

// Stats returns the totals.
func (n *Node[W]) Stats() Stats { return n.stats }

// Tick does what time brings about. It returns when it wants to be called next; 0: no need.
func (n *Node[W]) Tick() time.Duration {
	more, next := n.checkOrphans(), n.Node.Tick()
	if more && (next == 0 || next > orphanPause) {
		return orphanPause
	}
	return next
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
