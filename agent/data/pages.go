package data

// Pages of streams. A stream asks again until it gets one, and meanwhile its request waits in the node's queue for memory.

import (
	"context"
	"time"

	"yr/pkg/yr"
	"yr/store"
	"yr/stream"
)

// keepPageFor is how long the outcome of a request is kept for the stream that has caused it.
const keepPageFor = time.Second

// pageKey is equal for streams that can use the same page.
type pageKey struct {
	payer store.Payer
	size  uint64
}

// pageRequest is the wait for one page.
type pageRequest struct {
	isQueued bool
	space    *store.Reservation // granted, and not yet taken
	refusal  error              // of the last wait
}

func (h streamHost[W]) Page(payer store.Payer, size uint64) (stream.Page, error) {
	space, err := h.d.reservePage(pageKey{payer, size})
	if err != nil {
		return stream.Page{}, err
	}
	p := stream.Page{Place: space.Place, Bytes: space.Bytes()}
	return p, space.Publish()
}

func (d *System[W]) reservePage(key pageKey) (*store.Reservation, error) {
	r := d.pages[key]
	if r != nil && r.space != nil {
		delete(d.pages, key)
		return r.space, nil
	}
	space, err := d.opt.Store.Reserve(key.payer, key.size)
	if yr.CodeOf(err) != yr.StoreFull {
		return space, err
	}
	if r == nil {
		r = &pageRequest{}
		d.pages[key] = r
	}
	if !r.isQueued {
		d.queuePage(key, r)
	}
	if r.refusal != nil {
		return nil, r.refusal
	}
	return nil, &stream.AwaitedError{Shortage: err}
}

func (d *System[W]) queuePage(key pageKey, r *pageRequest) {
	r.isQueued = true
	d.background(func(ctx context.Context) {
		space, err := d.opt.Router.Reserve(ctx, key.payer, key.size)
		d.withLock(func() {
			r.isQueued, r.space, r.refusal = false, space, err
			d.after(keepPageFor, func() { d.dropPage(key, r) })
		})
	})
}

func (d *System[W]) dropPage(key pageKey, r *pageRequest) {
	if d.pages[key] != r || r.isQueued {
		return
	}
	delete(d.pages, key)
	if r.space != nil {
		r.space.Discard()
	}
}
