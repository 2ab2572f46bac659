package objects

import (
	"context"
	"time"

	"yr/agent/loop"
	"yr/agent/spill"
	"yr/pkg/wire"
	"yr/pkg/yr"
	"yr/store"
)

// Freeing shared memory. Package spill chooses the objects; this file talks to their readers and to the disk.

// reclaimInterval limits how often spilling asks processes for their unused slabs.
const reclaimInterval = 20 * time.Millisecond

// maxReadUnderLock bounds the bytes that one critical section copies from the page cache.
const maxReadUnderLock = 1 << 20

// maxDiskReads is how many objects are read from disk at a time. An SSD needs several requests to reach its throughput.
const maxDiskReads = 16

// FreeMemory starts to evict or spill objects, so that size more bytes will fit.
func (t *Table) FreeMemory(size uint64) {
	if short := t.spill.MakeRoom(size); short > 0 && size > 0 && size <= t.Capacity() {
		select {
		case t.refused <- short:
		default:
		}
	}
}

// Refused reports the bytes that spilling cannot free for an allocation that was refused. It needs no lock.
func (t *Table) Refused() <-chan uint64 { return t.refused }

// StatsWithoutCopies is Stats as if all copies had been dropped.
func (t *Table) StatsWithoutCopies() yr.StoreView {
	stats := t.Stats()
	stats.Live -= min(stats.Live, t.spill.Droppable())
	_, stats.Room = t.room()
	return stats
}

// Capacity is the size of shared memory.
func (t *Table) Capacity() uint64 { return t.opt.Store.Capacity() }

// CheckArguments fails if the arguments of one call can never be in this node's memory together.
func (t *Table) CheckArguments(sizes map[yr.ID]uint64) error {
	var total uint64
	for _, size := range sizes {
		total += size
	}
	if total <= t.Capacity() {
		return nil
	}
	return yr.E("fetch arguments", yr.StoreFull, "they have %d MiB together, and node %s has %d MiB of shared memory; "+
		"pass fewer at a time, or start it with a larger values.shared_memory_num", total>>20, t.loop.Node, t.Capacity()>>20)
}

// Spills reports whether the disk takes further values of keys.
func (t *Table) Spills() bool { return !t.opt.KeysInMemory && t.spill.MayWrite() }

// ReclaimSlabs asks the processes to return their unused slabs.
func (t *Table) ReclaimSlabs() {
	t.reclaimedAt = t.loop.Now()
	t.keys.Trim()
	t.reportUsers()
	frame := wire.AppendReclaim(nil, t.opt.Store.Fragmented())
	for _, c := range t.clients {
		if !c.Full() {
			c.SendEncoded(frame)
		}
	}
}

// Tick does the periodic work, and returns the time until the next tick.
func (t *Table) Tick() time.Duration {
	t.values.Compact()
	withholds := t.releaseWithheld()
	spills, admits := t.spill.Tick(), t.admission.Serve()
	if overflows := t.moveOffHeap(); spills || admits || withholds || overflows {
		return loop.TickBusy
	}
	return loop.TickIdle
}

type spillHost struct{ t *Table }

func (h spillHost) Now() time.Time             { return h.t.loop.Now() }
func (h spillHost) Wake()                      { h.t.loop.Wake() }
func (h spillHost) Capacity() uint64           { return h.t.opt.Store.Stats().Capacity }
func (h spillHost) Excess() uint64             { return h.t.opt.Store.Excess() }
func (h spillHost) EvictKeys(want uint64)      { h.t.keys.Evict(want) }
func (h spillHost) Moved(o *Object)            { h.t.values.Moved(o) }
func (h spillHost) Undelivered() map[yr.ID]int { return h.t.calls.Undelivered() }

func (h spillHost) Reclaim() {
	if h.t.loop.Since(h.t.reclaimedAt) >= reclaimInterval {
		h.t.ReclaimSlabs()
	}
}

