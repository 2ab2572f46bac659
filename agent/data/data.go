// Package data is a node's data system. It serves keys and streams to the node's sessions and to other nodes.
//
// The state machines are in agent/keys, agent/values and agent/streams. This package provides their lock and clock, decodes frames into
// requests, and does their storage I/O.
//
// Large values are objects, which belong to the router. A critical section that touches one also takes the router's lock, and holds it to
// the end. The router never takes this package's lock while holding its own. It uses Post instead.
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
	"yr/pkg/durable"
	"yr/pkg/retry"
	"yr/pkg/share"
	"yr/pkg/space"
	"yr/pkg/yr"
	"yr/store"
	"yr/store/secondlevel"
	"yr/stream/journal"
)

// maxTickInterval is the longest time between two ticks.
const maxTickInterval = 250 * time.Millisecond

// Options configure a System.
type Options[W any] struct {
	Node       yr.Node
	Tag        yr.Tag
	Router     Router
	Store      *store.Store
	Second     secondlevel.Level // persistent storage for values; may be nil
	Leader     Leader            // nil on a standalone node
	Registry   streams.Registry  // nil on a standalone node
	Records    durable.Store     // holds replicated streams; nil in a cluster without masters
	StreamDir  string            // the directory of durable streams; empty disables them
	Space      *space.Disk       // the disk of StreamDir; may be nil
	DiskShares *share.Meter      // of that disk; may be nil
	Log        zerolog.Logger
	Now        func() time.Time

	Persistence  Persistence
	SecondHolder bool // every large value that a program writes here gets a second holder

	RequireRelease func(feature, release string) error // fails while some node is older; nil: there are no other nodes

	// Objects creates the router's side of large values. Open calls it once, under the router's lock.
	Objects func(places keys.Table) *values.Objects[W]
}

// System is the data system of one node. W is the router's type for the waiters of an object.
type System[W any] struct {
	opt Options[W]

	mu           sync.Mutex
	now          time.Time // the start of the current critical section
	routerLocked bool      // the current critical section holds the router's lock
	dirty        []Flusher // connections to flush after the critical section
	nextTick     time.Time // the latest time of the next tick
	stopped      bool      // frames from sessions are ignored
	detached     bool
	keyState     keyState[W]
	streams      *streams.Node
	pages        map[pageKey]*pageRequest
	journal      *journal.Journal // nil without durable streams
	peers        map[yr.Node]*peer[W]
	everLinked   map[yr.Node]bool // nodes that this daemon has been linked with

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
	d := &System[W]{opt: opt, peers: map[yr.Node]*peer[W]{}, everLinked: map[yr.Node]bool{}, wake: make(chan struct{}, 1)}
	d.pages = map[pageKey]*pageRequest{}
	d.ctx, d.cancel = context.WithCancel(context.Background()) //nolint:gosec // Close cancels
	d.streams = streams.New(streams.Options{
		Host: streamHost[W]{d}, Registry: opt.Registry, Records: opt.Records, Node: opt.Node, Tag: opt.Tag, Log: opt.Log,
	})
	return d
}

// Open recovers the keys and durable streams of the previous daemon, and starts the clock.
func (d *System[W]) Open() (err error) {
	d.withLock(func() { err = d.openKeys() })
	if err == nil {
		err = d.openStreams()
	}
	if err != nil {
		d.cancel()
		return err
	}
	d.wg.Go(d.run)
	return nil
}

// Stop closes all streams, and waits until the durable ones are on disk. Later frames from sessions are ignored.
func (d *System[W]) Stop(ctx context.Context) {
	d.withLock(func() {
		d.stopped = true
		d.streams.Close()
	})
	if d.journal != nil {
		_ = d.journal.Close(ctx) // unwritten elements were never acknowledged
	}
}

// Close waits for pending write-backs to the second level, and stops the background work.
func (d *System[W]) Close(ctx context.Context) {
	d.awaitSaves(ctx)
	d.cancel()
	d.wg.Wait()
}

// Rest disables all further critical sections, so that the store can be closed.
func (d *System[W]) Rest() {
	d.mu.Lock()
	d.detached = true
	d.mu.Unlock()
}

// Post queues f to run under the lock, ahead of any later work. It never blocks. The caller must call RunPosted after releasing its own
// locks.
func (d *System[W]) Post(f func()) {
	d.postMu.Lock()
	d.posted = append(d.posted, f)
	d.pending.Store(true)
	d.postMu.Unlock()
}

// PostWhole is Post for a function that also needs the router's lock.
func (d *System[W]) PostWhole(f func()) {
	d.Post(func() {
		d.lockRouter()
		f()
	})
}

// RunPosted runs the functions that Post has queued.
//
// hot: once per critical section of the router.
func (d *System[W]) RunPosted() {
	if d.pending.Load() {
		d.withLock(func() {})
	}
}

// Whole runs f, and everything that f posts, under the locks of both the router and the data system. Use it for changes that must be atomic
// across the node, such as the end of a link.
func (d *System[W]) Whole(f func()) {
	d.withLock(func() {
		d.lockRouter()
		d.runPosted()
		f()
	})
}

// withLock runs f under the lock, and then flushes the connections that have queued frames.
//
// hot: once per read of frames.
func (d *System[W]) withLock(f func()) {
	d.mu.Lock()
	if d.detached {
		d.mu.Unlock()
		return // the shared memory may be unmapped
	}
	d.now = d.opt.Now()
	d.runPosted()
	f()
	for d.runPosted(); d.routerLocked; d.runPosted() {
		d.routerLocked = false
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

// lockRouter takes the router's lock for the rest of the critical section.
func (d *System[W]) lockRouter() {
	if !d.routerLocked {
		d.opt.Router.Lock()
		d.routerLocked = true
	}
}

// markDirty schedules a connection to be flushed after the critical section.
func (d *System[W]) markDirty(to Flusher) {
	if n := len(d.dirty); n == 0 || d.dirty[n-1] != to {
		d.dirty = append(d.dirty, to)
	}
}

// run drives the timers that expire keys and requests.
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
		next := retry.UntilTick(maxTickInterval)
		d.withLock(func() {
			if due := d.keyState.Tick(); due != 0 {
				next = min(next, due)
			}
			if due, ok := d.streams.Tick(); ok {
				next = max(0, min(next, due.Sub(d.now)))
			}
			d.nextTick = d.now.Add(next)
		})
		t.Reset(next)
	}
}

// tickBy schedules a tick for t, unless an earlier one is scheduled.
func (d *System[W]) tickBy(t time.Time) {
	if t.Before(d.nextTick) {
		d.nextTick = t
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

// after runs f under the lock after a delay, unless Close comes first.
func (d *System[W]) after(delay time.Duration, f func()) {
	d.background(func(ctx context.Context) {
		if retry.Sleep(ctx, delay) {
			d.withLock(f)
		}
	})
}
