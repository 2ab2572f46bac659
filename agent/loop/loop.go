// Package loop is the lock, the clock and the background goroutines that the owners of a node's state share.
//
// All owners (objects, capacity, workers, instances, ...) run under one lock, so each decision sees the whole node and
// there is no lock order. Nothing may block under the lock: blocking work goes to Go or Serial and reports back with Do.
package loop

import (
	"cmp"
	"context"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"yr/pkg/retry"
	"yr/pkg/yr"
)

// The intervals at which owners ask for their next tick.
const (
	TickBusy = 10 * time.Millisecond
	TickIdle = 250 * time.Millisecond
)

// Flusher is a connection with queued frames.
type Flusher = interface{ Flush() }

// Options configure a Loop. The functions may be nil.
type Options struct {
	Node yr.Node
	Tag  yr.Tag // the prefix of the IDs that this node makes
	Log  zerolog.Logger

	Clock        func() time.Time
	BeforeUnlock func() // runs at the end of each critical section
	AfterUnlock  func() // runs at the end of Do, without the lock
}

// Loop serializes the changes of a node's state. Its methods need the lock unless they say otherwise.
type Loop struct {
	Options

	mu         timedMutex
	now        time.Time
	dirty      []*Output // have frames that were queued in this critical section
	scratch    []byte
	pace       pace
	closing    bool
	frozen     bool
	recovering bool
	deferred   []func() // run when recovery ends

	ctx    context.Context //nolint:containedctx // the lifetime of the background work
	cancel context.CancelFunc
	wg     sync.WaitGroup
	wake   chan struct{}

	serialMu   sync.Mutex
	serial     map[yr.Tenant][]func(context.Context) // the first one of each tenant is running
	serialIdle chan struct{}                         // closed when serial becomes empty
}

// New returns a loop that has no goroutines yet.
func New(opt Options) *Loop {
	l := &Loop{Options: opt, wake: make(chan struct{}, 1)}
	l.ctx, l.cancel = context.WithCancel(context.Background())
	return l
}

// Do runs f under the lock, and then writes the frames that f has queued. After Freeze it does nothing.
func (l *Loop) Do(f func()) {
	l.Lock()
	if l.frozen {
		l.mu.Unlock()
		return
	}
	f()
	var few [4]Flusher
	for _, conn := range l.Unlock(few[:0]) {
		conn.Flush()
	}
	if l.AfterUnlock != nil {
		l.AfterUnlock()
	}
}

// View takes the lock for a reader that schedules and sends nothing: defer l.View().Unlock().
func (l *Loop) View() sync.Locker {
	l.Lock()
	return &l.mu
}

// Lock begins a critical section.
func (l *Loop) Lock() {
	l.mu.Lock()
	l.now = l.mu.lockedAt
	if l.Clock != nil {
		l.now = l.Clock()
	}
}

// Unlock ends a critical section, and appends the connections that the caller must flush.
func (l *Loop) Unlock(dirty []Flusher) []Flusher {
	if l.BeforeUnlock != nil {
		l.BeforeUnlock()
	}
	l.noteSection()
	for _, out := range l.dirty {
		out.finish()
		dirty = append(dirty, out.conn)
	}
	clear(l.dirty)
	l.dirty = l.dirty[:0]
	l.mu.Unlock()
	return dirty
}

// Now is the time at which the critical section began.
func (l *Loop) Now() time.Time { return l.now }

// Since is the time from t to Now.
func (l *Loop) Since(t time.Time) time.Duration { return l.now.Sub(t) }

// Wake requests a tick without delay.
func (l *Loop) Wake() {
	select {
	case l.wake <- struct{}{}:
	default:
	}
}

// Woken receives the requests of Wake. It needs no lock.
func (l *Loop) Woken() <-chan struct{} { return l.wake }

// Go runs f in a goroutine, unless the loop is closed. It needs no lock.
func (l *Loop) Go(f func(ctx context.Context)) {
	if l.ctx.Err() == nil {
		l.wg.Go(func() { f(l.ctx) })
	}
}

