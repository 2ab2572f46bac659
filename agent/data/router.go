package data

import (
	"context"
	"maps"
	"os"
	"slices"
	"time"

	"yr/agent/keys"
	"yr/agent/streams"
	"yr/pkg/yr"
	"yr/store"
)

// The way between the data system and the router, in both directions.

// Router is what the data system needs of the router, beside the objects of large values.
type Router interface {
	// Lock begins a turn of the router. Unlock ends it, and appends the connections that are to be written.
	Lock()
	Unlock(dirty []Flusher) []Flusher

	// With that lock:

	// Meet has a link made to a node. From then on the System is told what becomes of it.
	Meet(node yr.Node)
	// Reach finds the node with a tag. then runs with the router's lock, now or later.
	Reach(tag yr.Tag, then func(node yr.Node, err error))
	// Home is the node that made an object; "" if that is not known here.
	Home(object yr.ID) yr.Node
	// Freed tells a session that it may use a place in its slab again.
	Freed(lessee yr.ID, p yr.Place)
	// MakeRoom has shared memory freed, if anything can leave it.
	MakeRoom(size uint64)
	// Spills reports whether a disk takes what memory has no room for.
	Spills() bool

	// Without it:

	// Bytes opens an object where it lies. It may wait for the disk.
	Bytes(ctx context.Context, object yr.ID) (f *os.File, offset, length int64, release func(), err error)
	// Reserve waits for room in shared memory.
	Reserve(ctx context.Context, size uint64) (*store.Reservation, error)
	// InOrder runs f in the background, after all that was asked of the registry before.
	InOrder(f func(ctx context.Context))
}

// Flusher is a connection with frames queued.
type Flusher interface{ Flush() }

// The methods below are the router's: it calls them under its lock, and they post.

// Ask asks about keys that no session asks about. then runs with the router's lock; it may be nil.
func (d *System[W]) Ask(what keys.What, tenant yr.Tenant, names [][]byte, ttl time.Duration, then func([]keys.Outcome, error)) {
	d.Post(func() {
		q := &keys.Names{What: what, Tenant: tenant, Keys: names, TTL: ttl, Deadline: d.now.Add(keyPatience)}
		d.keyring.Names(q, func(outcomes []keys.Outcome, err error) {
			if then != nil {
				d.lock()
				then(outcomes, err)
			}
		})
	})
}

// Evict has keys end that may, until want bytes are on their way.
func (d *System[W]) Evict(want uint64) { d.Post(func() { d.keyring.Evict(want) }) }

// Trim has streams give back the pages that they do not use.
func (d *System[W]) Trim() { d.Post(d.streams.Trim) }

// Drain says whether this node is being drained.
func (d *System[W]) Drain(draining bool) {
	d.Post(func() {
		d.keyring.Leave(draining)
		d.streams.Drain(draining)
	})
}

// MoveStreams makes a round of a drain. homes runs with the router's lock, if there is anything to move.
func (d *System[W]) MoveStreams(homes func() map[yr.Node]yr.Tag) {
	d.Post(func() {
		if d.streams.Len() == 0 {
			return
		}
		d.lock()
		var to []streams.Home
		tags := homes()
		for _, node := range slices.Sorted(maps.Keys(tags)) {
			to = append(to, streams.Home{Peer: d.peer(node).streams, Tag: tags[node]})
		}
		d.streams.MoveTo(to)
	})
}

// Left is what keeps the node from leaving: the number of large values that another node has yet to take, and the
// streams that live here. It is called within Whole.
func (d *System[W]) Left() (values int, streams []yr.Remainder) {
	if d.keyring.Needed() {
		values = d.objects().Kept()
	}
	return values, d.streams.Remainders()
}

// Held counts the keys whose home is this node, and the large values in its memory. It runs in Whole.
func (d *System[W]) Held() (keys, values int) {
	return d.keyring.AtHome(d.keyring.table.Len), d.objects().Kept()
}
