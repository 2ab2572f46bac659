package data

import (
	"bytes"
	"context"
	"io"
	"time"

	"yr/agent/keys"
	"yr/agent/values"
	"yr/pkg/retry"
	"yr/pkg/wire"
	"yr/pkg/yr"
	"yr/store"
	"yr/store/secondlevel"
)

// The adapter between the second level and agent/keys and agent/values. Storage I/O runs in the background, and its callbacks run under the
// lock.

// secondLevel implements keys.SecondLevel.
type secondLevel[W any] struct {
	d        *System[W]
	level    secondlevel.Level
	busy     chan struct{} // a semaphore for requests to the second level
	bulk     chan struct{} // a separate semaphore for saving large values, so that they do not block other requests
	deleting chan struct{} // likewise for deletions and expiries, which come by the thousand

	opened time.Time
	staged map[yr.ID]secondlevel.Staged // by object, until its key is bound; guarded by System.mu
}

const (
	levelThreads  = 32
	largeThreads  = 8
	deleteThreads = 128
	// flushTimeout is how long a stopping node keeps saving values.
	flushTimeout    = 25 * time.Second
	levelRetryDelay = time.Second // after a failure
)

func newSecondLevel[W any](d *System[W], level secondlevel.Level) secondLevel[W] {
	return secondLevel[W]{
		d: d, level: level, busy: make(chan struct{}, levelThreads), bulk: make(chan struct{}, largeThreads),
		deleting: make(chan struct{}, deleteThreads), staged: map[yr.ID]secondlevel.Staged{}, opened: d.now,
	}
}

// work runs f in the background, limited by the busy semaphore.
func (b secondLevel[W]) work(f func(ctx context.Context)) { b.workIn(b.busy, f) }

func (b secondLevel[W]) workIn(semaphore chan struct{}, f func(ctx context.Context)) {
	b.d.background(func(ctx context.Context) {
		select {
		case semaphore <- struct{}{}:
			defer func() { <-semaphore }()
			f(ctx)
		case <-ctx.Done():
		}
	})
}

func secondKey(key []byte) secondlevel.Key {
	return secondlevel.Key{Slot: yr.SlotOf("", key), Name: string(key)}
}

// Save implements keys.SecondLevel.
func (b secondLevel[W]) Save(key []byte, v *keys.Record, done func(error)) {
	d, k := b.d, secondKey(key)
	m := secondlevel.Meta{Version: v.Version, Expires: v.Expires, Mode: v.Mode, Consistency: v.Consistency, Flags: v.Flags, Size: v.Size, Extra: v.Extra}
	if staged := b.staged[v.Object]; staged != nil && len(v.Extra) == 0 {
		delete(b.staged, v.Object)
		b.work(func(ctx context.Context) {
			err := staged.Commit(ctx, m)
			d.withLock(func() { done(err) })
		})
		return
	}
	var release func()
	if !v.Object.IsZero() {
		release = d.objects().Hold(v.Object)
		if release == nil { // the key was overwritten, and its new value is saved instead
			d.background(func(context.Context) { d.withLock(func() { done(nil) }) })
			return
		}
	}
	semaphore := b.busy
	if v.Size > secondlevel.RecordsMost {
		semaphore = b.bulk
	} else if keys.IsTombstone(v.Expires) {
		semaphore = b.deleting
	}
	b.workIn(semaphore, func(ctx context.Context) {
		err := b.put(ctx, k, m, v)
		d.withLock(func() {
			if release != nil {
				d.lockRouter()
				release()
			}
			done(err)
			d.tickBy(d.now.Add(keys.ConfirmDelay))
		})
	})
}

func (b secondLevel[W]) put(ctx context.Context, k secondlevel.Key, m secondlevel.Meta, v *keys.Record) error {
	if v.Object.IsZero() {
		return b.level.Put(ctx, k, m, bytes.NewReader(v.Value))
	}
	return b.withBytes(ctx, v.Object, func(value io.ReaderAt) error { return b.level.Put(ctx, k, m, value) })
}

