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

// The interface between the data system and the router, in both directions.

// Router is what the data system needs from the router, apart from the objects of large values.
type Router interface {
	// Lock takes the router's lock. Unlock releases it, and appends the connections to flush.
	Lock()
	Unlock(dirty []Flusher) []Flusher

	// These methods need the router's lock:

	// OpenLink opens a link to a node. From then on, the router reports the link's state to the System.
	OpenLink(node yr.Node)
	// Reach finds the node with a tag. then runs with the router's lock, now or later.
	Reach(tag yr.Tag, then func(node yr.Node, err error))
	// Home returns the node that created an object, or "" if it is unknown.
	Home(object yr.ID) yr.Node
	// Freed tells a session that it may use a place in its slab again.
	Freed(lessee yr.ID, p yr.Place)
	// FreeMemory frees shared memory by eviction, if possible.
	FreeMemory(size uint64)
	// FreeShare is FreeMemory within the share of one tenant.
	FreeShare(payer store.Payer, size uint64)
	// FreeExcess frees memory of a tenant that is over its share, and returns how much of want is leaving.
	FreeExcess(want uint64) uint64
	// Evicting is told that keys of a tenant are being evicted.
	Evicting(tenant yr.Tenant)
	// Spills reports whether objects spill to disk when memory is full.
	Spills() bool
	// BalanceTiers spills ahead of need after values were written.
	BalanceTiers()

	// These methods are called without the router's lock:

	// Bytes opens an object in place. It may wait for the disk.
	Bytes(ctx context.Context, object yr.ID) (f *os.File, offset, length int64, release func(), err error)
	// Reserve waits for free space in shared memory.
	Reserve(ctx context.Context, payer store.Payer, size uint64) (*store.Reservation, error)
	// InOrder runs f in the background, after the tenant's earlier requests to the registry.
	InOrder(tenant yr.Tenant, f func(ctx context.Context))
}

// Flusher is a connection with frames queued.
type Flusher = interface{ Flush() }

// The router calls the methods below under its own lock, so they use Post.

// Ask sends a key request on the node's own behalf. then, if not nil, runs under the router's lock.
func (d *System[W]) Ask(what keys.What, tenant yr.Tenant, names [][]byte, ttl time.Duration, then func([]keys.Outcome, error)) {
	d.Post(func() {
		q := &keys.Names{What: what, Tenant: tenant, Keys: names, TTL: ttl, Deadline: d.now.Add(defaultKeyTimeout)}
		d.keyState.Names(q, func(outcomes []keys.Outcome, err error) {
			if then != nil {
				d.lockRouter()
				then(outcomes, err)
			}
		})
	})
}

// Evict starts evicting keys to free want bytes.
func (d *System[W]) Evict(want uint64) { d.Post(func() { d.keyState.Evict(want) }) }

// EvictFromDisk evicts keys, by their full names. done runs under the router's lock when their primaries have responded.
func (d *System[W]) EvictFromDisk(names [][]byte, done func()) {
	d.Post(func() {
		d.keyState.EvictFromDisk(names, func() {
			d.lockRouter()
			done()
		})
	})
}

// Trim releases the unused pages of streams.
func (d *System[W]) Trim() { d.Post(d.streams.Trim) }

// ReportUsers adds keys and streams to the bytes of shared memory by user, and passes them to the store.
func (d *System[W]) ReportUsers(users map[string]uint64) {
	d.Post(func() {
		total, largest, size := d.streams.Usage()
		users["stream "+largest.Name], users["other streams"] = size, total-size
		users["keys with small values"] = d.keyState.table.Stats().Live
		d.opt.Store.SetUsers(users)
	})
}

// Drain sets whether this node is draining.
func (d *System[W]) Drain(draining bool) {
	d.Post(func() {
		d.keyState.SetDraining(draining)
		d.streams.Drain(draining)
	})
}

// MoveStreams runs one round of moving streams during a drain. If there are streams, homes is called under the router's lock to list the
// target nodes.
func (d *System[W]) MoveStreams(homes func() map[yr.Node]yr.Tag) {
	d.Post(func() {
		if d.streams.Len() == 0 {
			return
		}
		d.lockRouter()
		var to []streams.Target
		tags := homes()
		for _, node := range slices.Sorted(maps.Keys(tags)) {
			to = append(to, streams.Target{Peer: d.peer(node).streams, Tag: tags[node]})
		}
		d.streams.MoveTo(to)
	})
}

// Left is what keeps the node from leaving: the number of large values that another node has yet to take, and the
// streams that live here. It is called within Whole.
func (d *System[W]) Left() (values int, streams []yr.Remainder) {
	if d.keyState.BlocksDrain() {
		values = d.objects().Kept()
	}
	return values, d.streams.Remainders()
}

// Held counts the keys for which this node is the primary, and the large values in its memory. Call it within Whole.
func (d *System[W]) Held() (keys, values int) {
	return d.keyState.AtHome(d.keyState.table.Len), d.objects().Kept()
}

// Unsaved is Held without what the second level is known to have.
func (d *System[W]) Unsaved() (keys, values int) {
	keys, savedValues := d.keyState.CountUnsaved()
	return keys, max(0, d.objects().Kept()-savedValues)
}
