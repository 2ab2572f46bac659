package objects

import (
	"context"
	"iter"
	"slices"
	"time"

	"yr/agent/keys"
	"yr/agent/spill"
	"yr/agent/values"
	"yr/pkg/wire"
	"yr/pkg/yr"
	"yr/store"
)

// The large values of keys are objects. This file is what packages values and data need for them.

// KeyValues returns the objects of the data system's keys. The data system calls it once.
func (t *Table) KeyValues(places keys.Table) *values.Objects[Waiter] {
	t.values = values.NewObjects(values.ObjectOptions[Waiter]{
		Host: valuesHost{t}, Names: t.names, Copies: t.cache, Places: places, Tag: t.loop.Tag, Log: t.loop.Log,
	})
	return t.values
}

type valuesHost struct{ t *Table }

func (h valuesHost) Free(p yr.Place)                    { h.t.freePlace(p) }
func (h valuesHost) Value(o *Object) wire.Value         { return h.t.Value(o, nil) }
func (h valuesHost) FreeMemory(size uint64)             { h.t.FreeMemory(size) }
func (h valuesHost) Oldest(limit int) iter.Seq[*Object] { return h.t.spill.Oldest(limit) }
func (h valuesHost) Spare(o *Object, d time.Duration)   { h.t.spill.Spare(o, d) }
func (h valuesHost) Borrow(id yr.ID) *Object            { return h.t.Borrow(id) }
func (h valuesHost) GiveBack(id yr.ID)                  { h.t.references.GiveBack(id) }

func (h valuesHost) Coldest(limit int) iter.Seq[*Object] { return h.t.spill.Coldest(limit) }

func (h valuesHost) Placed(o *Object, hints values.Hints) {
	if !h.t.places.has(o.ID, o.Value.Place) {
		h.t.places.remove(o.Value.Place) // a value may take over a copy's memory, which a restart would free with the copy
	}
	traits := h.t.traitsOf(hints)
	if neverLeaves := traits == (spill.Traits{MemoryOnly: true}) && o.Size() < spill.MinSize; neverLeaves {
		h.t.spill.Placed(o)
	} else {
		h.t.spill.PlacedValue(o, traits)
	}
}

func (h valuesHost) Find(id yr.ID, recorded yr.Place) (store.Value, bool) {
	if recorded.Length > 0 && h.t.opt.Store.Announce(recorded) == nil {
		return store.Value{Kind: store.Shared, Place: recorded}, true
	}
	if h.t.opt.Disk == nil {
		return store.Value{}, false
	}
	spot, _, ok := h.t.opt.Disk.Find(id)
	return spilledValue(spot), ok
}

func (h valuesHost) Borrowed(id yr.ID) (requested, granted bool) {
	_, granted = h.t.references.From(id)
	return h.t.references.Has(id), granted
}

func (h valuesHost) Fetch(o *Object, done func(error)) bool {
	return h.t.Fetch(o, keyReader{func(err error) { h.t.keys.Post(func() { done(err) }) }}) > 0
}

// keyReader is the Waiter of a read of keys.
type keyReader struct{ Callback }

// hasKeyReader reports whether an object is being fetched as the value of a key. o may be nil.
func hasKeyReader(o *Object) bool {
	return o != nil && slices.ContainsFunc(o.Waiters, func(w Waiter) bool {
		_, ok := w.(keyReader)
		return ok
	})
}

func (h valuesHost) Fill(o *Object, place yr.Place) bool {
	t := h.t
	if !onlyAtPeer(o) || t.transfers.Has(o.ID) || o.Size() != place.Length {
		return false
	}
	if t.names.Move(o, store.Value{Kind: store.Shared, Place: place, Source: o.Value.Source}) != nil {
		return false
	}
	t.places.remove(place) // the record names the place's previous object
	t.spill.PlacedValue(o, spill.Traits{})
	t.notify(o)
	return true
}

func (h valuesHost) Copy(payer store.Payer, id yr.ID, done func(yr.Place, error)) {
	h.t.loop.Go(func(ctx context.Context) {
		place, err := h.copy(ctx, payer, id)
		if ctx.Err() == nil {
			h.t.keys.Whole(func() { done(place, err) })
		}
	})
}

func (h valuesHost) Download(c *keys.SecondCopy, done func(yr.Place, error)) {
	h.t.loop.Go(func(ctx context.Context) {
		place, err := h.download(ctx, c)
		if ctx.Err() == nil {
			h.t.keys.Whole(func() { done(place, err) })
		}
	})
}

func (h valuesHost) download(ctx context.Context, c *keys.SecondCopy) (yr.Place, error) {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout())
	defer cancel()
	reserving, stop := context.WithTimeout(ctx, c.Timeout()/3) // the writer needs time to try other nodes
	defer stop()
	space, err := h.t.Reserve(reserving, store.Payer{Tenant: keys.TenantOf(c.Key)}, c.Size)
	if err != nil {
		return yr.Place{}, err
	}
	return publish(space, h.t.opt.Cluster.Fetch(ctx, c.From, c.Object, func(size int64) ([]byte, error) {
		if uint64(size) != c.Size { //nolint:gosec // not negative
			return nil, yr.E("copy a value", yr.FrameMalformed, "node %s has %d bytes, not %d", c.From, size, c.Size)
		}
		return space.Bytes(), nil
	}))
}

func (h valuesHost) copy(ctx context.Context, payer store.Payer, id yr.ID) (yr.Place, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	f, offset, size, release, err := h.t.open(ctx, id, h.t.Borrow)
	if err != nil {
		return yr.Place{}, err
	}
	defer release()
	defer f.Close()
	space, err := h.t.Reserve(ctx, payer, uint64(size)) //nolint:gosec // not negative
	if err == nil {
		_, err = f.ReadAt(space.Bytes(), offset)
	}
	return publish(space, err)
}

// Publish implements data.Holder.
//
// hot: once per large value.
func (c *Client) Publish(place yr.Place) (yr.Place, error) {
	published, err := place, c.table.opt.Store.Publish(c.ID, place)
	switch {
	case c.Resuming && err != nil:
		published, err = c.duplicate(place)
	case c.Resuming: // an earlier write of the same key, also repeated, may just have freed the place
		c.freedWhileResuming = slices.DeleteFunc(c.freedWhileResuming, func(freed yr.Place) bool { return freed == place })
		c.table.places.remove(place) // it now belongs to a new object
	}
	if _, isNamed := c.table.unanswered[place]; err == nil && !isNamed {
		c.table.unanswered[place] = false
	}
	return published, err
}

// duplicate copies a live value of the client, for a write that is repeated because a crash lost its response. The
// original place belongs to the first write.
func (c *Client) duplicate(p yr.Place) (yr.Place, error) {
	memory := c.table.opt.Store
	leased, err := memory.File(p.Segment, p.Generation, true, c.ID) // checks that the client is the lessee
	if err != nil {
		return yr.Place{}, err
	}
	defer leased.Close()
	f, offset, err := memory.Section(p)
	if err != nil {
		return yr.Place{}, err
	}
	defer f.Close()
	space, err := memory.Reserve(store.Payer{Tenant: c.Tenant, Need: store.ToKeep}, p.Length)
	if err == nil {
		_, err = f.ReadAt(space.Bytes(), offset)
	}
	return publish(space, err)
}
