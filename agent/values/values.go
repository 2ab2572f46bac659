// Package values stores the large values of a node's keys.
//
// agent/keys binds a key to either inline bytes or an object. This package manages those objects. Each belongs to the node where it was
// written, and has one reference for its key. Readers hold their own references, so they can finish reading a value that is replaced or
// deleted.
//
// The objects' locations are recorded in memory that outlives the daemon. The next daemon recovers the objects, from memory or disk, before
// any session reconnects.
//
// Node runs under the data system's lock, and Objects under the router's. Neither does I/O.
package values

import (
	"bytes"
	"container/list"
	"time"

	"github.com/rs/zerolog"

	"yr/agent/keys"
	"yr/pkg/share"
	"yr/pkg/yr"
)

// Host is what this package needs from the data system.
type Host interface {
	Now() time.Time
	// Later runs f under the lock after a delay.
	Later(d time.Duration, f func())
	// Lock takes the objects' lock for the rest of the critical section.
	Lock()
	// Load reads a version of a key's value from the second level. done is called in a later critical section.
	Load(full []byte, version uint64, done func(value Loaded, err error))
}

// Table holds the bindings of keys. Cold examines up to limit keys, and visits those that were not read since it last examined them.
type Table interface {
	keys.Table
	Cold(limit int, f func(slot yr.Slot, key []byte, r keys.Record))
}

// Stats are totals since the start.
type Stats struct {
	Evicted         uint64 // keys evicted from memory
	EvictedFromDisk uint64
	Reloaded        uint64 // values that were read back from the second level
}

// Options configure a Node.
type Options[W any] struct {
	Host    Host
	Objects *Objects[W]
	Bound   Table        // the bindings of keys, including those of the previous daemon
	Keys    keys.Options // New sets Host, Values and Table
	Memory  *share.Meter // of shared memory; may be nil
	Log     zerolog.Logger
}

// Node extends keys.Node with the large values that were written on this node.
type Node[W any] struct {
	*keys.Node
	host    Host
	objects *Objects[W] // access through Objects
	log     zerolog.Logger
	tag     yr.Tag
	memory  *share.Meter

	orphans   orphanCheck
	bound     Table
	evictNext time.Time // the earliest time of the next eviction round
	drain     drainState
	stats     Stats
	batches   batches[W]
	reloads   map[reloadKey][]func(error) // callbacks of pending loads

	activeRescues []*rescue[W]
	fetches       list.List // of *fetch: what reads wait for

	values []Value[W] // scratch
}

// New returns a Node with the values that an earlier daemon had.
func New[W any](o Options[W]) *Node[W] {
	n := &Node[W]{host: o.Host, objects: o.Objects, log: o.Log, tag: o.Keys.Tag, bound: o.Bound, reloads: make(map[reloadKey][]func(error))}
	n.memory = o.Memory
	revived := n.recover()
	o.Keys.Host, o.Keys.Values, o.Keys.Table = n, n, o.Bound
	n.Node = keys.New(o.Keys)
	for _, key := range revived {
		n.SaveAgain(key)
	}
	return n
}

// Objects takes the router's lock, and returns the large values. Requests with only small values never take that lock.
func (n *Node[W]) Objects() *Objects[W] {
	n.host.Lock()
	return n.objects
}

// Drop implements keys.Host.
func (n *Node[W]) Drop(object yr.ID) { n.Objects().drop(object) }

// Now implements keys.Host.
func (n *Node[W]) Now() time.Time { return n.host.Now() }

// Stats returns the totals.
func (n *Node[W]) Stats() Stats { return n.stats }

// Tick runs due timers, and returns the delay until the next tick, or 0 if none is needed.
func (n *Node[W]) Tick() time.Duration {
	rescuing, checking, next := n.advanceRescues(), n.checkOrphans(), n.Node.Tick()
	if (rescuing || checking) && (next == 0 || next > orphanInterval) {
		return orphanInterval
	}
	return next
}

// FullName appends a key qualified by its tenant.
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
