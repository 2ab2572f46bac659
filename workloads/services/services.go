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
	core "yr/pkg/yr"
	"yr/sdk/go/session"
	"yr/workloads/services/owners"
)

const (
	tendEvery  = 50 * time.Millisecond // pools are looked at, while there are any
	claimEvery = time.Second
	closeGrace = 5 * time.Second // for requests that run when the node stops
)

// Options configure Services.
type Options struct {
	Node    core.Node
	Address string // where other nodes reach this one
	Master  bool   // it starts the least instances of functions that nobody calls

	Agent    session.Node
	Registry *functions.Registry
	Records  durable.Store
	Scale    func(now time.Time, d *core.Demand) core.Scaling

	// Tunnels yields the connections that other nodes make with their Dial, to web applications here.
	Tunnels net.Listener
	Dial    func(ctx context.Context, address string) (net.Conn, error)
	Nodes   func(context.Context) ([]core.NodeView, error)

	Log zerolog.Logger
}

// Services are the functions whose queues this node has. New, Open, Close.
type Services struct {
	opt     Options
	owners  *owners.Table
	life    context.Context
	end     context.CancelFunc
	working sync.WaitGroup // all goroutines but those of callers
	callers sync.WaitGroup // requests that wait or run
	wake    chan struct{}  // there is a version

	mu       sync.Mutex // of all below, and of all that they lead to
	closed   bool
	versions map[core.URN]*version
	starving map[*pool]struct{} // they have a queue and no instance, and found no room
	pins     uint64             // that there were
	failed   []failedRequest    // the last requests that did
	started  map[core.URN]*starts
}

// New makes Services that take requests, and begin to keep time with Open.
func New(opt Options) *Services {
	s := &Services{
		opt: opt, owners: owners.New(opt.Records, opt.Node, opt.Address), wake: make(chan struct{}, 1),
		versions: map[core.URN]*version{}, starving: map[*pool]struct{}{}, started: map[core.URN]*starts{},
	}
	s.life, s.end = context.WithCancel(context.Background())
	return s
}

// Owners says which node a request belongs to.
func (s *Services) Owners() *owners.Table { return s.owners }

// Open starts what goes on without requests.
func (s *Services) Open(context.Context) error {
	s.working.Go(func() { s.owners.Run(s.life) })
	s.working.Go(s.tend)
	s.working.Go(s.claim)
	s.working.Go(s.acceptTunnels)
	return nil
}

// Close refuses what waits, gives what runs a moment, and ends all instances.
func (s *Services) Close(ctx context.Context) error {
	s.mu.Lock()
	s.closed = true
	for _, v := range s.versions {
		v.end(errStopping)
	}
	s.mu.Unlock()
	grace, cancel := context.WithTimeout(ctx, closeGrace)
	defer cancel()
	await(grace, &s.callers)
	s.end()
	_ = s.opt.Tunnels.Close()
	await(ctx, &s.working)
	return nil
}

func await(ctx context.Context, group *sync.WaitGroup) {
	done := make(chan struct{})
	go func() {
		group.Wait()
		close(done)
	}()
	select {
	case <-done:
	case <-ctx.Done():
	}
}

// tend lets time pass for the pools.
func (s *Services) tend() {
	for s.life.Err() == nil {
		var again <-chan time.Time
		s.mu.Lock()
		now := time.Now()
		for _, v := range s.versions {
			v.tend(now)
		}
		if len(s.versions) > 0 {
			again = time.After(tendEvery)
		}
		s.mu.Unlock()
		select {
		case <-s.life.Done():
		case <-s.wake:
		case <-again:
		}
	}
}

// claim keeps this node the owner of what it serves, and has masters serve the functions that want
// instances although nobody calls them.
func (s *Services) claim() {
	for s.life.Err() == nil {
		changed := s.opt.Registry.Changed()
		wanted := s.opt.Registry.Warm()
		s.mu.Lock()
		for u := range wanted {
			if !s.opt.Master && !s.owners.Has(u) {
				delete(wanted, u)
			}
		}
		for u, v := range s.versions {
			wanted[u] = v.f
		}
		s.mu.Unlock()
		for u, f := range wanted {
			if s.life.Err() == nil {
				s.setOwned(u, f, s.owners.Of(u, time.Now()).Node == s.opt.Node)
			}
		}
		select {
		case <-s.life.Done():
		case <-changed:
		case <-time.After(claimEvery):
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
		v.foreign = !owned
	}
}
