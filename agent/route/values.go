package route

import (
	"context"
	"io"
	"iter"
	"slices"
	"time"

	"yr/pkg/wire"
	"yr/pkg/yr"
	"yr/store"
)

// Large values of keys are objects. This is what agent/values and agent/data need of the router for them.

// valuesHost is the router as agent/values sees it.
type valuesHost struct{ r *Router }

// Its memory.

func (h valuesHost) Placed(n *store.Name[waiter])                  { h.r.spill.Placed(n) }
func (h valuesHost) Free(p yr.Place)                               { h.r.freePlace(p) }
func (h valuesHost) Value(n *store.Name[waiter]) wire.Value        { return h.r.wireValue(n) }
func (h valuesHost) MakeRoom(size uint64)                          { h.r.makeRoom(size) }
func (h valuesHost) Oldest(look int) iter.Seq[*store.Name[waiter]] { return h.r.spill.Oldest(look) }
func (h valuesHost) Spare(n *store.Name[waiter], d time.Duration)  { h.r.spill.Spare(n, d) }

func (h valuesHost) Find(object yr.ID, noted yr.Place) (store.Value, bool) {
	if noted.Length > 0 && h.r.opt.Store.Announce(noted) == nil {
		return store.Value{Kind: store.Shared, Place: noted}, true
	}
	if h.r.opt.Disk == nil {
		return store.Value{}, false
	}
	spot, _, ok := h.r.opt.Disk.Find(object)
	return store.Value{Kind: store.Away, Source: &store.Source{Spot: spot, Size: spot.Length}}, ok
}

// Objects of other nodes.

func (h valuesHost) Borrow(object yr.ID) *store.Name[waiter] { return h.r.borrow(object) }
func (h valuesHost) GiveBack(object yr.ID)                   { h.r.references.GiveBack(object) }

func (h valuesHost) Borrowed(object yr.ID) (asked, granted bool) {
	_, granted = h.r.references.From(object)
	return h.r.references.Has(object), granted
}

func (h valuesHost) Fetch(n *store.Name[waiter], done func(error)) bool {
	wait := &awaited{waits: 1}
	wait.then = func() { h.r.data.Post(func() { done(wait.err) }) }
	return h.r.transfers.Want(n, waiter{result: wait}) > 0
}

// Copy reads the object as if somebody on this node wanted it.
func (h valuesHost) Copy(object yr.ID, done func(yr.Place, error)) {
	h.r.background(func(ctx context.Context) {
		if place, err := h.copy(ctx, object); ctx.Err() == nil {
			h.r.data.Whole(func() { done(place, err) })
		}
	})
}

func (h valuesHost) copy(ctx context.Context, object yr.ID) (yr.Place, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	f, offset, size, release, err := h.r.bytes(ctx, object, h.r.borrow)
	if err != nil {
		return yr.Place{}, err
	}
	defer release()
	defer f.Close()
	room, err := h.r.reserveRoom(ctx, uint64(size)) //nolint:gosec // not negative
	if err != nil {
		return yr.Place{}, err
	}
	defer room.Discard() // nothing after Publish
	if _, err := io.ReadFull(io.NewSectionReader(f, offset, size), room.Bytes()); err != nil {
		return yr.Place{}, err
	}
	return room.Place, room.Publish()
}

// Publish is documented at data.Holder.
//
// hot: every large value.
func (s *Session) Publish(place yr.Place) (yr.Place, error) {
	err := s.r.opt.Store.Publish(s.id, place)
	switch {
	case s.announcing && err != nil:
		place, err = s.duplicate(place)
	case s.announcing: // an earlier write of the same key, also sent again, may just have freed it
		s.freed = slices.DeleteFunc(s.freed, func(p yr.Place) bool { return p == place })
	}
	return place, err
}

// Retain is documented at data.Holder.
func (s *Session) Retain(object yr.ID) error {
	if s.closed { // the data system hears of it in a moment
		return errLeft
	}
	return s.holder.Retain(object, 1)
}

// duplicate copies a live blob of the session's. It is for a write that is sent again because its
// answer was lost in a crash: the place belongs to the value that the first one made.
func (s *Session) duplicate(p yr.Place) (yr.Place, error) {
	memory := s.r.opt.Store
	leased, err := memory.File(p.Segment, p.Generation, true, s.id) // only the lessee gets it
	if err != nil {
		return yr.Place{}, err
	}
	defer leased.Close()
	f, offset, err := memory.Section(p)
	if err != nil {
		return yr.Place{}, err
	}
	defer f.Close()
	room, err := memory.Reserve(p.Length)
	if err != nil {
		return yr.Place{}, err
	}
	defer room.Discard() // nothing after Publish
	if _, err := f.ReadAt(room.Bytes(), offset); err != nil {
		return yr.Place{}, err
	}
	return room.Place, room.Publish()
}