// After runs f under the lock after a delay, unless the loop closes first.
func (l *Loop) After(delay time.Duration, f func()) {
	l.Go(func(ctx context.Context) {
		if retry.Sleep(ctx, delay) {
			l.Do(f)
		}
	})
}

// Serial is like Go, but runs the functions of one tenant one at a time and in order. Requests to the registry use it,
// so that a name that is released and claimed again changes there in that order. Tenants do not wait for each other.
func (l *Loop) Serial(tenant yr.Tenant, f func(ctx context.Context)) {
	tenant = cmp.Or(tenant, yr.DefaultTenant)
	l.serialMu.Lock()
	defer l.serialMu.Unlock()
	if len(l.serial) == 0 {
		l.serial, l.serialIdle = map[yr.Tenant][]func(context.Context){}, make(chan struct{})
	}
	l.serial[tenant] = append(l.serial[tenant], f)
	if len(l.serial[tenant]) == 1 {
		l.Go(func(ctx context.Context) { l.runSerial(ctx, tenant) })
	}
}

func (l *Loop) runSerial(ctx context.Context, tenant yr.Tenant) {
	l.serialMu.Lock()
	defer l.serialMu.Unlock()
	for len(l.serial[tenant]) > 0 {
		f := l.serial[tenant][0]
		l.serialMu.Unlock()
		f(ctx)
		l.serialMu.Lock()
		l.serial[tenant][0] = nil
		l.serial[tenant] = l.serial[tenant][1:]
	}
	delete(l.serial, tenant)
	if len(l.serial) == 0 {
		close(l.serialIdle)
	}
}

// FlushSerial waits, without the lock, until Serial has no work left or ctx ends.
func (l *Loop) FlushSerial(ctx context.Context) {
	l.serialMu.Lock()
	idle := l.serialIdle
	l.serialMu.Unlock()
	if idle != nil {
		_ = l.Wait(ctx, idle) // Close cancels the rest
	}
}

// Wait receives from ready, without the lock. It fails if ctx ends or the loop closes first.
func (l *Loop) Wait(ctx context.Context, ready <-chan struct{}) error {
	select {
	case <-ready:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	case <-l.ctx.Done():
		return yr.E("node "+string(l.Node), yr.Communication, "the node is shutting down")
	}
}

// Poll checks a condition under the lock until it holds, ctx ends or the loop closes. It is called without the lock.
func (l *Loop) Poll(ctx context.Context, condition func() bool) {
	holds := func() bool {
		defer l.View().Unlock()
		return condition()
	}
	for !holds() && l.ctx.Err() == nil && ctx.Err() == nil {
		time.Sleep(5 * time.Millisecond)
	}
}

// BeginRecovery marks the daemon as restarted. No call is delivered until EndRecovery.
func (l *Loop) BeginRecovery() { l.recovering = true }

// Recovering reports whether the daemon is still rebuilding its state from the processes and nodes that survived.
func (l *Loop) Recovering() bool { return l.recovering }

// AfterRecovery runs f at the end of recovery, or now if there is none.
func (l *Loop) AfterRecovery(f func()) {
	if l.recovering {
		l.deferred = append(l.deferred, f)
	} else {
		f()
	}
}

// EndRecovery runs reconcile, and then the functions that have waited.
func (l *Loop) EndRecovery(reconcile func()) {
	l.recovering = false
	reconcile()
	for _, f := range l.deferred {
		f()
	}
	l.deferred = nil
}

// BeginShutdown marks the node as shutting down.
func (l *Loop) BeginShutdown() { l.closing = true }

// ShuttingDown reports whether BeginShutdown was called.
func (l *Loop) ShuttingDown() bool { return l.closing }

// Close cancels the background work and waits for it, without the lock.
func (l *Loop) Close() {
	l.cancel()
	l.wg.Wait()
}

// Freeze makes Do ignore all later events, because the shared memory is about to be unmapped. It takes the lock.
func (l *Loop) Freeze() {
	defer l.View().Unlock()
	l.frozen = true
}
