// Package data is the data system of a node: the keys and streams that its sessions and other nodes ask about.
//
// What is decided about them is in agent/keys, agent/values and agent/streams. This package owns those state
// machines: it has their lock and their clock, turns frames into their questions, and waits for storage.
//
// Large values are objects, which are the router's. A turn that meets one takes the router's lock too, and keeps it
// to its end. The router never takes this package's lock while it has its own: it posts what it has to say.
package data

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"yr/agent/keys"
	"yr/agent/streams"
	"yr/agent/values"
	"yr/pkg/yr"
	"yr/store"
	"yr/store/secondlevel"
	"yr/stream/journal"
)

// tickIdle is the longest time between two ticks.
const tickIdle = 250 * time.Millisecond

// Options configure a System.
type Options[W any] struct {
	Node      yr.Node
	Tag       yr.Tag
	Router    Router
	Store     *store.Store
	Second    secondlevel.Level // where values outlive memory; nil: nowhere
	Leader    Leader            // nil: there are no other nodes
	Registry  streams.Registry  // the same
	StreamDir string            // where durable streams are kept; "": nowhere
	Log       zerolog.Logger
	Now       func() time.Time

	// Objects makes the router's side of large values. Open calls it once, with the router's lock.
	Objects func(places keys.Table) *values.Objects[W]
}

// System is the data system of one node. W is what the router attaches to an object that somebody waits for.
type System[W any] struct {
	opt Options[W]

	mu      sync.Mutex
	now     time.Time // of the current turn
	locked  bool      // the turn has the router's lock
	dirty   []Flusher // have frames queued in this turn
	next    time.Time // when the clock ticks, at the latest
	stopped bool      // sessions are not heard any more
	resting bool
	keyring keyring[W]
	streams *streams.Node
	journal *journal.Journal // nil: there are no durable streams here
	peers   map[yr.Node]*peer[W]
	met     map[yr.Node]bool // nodes that this daemon has been linked with

	postMu  sync.Mutex
	posted  []func()
	pending atomic.Bool // posted is not empty

	ctx    context.Context //nolint:containedctx // the life of background work
	cancel context.CancelFunc
	wg     sync.WaitGroup
	wake   chan struct{}
}

// New returns a System that does nothing until Open.
func New[W any](opt Options[W]) *System[W] {
	d := &System[W]{opt: opt, peers: map[yr.Node]*peer[W]{}, met: map[yr.Node]bool{}, wake: make(chan struct{}, 1)}
	d.ctx, d.cancel = context.WithCancel(context.Background()) //nolint:gosec // Close cancels
	d.streams = streams.New(streams.Options{Host: streamHost[W]{d}, Registry: opt.Registry, Node: opt.Node, Tag: opt.Tag, Log: opt.Log})
	return d
}

// Open finds the keys and the durable streams of an earlier daemon, and starts the clock.
func (d *System[W]) Open() (err error) {
	if d.turn(func() { err = d.openKeys() }); err == nil {
		err = d.openStreams()
	}
	if err != nil {
		d.cancel()
		return err
	}
	d.wg.Go(d.run)
	return nil
}

// Stop ends all streams, and returns when the durable ones are on disk. What sessions say from now on is ignored.
func (d *System[W]) Stop(ctx context.Context) {
	d.turn(func() {
		d.stopped = true
		d.streams.Close()
	})
	if d.journal != nil {
		_ = d.journal.Close(ctx) // what could not be written was never acknowledged
	}
}

// Close waits until the second level has what was written back, and ends the work in the background.
func (d *System[W]) Close(ctx context.Context) {
	d.awaitSaves(ctx)
	d.cancel()
	d.wg.Wait()
}

// Rest ends all turns, so that the store may be closed.
func (d *System[W]) Rest() {
	d.mu.Lock()
	d.resting = true
	d.mu.Unlock()
}

// Post has f run in a turn, before anything that comes later. It never waits. The caller calls RunPosted when it has
// no lock any more.
func (d *System[W]) Post(f func()) {
	d.postMu.Lock()
	d.posted = append(d.posted, f)
	d.pending.Store(true)
	d.postMu.Unlock()
}

// RunPosted runs what was posted, if there is anything.
//
// hot: once per turn of the router.
func (d *System[W]) RunPosted() {
	if d.pending.Load() {
		d.turn(func() {})
	}
}

// Whole runs f in a turn of both the router and the data system, with all that it posts. It is for what must change
// at one moment on the whole node, such as the life of a link.
func (d *System[W]) Whole(f func()) {
	d.turn(func() {
		d.lock()
		d.runPosted()
		f()
	})
}

// turn runs f under the lock, then writes to everybody who was sent something.
//
// hot: once per read of frames.
func (d *System[W]) turn(f func()) {
	d.mu.Lock()
	if d.resting {
		d.mu.Unlock()
		return // what f would look at may be mapped no more
	}
	d.now = d.opt.Now()
	d.runPosted()
	f()
	for d.runPosted(); d.locked; d.runPosted() {
		d.locked = false
		d.dirty = d.opt.Router.Unlock(d.dirty)
	}
	dirty := d.dirty
	d.dirty = nil
	d.mu.Unlock()
	for _, to := range dirty {
		to.Flush()
	}
}

func (d *System[W]) runPosted() {
	for d.pending.Load() {
		d.postMu.Lock()
		posted := d.posted
		d.posted = nil
		d.pending.Store(false)
		d.postMu.Unlock()
		for _, f := range posted {
			f()
		}
	}
}

// lock takes the router's lock for the rest of the turn.
func (d *System[W]) lock() {
	if !d.locked {
		d.opt.Router.Lock()
		d.locked = true
	}
}

// touch has a connection written at the end of the turn.
func (d *System[W]) touch(to Flusher) {
	if n := len(d.dirty); n == 0 || d.dirty[n-1] != to {
		d.dirty = append(d.dirty, to)
	}
}

// run is the clock: keys expire, questions end.
func (d *System[W]) run() {
	t := time.NewTimer(0)
	defer t.Stop()
	for {
		select {
		case <-d.ctx.Done():
			return
		case <-d.wake:
		case <-t.C:
		}
		next := tickIdle
		d.turn(func() {
			if due := d.keyring.Tick(); due != 0 {
				next = min(next, due)
			}
			if due, ok := d.streams.Tick(); ok {
				next = max(0, min(next, due.Sub(d.now)))
			}
			d.next = d.now.Add(next)
		})
		t.Reset(next)
	}
}

// by has the clock tick at a time, or soon after.
func (d *System[W]) by(t time.Time) {
	if t.Before(d.next) {
		d.next = t
		select {
		case d.wake <- struct{}{}:
		default:
		}
	}
}

// background runs f outside the lock, until Close.
func (d *System[W]) background(f func(ctx context.Context)) {
	if d.ctx.Err() == nil {
		d.wg.Go(func() { f(d.ctx) })
	}
}

// later runs f in a turn after some time, unless Close comes first.
func (d *System[W]) later(after time.Duration, f func()) {
	d.background(func(ctx context.Context) {
		select {
		case <-ctx.Done():
		case <-time.After(after):
			d.turn(f)
		}
	})
}
