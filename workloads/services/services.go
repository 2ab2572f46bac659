// Package services serves requests to registered functions. It queues requests, scales instances as the scheduler decides, and pins
// sessions. It uses its node through the Go client. See DESIGN.md.
package services

import (
	"context"
	"maps"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"yr/pkg/durable"
	"yr/pkg/functions"
	"yr/pkg/retry"
	"yr/pkg/telemetry"
	core "yr/pkg/yr"
	"yr/workloads/ownership"
	"yr/workloads/pool"
	"yr/workloads/services/ports"
)

const (
	reconcileInterval = 50 * time.Millisecond // while any version is active
	claimInterval     = time.Second
)

// CloseGrace is how long a stopping node waits for the requests that it runs or has forwarded.
const CloseGrace = 5 * time.Second

// Options configure Services.
type Options struct {
	AllContained bool // every instance runs in a container
	// DialContainer connects to an address inside the container of an instance on this node. nil: there are no containers.
	DialContainer func(ctx context.Context, instance, network, address string) (net.Conn, error)

	Member  *ownership.Member // masters start the minimum instances of functions that receive no requests
	Owners  ownership.Network
	Workers *pool.Workers

	Registry *functions.Registry
	Records  durable.Store
	Ports    *ports.Ports // nil: this node assigns no ports to web applications
	Scale    func(now time.Time, d *core.Demand) core.Scaling

	// Tunnels accepts the connections that other nodes open with Dial, to reach web applications on this node.
	Tunnels net.Listener
	Dial    func(ctx context.Context, address string) (net.Conn, error)

	Tracer *telemetry.Tracer // nil disables tracing
	Log    zerolog.Logger
}

// Services runs the queues and instances of the functions that this node owns.
type Services struct {
	opt      Options
	owners   *ownership.Table[core.URN] // keyed by the draft's URN
	workload pool.Workload
	ctx      context.Context
	cancel   context.CancelFunc
	wg       sync.WaitGroup // background goroutines
	callers  sync.WaitGroup // requests that hold a slot
	wake     chan struct{}  // a version has become active
	acquired chan struct{}  // a function was handed to this node
	outcomes sync.Map       // *recentOutcomes by core.URN

	lastAcquired atomic.Pointer[time.Time] // when a function was last handed to this node

	mu       sync.Mutex // guards the fields below, and everything reachable from them
	closed   bool
	versions map[core.URN]*version
	lastPin  uint64          // starts at the current time, to exceed the pin numbers of earlier owners
	failed   []failedRequest // the most recent failures
	started  map[core.URN]*startStats
	byToken  map[string]*instance
}

// New returns a Services that accepts requests. Timeouts and periodic scaling start with Open.
func New(opt Options) *Services {
	s := &Services{
		opt: opt, wake: make(chan struct{}, 1), acquired: make(chan struct{}, 1), lastPin: uint64(time.Now().UnixMicro()),
		versions: map[core.URN]*version{}, started: map[core.URN]*startStats{}, byToken: map[string]*instance{},
	}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	s.owners = ownership.NewTable(opt.Member, ownership.TableOptions[core.URN]{
		Prefix: "services/owners/", Name: func(u core.URN) string { return string(u.Tenant) + "/" + u.Name },
		DrainBlocker: core.Remainder{What: "the queue of a service", Reason: "it moves when it has no sessions; `yr list services` shows which are here"},
		Pinned:       s.hasSessions, OnAcquired: s.onAcquired, Network: opt.Owners,
	})
	s.workload = pool.Workload{Ctx: s.ctx, WG: &s.wg, Arbiter: &opt.Workers.Arbiter, Replace: true, Do: func(f func()) {
		s.mu.Lock()
		defer s.mu.Unlock()
		f()
	}}
	return s
}

func (s *Services) onAcquired() {
	s.lastAcquired.Store(new(time.Now()))
	signal(s.acquired)
}

func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// Owners maps a function's draft to the node that serves all versions of the function.
func (s *Services) Owners() *ownership.Table[core.URN] { return s.owners }

// Member returns this node's ownership state.
func (s *Services) Member() *ownership.Member { return s.opt.Member }

// Open starts the background loops.
func (s *Services) Open(context.Context) error {
	s.wg.Go(func() { s.owners.Run(s.ctx) })
	s.wg.Go(s.reconcileLoop)
	s.wg.Go(s.claimLoop)
	s.wg.Go(s.acceptTunnels)
	return nil
}

// Close rejects waiting requests, gives running requests CloseGrace to finish,
// and releases all instances to the next owner.
func (s *Services) Close(ctx context.Context) error {
	s.mu.Lock()
	s.closed = true
	for _, v := range s.versions {
		v.close(errStopping, (*instance).Release)
	}
	s.mu.Unlock()
	grace, cancel := context.WithTimeout(ctx, CloseGrace)
	defer cancel()
	ownership.Wait(grace, &s.callers)
	s.cancel()
	_ = s.opt.Tunnels.Close()
	ownership.Wait(ctx, &s.wg)
	return nil
}

// reconcileLoop applies timeouts and scales the pools periodically.
func (s *Services) reconcileLoop() {
	for s.ctx.Err() == nil {
		var again <-chan time.Time
		s.mu.Lock()
		now := time.Now()
		for _, v := range s.versions {
			v.reconcile(now)
		}
		if len(s.versions) > 0 {
			again = time.After(reconcileInterval)
		}
		s.mu.Unlock()
		select {
		case <-s.ctx.Done():
		case <-s.wake:
		case <-again:
		}
	}
}

// claimLoop keeps this node's ownership of its active functions from going idle. On masters, it also claims functions that need warm
// instances but receive no requests.
func (s *Services) claimLoop() {
	var cleaned time.Time
	for s.ctx.Err() == nil {
		if time.Since(cleaned) >= time.Minute {
			s.forgetUnused()
			cleaned = time.Now()
		}
		changed := s.opt.Registry.Changed()
		wanted := s.opt.Registry.Warm()
		s.mu.Lock()
		for u := range wanted {
			if !s.opt.Member.Master && s.owners.Cached(u.Draft()).Node != s.opt.Member.Node {
				delete(wanted, u)
			}
		}
		for u, v := range s.versions {
			wanted[u] = v.f
		}
		s.mu.Unlock()
		for u, f := range wanted {
			if s.ctx.Err() == nil {
				s.setOwned(u, f, s.owners.Lookup(u.Draft(), time.Now()).Node == s.opt.Member.Node)
			}
		}
		select {
		case <-s.ctx.Done():
		case <-changed:
		case <-s.acquired:
		case <-time.After(retry.UntilTick(claimInterval)):
		}
	}
}

// forgetUnused drops the statistics of removed versions, and the outcomes that no longer count.
func (s *Services) forgetUnused() {
	for u, recent := range s.outcomes.Range {
		if f := s.opt.Registry.Get(u.(core.URN)); f == nil || recent.(*recentOutcomes).sum(f.Revision, time.Now()) == (outcomes{}) {
			s.outcomes.Delete(u)
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.started, func(u core.URN, _ *startStats) bool { return s.opt.Registry.Get(u) == nil })
}

func (s *Services) setOwned(u core.URN, f *core.Function, owned bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !owned && s.versions[u] == nil {
		return
	}
	if v, err := s.version(u, f); err == nil {
		v.ownedElsewhere = !owned
	}
}
