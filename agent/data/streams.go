package data

import (
	"context"
	"time"

	"yr/agent/streams"
	"yr/pkg/yr"
	"yr/stream"
	"yr/stream/journal"
)

// The wiring of streams. Their state machine is in agent/streams.

// openStreams restores the durable streams from their journal.
func (d *System[W]) openStreams() error {
	if d.opt.StreamDir == "" {
		return nil
	}
	j := journal.New(journal.Options{Dir: d.opt.StreamDir, Space: d.opt.Space, Shares: d.opt.DiskShares, Synced: func(k stream.Key, last uint64, err error) {
		if err != nil {
			d.opt.Log.Warn().Err(err).Str("stream", k.Name).Msg("a durable stream cannot be written; its producers are told so")
		}
		d.withLock(func() { d.streams.Synced(k, last, err) })
	}})
	var err error
	d.withLock(func() {
		err = j.Load(func(state []byte) (stream.Key, bool) {
			k, ok := stream.Known(state)
			return k, ok && d.streams.Restore(state, j) == nil
		}, d.streams.Replay)
		d.streams.Keep(j)
		d.streams.CheckDeletions()
	})
	if err != nil {
		return yr.Wrap("load durable streams from "+d.opt.StreamDir, yr.DiskFailed, err)
	}
	d.journal = j
	return j.Open(d.ctx)
}

// Streams lists the streams that this node owns.
func (d *System[W]) Streams(f stream.Filter, limit int) (page []yr.StreamView, total int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.streams.Views(d.opt.Node, f, limit)
}

// DeleteStream deletes a stream on any node. The stream must not be open.
func (d *System[W]) DeleteStream(ctx context.Context, tenant yr.Tenant, name string) error {
	return d.awaitStreams(ctx, "delete stream "+name, func(done func(error)) {
		d.streams.Remove(stream.Key{Tenant: tenant, Name: name}, done)
	})
}

// DiscardStreams deletes this node's streams of a removed tenant, even open ones.
func (d *System[W]) DiscardStreams(tenant yr.Tenant) {
	d.withLock(func() { d.streams.DiscardTenant(tenant) })
}

// DeleteSubscription deletes a subscription of a stream on any node. It must have no consumer.
func (d *System[W]) DeleteSubscription(ctx context.Context, tenant yr.Tenant, name, subscription string) error {
	return d.awaitStreams(ctx, "delete subscription "+subscription, func(done func(error)) {
		d.streams.RemoveSubscription(stream.Key{Tenant: tenant, Name: name}, subscription, done)
	})
}

// awaitStreams begins a request under the lock, and waits for its result.
func (d *System[W]) awaitStreams(ctx context.Context, op string, begin func(done func(error))) error {
	done := make(chan error, 1)
	d.withLock(func() { begin(func(err error) { done <- err }) })
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return yr.Wrap(op, yr.DeadlineExceeded, ctx.Err())
	}
}

// streamHost implements streams.Host.
type streamHost[W any] struct{ d *System[W] }

func (h streamHost[W]) Now() time.Time   { return h.d.now }
func (h streamHost[W]) By(t time.Time)   { h.d.tickBy(t) }
func (h streamHost[W]) Capacity() uint64 { return h.d.opt.Store.Capacity() }

func (h streamHost[W]) Free(p yr.Place) {
	if lessee, ok := h.d.opt.Store.Free(p); ok {
		h.d.lockRouter()
		h.d.opt.Router.Freed(lessee, p)
	}
}

func (h streamHost[W]) Publish(session yr.ID, p yr.Place) error {
	return h.d.opt.Store.Publish(session, p)
}
func (h streamHost[W]) Read(p yr.Place) ([]byte, error) { return h.d.opt.Store.Read(p) }

// Background uses the registry's queue, because stream names depend on the order of requests.
func (h streamHost[W]) Background(tenant yr.Tenant, f func(ctx context.Context) func()) {
	h.d.opt.Router.InOrder(tenant, func(ctx context.Context) {
		if then := f(ctx); then != nil {
			h.d.withLock(then)
		}
	})
}

func (h streamHost[W]) Go(f func(ctx context.Context) func()) {
	h.d.background(func(ctx context.Context) { h.d.withLock(f(ctx)) })
}

func (h streamHost[W]) Post(f func()) { h.d.Post(f) }

func (h streamHost[W]) Reach(tag yr.Tag, then func(*streams.Peer, error)) {
	d := h.d
	d.lockRouter()
	d.opt.Router.Reach(tag, func(node yr.Node, err error) {
		d.Post(func() {
			if err != nil {
				then(nil, err)
				return
			}
			then(d.peer(node).streams, nil)
		})
	})
}
