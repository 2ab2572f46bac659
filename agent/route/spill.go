package route

import (
	"context"
	"io"
	"time"

	"yr/agent/spill"
	"yr/pkg/wire"
	"yr/pkg/yr"
	"yr/store"
)

// Objects that leave memory when it is short, and come back. Which, and when, is decided
// by agent/spill; here are the processes that it asks, and the goroutines that wait for
// the disk.

// openSpill forgets what an earlier daemon left on disk, unless this one takes over.
func (r *Router) openSpill() {
	if r.opt.Disk != nil && r.recovery == nil {
		r.opt.Disk.EndRecovery()
	}
}

// unearth gives objects that came back without a value, after a restart, the bytes
// that they have on disk. It is called while unknown objects may still be named.
func (r *Router) unearth() {
	if r.opt.Disk == nil {
		return
	}
	for {
		type find struct {
			n      *store.Name[waiter]
			spot   store.Spot
			inside []yr.ID
		}
		var found []find
		r.names.Each(func(n *store.Name[waiter]) bool {
			if n.State == store.Pending {
				if spot, inside, ok := r.opt.Disk.Find(n.ID); ok {
					found = append(found, find{n, spot, inside})
				}
			}
			return true
		})
		if len(found) == 0 {
			break
		}
		for _, f := range found {
			v := store.Value{Kind: store.Away, Source: &store.Source{Spot: f.spot, Size: f.spot.Length}}
			if err := r.names.Set(f.n, v, f.inside); err != nil { // names further objects
				r.opt.Log.Error().Err(err).Msg("a spilled object could not be named")
				continue
			}
			r.serve(f.n)
		}
	}
	r.opt.Disk.EndRecovery()
}

// makeRoom has memory given back, so that size more bytes will fit. It only starts that.
func (r *Router) makeRoom(size uint64) { r.spill.MakeRoom(size) }

// evicted takes an EVICTED frame: of what EVICT named, the process has no view of
// these, and has forgotten where they lay.
func (s *Session) evicted(round uint64, body []byte) error {
	packed, err := wire.DecodeIDs(body)
	if err != nil {
		return err
	}
	agreed := make(map[yr.ID]bool, packed.Len())
	for i := range packed.Len() {
		agreed[packed.At(i)] = true
	}
	s.r.spill.Answered(s.id, round, func(id yr.ID) bool { return agreed[id] })
	return nil
}

// tickSpill does what time brings about and says when to look again.
func (r *Router) tickSpill() time.Duration {
	if r.spill.Tick() {
		return tickBusy
	}
	return tickIdle
}

// spillHost is the router as agent/spill sees it.
type spillHost struct{ r *Router }

func (h spillHost) Now() time.Time        { return h.r.now }
func (h spillHost) Wake()                 { h.r.soon() }
func (h spillHost) Capacity() uint64      { return h.r.opt.Store.Stats().Capacity }
func (h spillHost) Excess() uint64        { return h.r.opt.Store.Excess() }
func (h spillHost) EvictKeys(want uint64) { h.r.data.Evict(want) }

func (h spillHost) Moved(n *store.Name[waiter]) { h.r.values.Moved(n) }

// reclaimEvery bounds how often sessions are asked for the slabs that they do not use.
const reclaimEvery = 20 * time.Millisecond

func (h spillHost) Reclaim() {
	if h.r.now.Sub(h.r.reclaimed) >= reclaimEvery {
		h.r.reclaim()
	}
}

func (h spillHost) Free(p yr.Place) (late bool) {
	late = h.r.opt.Store.Leased(p)
	h.r.freePlace(p)
	return late
}

// Reader leaves out other nodes: they have copies, not the place.
func (h spillHost) Reader(session yr.ID) (maps, answers bool) {
	s := h.r.sessions[session.Prefix()]
	if s == nil || s.node != nil {
		return false, false
	}
	return true, s.evicts && !s.full && !s.closed && !s.announcing
}

