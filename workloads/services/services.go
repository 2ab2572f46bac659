// Package services runs registered functions for requests: it queues them, keeps as many instances as
// the scheduler says, and pins sessions. It is an ordinary user of the Go client. DESIGN.md has the reasons.
package services

import (
	"context"
	"net"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"yr/pkg/durable"
	"yr/pkg/functions"
	"yr/pkg/telemetry"
	core "yr/pkg/yr"
	"yr/workloads/ownership"
	"yr/workloads/pool"
)

const (
	reconcileInterval = 50 * time.Millisecond // pools are looked at, while there are any
	claimInterval     = time.Second
	closeGrace        = 5 * time.Second // for requests that run when the node stops
)

// Options configure Services.
type Options struct {
	Member  *ownership.Member // a master starts the least instances of functions that nobody calls
	Owners  ownership.Network
	Workers *pool.Workers

	Registry *functions.Registry
	Records  durable.Store
	Scale    func(now time.Time, d *core.Demand) core.Scaling

	// Tunnels yields the connections that other nodes make with their Dial, to web applications here.
	Tunnels net.Listener
	Dial    func(ctx context.Context, address string) (net.Conn, error)

	Tracer *telemetry.Tracer // nil: nothing is traced
	Log    zerolog.Logger
}

// Services are the functions whose queues this node has. New, Open, Close.
type Services struct {
	opt      Options
	owners   *ownership.Table[core.URN] // by drafts
	workload pool.Workload
	ctx      context.Context
	cancel   context.CancelFunc
	wg       sync.WaitGroup // all goroutines but those of callers
	callers  sync.WaitGroup // requests that wait or run
	wake     chan struct{}  // there is a version
	acquired chan struct{}  // a function was handed to this node

	mu       sync.Mutex // of all below, and of all that they lead to
	closed   bool
	versions map[core.URN]*version
	lastPin  uint64          // the number of the last; those of an earlier owner are less
	failed   []failedRequest // the last requests that did
	started  map[core.URN]*startStats
	byToken  map[string]*instance
}

// New makes Services that take requests, and begin to keep time with Open.
func New(opt Options) *Services {
	s := &Services{
		opt: opt, wake: make(chan struct{}, 1), acquired: make(chan struct{}, 1), lastPin: uint64(time.Now().UnixMicro()),
		versions: map[core.URN]*version{}, started: map[core.URN]*startStats{}, byToken: map[string]*instance{},
	}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	s.owners = ownership.NewTable(opt.Member, ownership.TableOptions[core.URN]{
		Prefix: "services/owners/", Name: func(u core.URN) string { return string(u.Tenant) + "/" + u.Name },
		DrainBlocker: core.Remainder{What: "the queue of a service", Reason: "it moves when it has no sessions; `yr list services` shows which are here"},
		Pinned:       s.hasSessions, OnAcquired: func() { signal(s.acquired) }, Network: opt.Owners,
	})
	s.workload = pool.Workload{Ctx: s.ctx, WG: &s.wg, Arbiter: &opt.Workers.Arbiter, Replace: true, Do: func(f func()) {
		s.mu.Lock()
		defer s.mu.Unlock()
		f()
	}}
	return s
}

func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// Owners says which node the requests of a function's draft, and of all its versions, belong to.
func (s *Services) Owners() *ownership.Table[core.URN] { return s.owners }

// Member is this node as an owner.
func (s *Services) Member() *ownership.Member { return s.opt.Member }

// Open starts what goes on without requests.
func (s *Services) Open(context.Context) error {
	s.wg.Go(func() { s.owners.Run(s.ctx) })
	s.wg.Go(s.reconcileLoop)
	s.wg.Go(s.claimLoop)
	s.wg.Go(s.acceptTunnels)
	return nil
}

// Close refuses what waits, gives what runs a moment, and leaves all instances to the next owner.
func (s *Services) Close(ctx context.Context) error {
	s.mu.Lock()
	s.closed = true
	for _, v := range s.versions {
		v.close(errStopping, (*instance).Release)
	}
	s.mu.Unlock()
	grace, cancel := context.WithTimeout(ctx, closeGrace)
	defer cancel()
	ownership.Wait(grace, &s.callers)
	s.cancel()
	_ = s.opt.Tunnels.Close()
	ownership.Wait(ctx, &s.wg)
	return nil
}

// reconcileLoop lets time pass for the pools.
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

// claimLoop keeps this node the owner of what it serves, and has masters serve the functions that want
// instances although nobody calls them.
func (s *Services) claimLoop() {
	for s.ctx.Err() == nil {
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
		case <-time.After(claimInterval):
		}
	}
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