func (h spillHost) Free(p yr.Place) (leased bool) {
	leased = h.t.opt.Store.Leased(p)
	h.t.freeSpilled(p)
	return leased
}

func (h spillHost) Reader(id, object yr.ID) (maps, responds bool) {
	c := h.t.clients[id.Prefix()]
	if c == nil {
		return false, false
	}
	// Without Evicts, a process counts on its results to outlive the nodes that have made them.
	o := h.t.Get(object)
	isCopyOfOwnResult := object.Prefix() == id.Prefix() && o != nil && sourceNode(o) != ""
	return true, (c.Evicts || c.answersEvict && !isCopyOfOwnResult) && !c.Full() && !c.Closed() && !c.Resuming
}

func (h spillHost) Ask(client yr.ID, round uint64, ids []yr.ID) {
	c := h.t.clients[client.Prefix()]
	for _, id := range ids { // once the process has agreed, it cannot tell a restarted daemon the place
		switch o := h.t.Get(id); {
		case o == nil:
		case c.Evicts:
			h.t.savePlace(o)
		default:
			h.t.saveValue(o)
		}
	}
	c.SendIDs(wire.Evict, round, ids...)
}

func (h spillHost) Call(w Waiter) spill.Call {
	call, _ := w.(spill.Call)
	return call
}

// spillDisk reads and writes in the background.
type spillDisk struct {
	*store.Disk
	t     *Table
	reads chan struct{} // has an element for each running read
}

func (d spillDisk) Write(id yr.ID, place yr.Place, nested []yr.ID, swap bool, done func(store.Spot, error)) {
	d.t.places.add(id, place) // see Table.leftForDisk
	d.t.loop.Go(func(ctx context.Context) {
		spot, err := d.write(ctx, id, place, nested, swap)
		d.t.loop.Do(func() {
			if err != nil && ctx.Err() == nil && d.t.spill.Trouble() == "" {
				d.t.loop.Log.Warn().Err(err).Msg("objects cannot be moved to disk; shared memory may run full")
			}
			done(spot, err)
		})
	})
}

func (d spillDisk) write(ctx context.Context, id yr.ID, place yr.Place, nested []yr.ID, swap bool) (store.Spot, error) {
	from, err := d.t.opt.Store.Reader(place)
	if err != nil {
		return store.Spot{}, err
	}
	put := d.Put
	if swap {
		put = d.Swap
	}
	return put(ctx, id, nested, from)
}

func (d spillDisk) Read(id yr.ID, spot store.Spot, done func(yr.Place, error)) {
	d.t.requestSpace(d.t.readerOf(id), spot.Length, true, func(space *store.Reservation, err error) {
		if err == nil && d.tryRead(id, spot, space.Bytes()) {
			place, err := publish(space, nil)
			d.t.keys.PostWhole(func() { done(place, err) })
			return
		}
		d.t.loop.Go(func(ctx context.Context) {
			if err == nil {
				d.reads <- struct{}{}
				err = d.Get(ctx, spot, space.Bytes())
				<-d.reads
			}
			place, err := publish(space, err)
			d.t.loop.Do(func() { done(place, err) })
		})
	})
}

// tryRead reads the value of a key under the lock, if it is small and in the page cache.
func (d spillDisk) tryRead(id yr.ID, spot store.Spot, dst []byte) bool {
	t := d.t
	if o := t.Get(id); o == nil || !t.values.IsValue(o) {
		return false
	}
	if now := t.loop.Now(); !now.Equal(t.triedAt) {
		t.triedAt, t.triedBytes = now, 0
	}
	t.triedBytes += spot.Length
	return t.triedBytes <= maxReadUnderLock && d.TryGet(spot, dst)
}

func spilledValue(spot store.Spot) store.Value {
	return store.Value{Kind: store.Away, Source: &store.Source{Spot: spot, Size: spot.Length}}
}