func (h spillHost) Ask(session yr.ID, round uint64, objects []yr.ID) {
	h.r.sessions[session.Prefix()].queue(func(dst []byte) []byte { return wire.AppendIDs(dst, wire.Evict, round, objects) })
}

func (h spillHost) Call(w waiter) spill.Call {
	if w.call == nil {
		return nil
	}
	return w.call
}

func (h spillHost) Undelivered() map[yr.ID]int {
	held := make(map[yr.ID]int)
	for c := range h.r.calls.Values() {
		if c.state != callWaiting && c.state != callQueued {
			continue
		}
		for i := range c.held.Len() {
			held[c.held.At(i)]++
		}
	}
	return held
}

// Arguments and Waits make a call one of agent/spill.
func (c *call) Arguments(f func(object yr.ID)) {
	for i := range min(c.nvals, c.deps.Len()) {
		f(c.deps.At(i))
	}
}

// Waits is documented at Arguments.
func (c *call) Waits() (undelivered, lacks bool) {
	return c.state == callWaiting || c.state == callQueued, c.waiting > 0
}

// spillDisk moves the bytes. Goroutines of the router wait for the disk.
type spillDisk struct {
	*store.Disk
	r *Router
}

// Write copies an object to disk.
func (d spillDisk) Write(object yr.ID, place yr.Place, inside []yr.ID, swap bool, done func(store.Spot, error)) {
	d.r.background(func(ctx context.Context) {
		spot, err := d.write(ctx, object, place, inside, swap)
		d.r.turn(func() {
			if err != nil && ctx.Err() == nil && d.r.spill.Trouble() == "" {
				d.r.opt.Log.Warn().Err(err).Msg("objects cannot be moved to disk; shared memory may run full")
			}
			done(spot, err)
		})
	})
}

func (d spillDisk) write(ctx context.Context, object yr.ID, place yr.Place, inside []yr.ID, swap bool) (store.Spot, error) {
	f, offset, err := d.r.opt.Store.Section(place)
	if err != nil {
		return store.Spot{}, err
	}
	defer f.Close()
	put := d.Put
	if swap {
		put = d.Swap
	}
	return put(ctx, object, inside, io.NewSectionReader(f, offset, int64(place.Length))) //nolint:gosec // below 2^46
}

// Read copies an object into shared memory, if there is room for it.
func (d spillDisk) Read(_ yr.ID, spot store.Spot, last bool, done func(yr.Place, error)) bool {
	room, err := d.r.opt.Store.Reserve(spot.Length)
	if yr.CodeOf(err) == yr.StoreFull && !last {
		return false
	}
	d.r.background(func(ctx context.Context) {
		if err == nil {
			err = d.Get(ctx, spot, room.Bytes())
		}
		if err == nil {
			err = room.Publish()
		}
		var place yr.Place
		if err == nil {
			place = room.Place
		} else if room != nil {
			room.Discard()
		}
		d.r.turn(func() { done(place, err) })
	})
	return true
}

// newSpill returns what decides about this node's memory.
func (r *Router) newSpill() *spill.Memory[waiter] {
	if r.opt.Disk == nil {
		return spill.New(r.names, spillHost{r}, nil)
	}
	return spill.New(r.names, spillHost{r}, spillDisk{r.opt.Disk, r})
}

// spillCounters are what was moved, for Counters.
func (r *Router) spillCounters() map[string]uint64 {
	s := r.spill.Stats()
	m := map[string]uint64{
		"spilled_bytes_total": s.Spilled, "restored_bytes_total": s.Restored,
		"spill_errors_total": s.WriteErrors, "restore_errors_total": s.ReadErrors,
	}
	if r.opt.Disk != nil {
		d := r.opt.Disk.Stats()
		m["disk_used_bytes"], m["disk_objects"] = d.Used, uint64(d.Blobs) //nolint:gosec // never negative
	}
	return m
}