// withBytes lets use read an object in place.
func (b secondLevel[W]) withBytes(ctx context.Context, object yr.ID, use func(value io.ReaderAt) error) error {
	f, offset, length, release, err := b.d.opt.Router.Bytes(ctx, object)
	if err != nil {
		return err
	}
	defer release()
	defer f.Close()
	return use(io.NewSectionReader(f, offset, length))
}

// awaitSaves waits for pending write-backs to the second level.
func (d *System[W]) awaitSaves(ctx context.Context) {
	ctx, stop := context.WithTimeout(ctx, flushTimeout)
	defer stop()
	for d.keyState.Node != nil {
		left := 0
		d.withLock(func() { left = d.keyState.Unsaved() })
		if left == 0 {
			return
		}
		if level, ok := d.keyState.second.level.(*secondlevel.Configured); ok {
			level.UseReserve()
		}
		select {
		case <-ctx.Done():
			d.opt.Log.Error().Int("values", left).Msg("the node stops, and the second level has not taken all that was written back")
			return
		case <-time.After(5 * time.Millisecond):
		}
	}
}

// GaveUp implements keys.SecondLevel.
func (b secondLevel[W]) GaveUp(key []byte, cause error) {
	if counting, ok := b.level.(*secondlevel.Configured); ok {
		counting.CountUnsaved()
	}
	b.d.opt.Log.Error().Err(cause).Bytes("key", key).Msg("a value that was written back could not be saved, and is in memory only")
}

// Expire implements keys.SecondLevel.
func (b secondLevel[W]) Expire(key []byte, version uint64, expires int64, done func(error)) {
	k := secondKey(key)
	b.workIn(b.deleting, func(ctx context.Context) {
		err := b.level.Expire(ctx, k, version, expires)
		b.d.withLock(func() { done(err) })
	})
}

// Delete implements keys.SecondLevel.
func (b secondLevel[W]) Delete(key []byte, upTo uint64, done func()) {
	k := secondKey(key)
	b.workIn(b.deleting, func(ctx context.Context) {
		if b.retryUntilDone(ctx, func() error { return b.level.Delete(ctx, k, upTo) }) {
			b.d.withLock(func() {
				done()
				b.d.tickBy(b.d.now.Add(keys.ConfirmDelay))
			})
		}
	})
}

// retryUntilDone repeats f until it succeeds. It returns false if ctx ends first.
func (b secondLevel[W]) retryUntilDone(ctx context.Context, f func() error) bool {
	for {
		err := f()
		if err == nil {
			return true
		}
		b.d.opt.Log.Warn().Err(err).Msg("the second level of keys fails; it is tried again")
		if !retry.Sleep(ctx, levelRetryDelay) {
			return false
		}
	}
}

// load reads a small value onto the heap, or a large value into shared memory.
func (b secondLevel[W]) load(ctx context.Context, k secondlevel.Key, version uint64) (l values.Loaded, err error) {
	var reservation *store.Reservation
	m, err := b.level.Get(ctx, k, version, func(size uint64) (_ []byte, err error) {
		if reservation != nil { // the value was replaced while it was read
			reservation.Discard()
			reservation = nil
		}
		if size <= wire.MaxInlinePut {
			l.Value = make([]byte, size)
			return l.Value, nil
		}
		payer := store.Payer{Tenant: keys.TenantOf([]byte(k.Name)), Need: store.ToRead}
		if reservation, err = b.d.opt.Router.Reserve(ctx, payer, size); err != nil {
			return nil, err
		}
		return reservation.Bytes(), nil
	})
	if err == nil && keys.IsTombstone(m.Expires) {
		err = yr.E("read "+k.String(), yr.ObjectNotFound, "it was deleted")
	}
	l.Size, l.Version = m.Size, m.Version
	if reservation == nil {
		return l, err
	}
	if err == nil {
		err = reservation.Publish()
	}
	if err != nil {
		reservation.Discard()
		return l, err
	}
	l.Place = reservation.Place
	return l, nil
}
