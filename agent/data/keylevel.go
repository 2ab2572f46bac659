package data

import (
	"bytes"
	"context"
	"io"
	"time"

	"yr/agent/keys"
	"yr/agent/values"
	"yr/pkg/wire"
	"yr/pkg/yr"
	"yr/store"
	"yr/store/secondlevel"
)

// The second level of keys, as agent/keys and agent/values need it: work that waits for
// storage is done in the background and reports back in a turn.

// secondLevel is the second level as agent/keys sees it.
type secondLevel[W any] struct {
	d     *System[W]
	level secondlevel.Level
	busy  chan struct{} // bounds what is asked of the level at a time
	bulk  chan struct{} // the same for saving large values, which nothing else has to wait for

	staged map[yr.ID]secondlevel.Staged // by object, until its key is bound; guarded by System.mu
}

const (
	levelThreads = 32
	largeThreads = 8
	// drainPatience is how long a node that stops goes on saving values.
	drainPatience = 25 * time.Second
	levelPause    = time.Second // after a failure
)

func newSecondLevel[W any](d *System[W], level secondlevel.Level) secondLevel[W] {
	return secondLevel[W]{
		d: d, level: level, busy: make(chan struct{}, levelThreads), bulk: make(chan struct{}, largeThreads),
		staged: map[yr.ID]secondlevel.Staged{},
	}
}

// work runs f when the level has time for it.
func (b secondLevel[W]) work(f func(ctx context.Context)) { b.workIn(b.busy, f) }

func (b secondLevel[W]) workIn(lane chan struct{}, f func(ctx context.Context)) {
	b.d.background(func(ctx context.Context) {
		select {
		case lane <- struct{}{}:
			defer func() { <-lane }()
			f(ctx)
		case <-ctx.Done():
		}
	})
}

func secondKey(key []byte) secondlevel.Key {
	return secondlevel.Key{Slot: yr.SlotOf("", key), Name: string(key)}
}

// Save is documented at keys.SecondLevel.
func (b secondLevel[W]) Save(key []byte, v *keys.Record, done func(error)) {
	d, k := b.d, secondKey(key)
	m := secondlevel.Meta{Version: v.Version, Expires: v.Expires, Mode: v.Mode, Consistency: v.Consistency, Flags: v.Flags, Size: v.Size, Extra: v.Extra}
	if staged := b.staged[v.Object]; staged != nil && len(v.Extra) == 0 {
		delete(b.staged, v.Object)
		b.work(func(ctx context.Context) {
			err := staged.Commit(ctx, m)
			d.turn(func() { done(err) })
		})
		return
	}
	var letGo func()
	if !v.Object.IsZero() {
		if letGo = d.objects().Hold(v.Object); letGo == nil { // the key has been bound anew: its new value is saved
			d.background(func(context.Context) { d.turn(func() { done(nil) }) })
			return
		}
	}
	lane := b.busy
	if v.Size > secondlevel.RecordsMost {
		lane = b.bulk
	}
	b.workIn(lane, func(ctx context.Context) {
		err := b.put(ctx, k, m, v)
		d.turn(func() {
			if letGo != nil {
				d.lock()
				letGo()
			}
			done(err)
		})
	})
}

func (b secondLevel[W]) put(ctx context.Context, k secondlevel.Key, m secondlevel.Meta, v *keys.Record) error {
	if v.Object.IsZero() {
		return b.level.Put(ctx, k, m, bytes.NewReader(v.Value))
	}
	return b.withBytes(ctx, v.Object, func(value io.ReaderAt) error { return b.level.Put(ctx, k, m, value) })
}

// withBytes lets use read an object where it lies.
func (b secondLevel[W]) withBytes(ctx context.Context, object yr.ID, use func(value io.ReaderAt) error) error {
	f, offset, length, release, err := b.d.opt.Router.Bytes(ctx, object)
	if err != nil {
		return err
	}
	defer release()
	defer f.Close()
	return use(io.NewSectionReader(f, offset, length))
}

// awaitSaves waits until the second level has what was written back.
func (d *System[W]) awaitSaves(ctx context.Context) {
	ctx, stop := context.WithTimeout(ctx, drainPatience)
	defer stop()
	for d.keyring.Node != nil {
		left := 0
		d.turn(func() { left = d.keyring.Unsaved() })
		if left == 0 {
			return
		}
		select {
		case <-ctx.Done():
			d.opt.Log.Error().Int("values", left).Msg("the node stops, and the second level has not taken all that was written back")
			return
		case <-time.After(5 * time.Millisecond):
		}
	}
}

// GaveUp is documented at keys.SecondLevel.
func (b secondLevel[W]) GaveUp(key []byte, cause error) {
	if counting, ok := b.level.(*secondlevel.Configured); ok {
		counting.GaveUp()
	}
	b.d.opt.Log.Error().Err(cause).Bytes("key", key).Msg("a value that was written back could not be saved, and is in memory only")
}

// Expire is documented at keys.SecondLevel.
func (b secondLevel[W]) Expire(key []byte, version uint64, expires int64) {
	k := secondKey(key)
	b.work(func(ctx context.Context) {
		if err := b.level.Expire(ctx, k, version, expires); err != nil {
			b.d.opt.Log.Warn().Err(err).Msg("the second level does not know when a key expires")
		}
	})
}

// Delete is documented at keys.SecondLevel.
func (b secondLevel[W]) Delete(key []byte, upTo uint64, done func()) {
	k := secondKey(key)
	b.work(func(ctx context.Context) {
		if b.insist(ctx, func() error { return b.level.Delete(ctx, k, upTo) }) {
			b.d.turn(done)
		}
	})
}

// insist tries until f succeeds. It reports false when Close comes first.
func (b secondLevel[W]) insist(ctx context.Context, f func() error) bool {
	for {
		err := f()
		if err == nil {
			return true
		}
		b.d.opt.Log.Warn().Err(err).Msg("the second level of keys fails; it is tried again")
		select {
		case <-ctx.Done():
			return false
		case <-time.After(levelPause):
		}
	}
}

// load reads a value into memory: a small one just so, a large one into shared memory.
func (b secondLevel[W]) load(ctx context.Context, k secondlevel.Key, version uint64) (l values.Loaded, err error) {
	var room *store.Reservation
	m, err := b.level.Get(ctx, k, version, func(size uint64) (_ []byte, err error) {
		if room != nil { // the value was replaced while it was read
			room.Discard()
			room = nil
		}
		if size <= wire.MaxInlinePut {
			l.Value = make([]byte, size)
			return l.Value, nil
		}
		if room, err = b.d.opt.Router.Reserve(ctx, size); err != nil {
			return nil, err
		}
		return room.Bytes(), nil
	})
	l.Size, l.Version = m.Size, m.Version
	if room == nil {
		return l, err
	}
	if err == nil {
		err = room.Publish()
	}
	if err != nil {
		room.Discard()
		return l, err
	}
	l.Place = room.Place
	return l, nil
}
