// Package ownership says which node is in charge of a key. A daemon has one lease in the records; what it owns is a
// record under that lease, whose revision fences its writes. It is handed over when its node is drained, and taken
// over when the lease has ended. ../DESIGN.md has the reasons.
package ownership

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/singleflight"

	"yr/pkg/durable"
	"yr/pkg/retry"
	"yr/pkg/yr"
	"yr/workloads/internal/rpc"
)

const (
	// LeaseTTL is as long as the leader waits for a silent node.
	LeaseTTL = 5 * time.Second

	// presencePrefix and a lease is the record by which others see that it lasts. Released versions look there.
	presencePrefix = "services/leases/"

	requestTimeout = 3 * time.Second
)

// Network is the connections between the members of a cluster.
type Network = rpc.Network

// Options of a Member.
type Options struct {
	Node     yr.Node
	Address  string // where other nodes reach this one
	Master   bool   // it takes over what nobody owns and nobody asks for
	Records  durable.Store
	Nodes    func(context.Context) ([]yr.NodeView, error)
	LeaseTTL time.Duration // 0: LeaseTime
}

// Member is a daemon as an owner. New, Open, Close.
type Member struct {
	Options
	ctx    context.Context
	cancel context.CancelFunc
	wg     sync.WaitGroup

	granting singleflight.Group
	lease    atomic.Pointer[lease]

	draining    atomic.Bool
	held        atomic.Int32 // terms of Hold
	noSuccessor atomic.Bool  // no other master could take them

	mu       sync.Mutex
	changed  chan struct{} // closed and replaced when the lease or leaving changes
	blockers []drainBlocker
}

// lease is a daemon's, and until when no other node can find it ended. That assumes clocks whose rates differ by less than a tenth.
type lease struct {
	id    durable.Lease
	until time.Time
}

// New makes a Member without a lease: a cluster that has no workloads pays for none.
func New(o Options) *Member {
	o.LeaseTTL = cmp.Or(o.LeaseTTL, LeaseTTL)
	m := &Member{Options: o, changed: make(chan struct{})}
	m.ctx, m.cancel = context.WithCancel(context.Background())
	m.lease.Store(&lease{})
	m.AddDrainBlocker(yr.Remainder{What: "its charge of tasks, jobs or asynchronous requests"}, func() bool { return m.held.Load() > 0 && !m.noSuccessor.Load() })
	return m
}

// Open has the lease renewed, once there is one.
func (m *Member) Open(context.Context) error {
	m.wg.Go(func() {
		for wait := m.LeaseTTL / 5; retry.Sleep(m.ctx, wait); {
			if wait = m.LeaseTTL / 5; m.renew() != nil {
				wait /= 10
			}
		}
	})
	return nil
}

// Close gives up all that the daemon owns.
func (m *Member) Close(ctx context.Context) error {
	m.cancel()
	m.wg.Wait()
	if l := m.lease.Swap(&lease{}); l.id != 0 {
		ctx, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		_ = m.Records.Revoke(ctx, l.id) // or it runs out
	}
	return nil
}

func (m *Member) leaseDeadline() time.Time { return time.Now().Add(m.LeaseTTL * 9 / 10) }

func (m *Member) renew() error {
	next := lease{m.CurrentLease(), m.leaseDeadline()}
	if next.id == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(m.ctx, m.LeaseTTL)
	defer cancel()
	err := m.Records.Renew(ctx, next.id)
	if err == nil {
		m.lease.Store(&next)
	} else if errors.Is(err, durable.ErrLeaseGone) {
		m.lease.Store(&lease{})
		m.notify()
	}
	return err
}

// Lease returns the daemon's lease, which is granted if it has none.
func (m *Member) Lease(ctx context.Context) (durable.Lease, error) {
	if id := m.CurrentLease(); id != 0 {
		return id, nil
	}
	select {
	case granted := <-m.granting.DoChan("", m.grant):
		return granted.Val.(durable.Lease), granted.Err
	case <-ctx.Done():
		return 0, ctx.Err()
	}
}

func (m *Member) grant() (any, error) {
	if id := m.CurrentLease(); id != 0 {
		return id, nil
	}
	ctx, cancel := context.WithTimeout(m.ctx, m.LeaseTTL)
	defer cancel()
	self := string(m.Node) + " " + m.Address
	for r, err := range durable.All(ctx, m.Records, presencePrefix) {
		if err == nil && string(r.Value) == self { // of a daemon that has crashed: nobody needs to wait for it
			_ = m.Records.Revoke(ctx, r.Lease)
		}
	}
	until := m.leaseDeadline()
	id, err := m.Records.Grant(ctx, m.LeaseTTL)
	if err == nil {
		_, err = m.Records.Apply(ctx, durable.Txn{Do: []durable.Write{{Key: presenceKey(id), Value: []byte(self), Lease: id}}})
	}
	if err != nil {
		return durable.Lease(0), err
	}
	m.lease.Store(&lease{id, until})
	m.notify()
	return id, nil
}

func presenceKey(l durable.Lease) string { return presencePrefix + strconv.FormatUint(uint64(l), 10) }

// CurrentLease is the lease as far as this daemon knows; 0 if it has none.
func (m *Member) CurrentLease() durable.Lease { return m.lease.Load().id }

// ValidLease is the lease if no other node can have found it ended for longer than slack; else 0.
//
// hot: twice for each call of an actor.
func (m *Member) ValidLease(grace time.Duration) durable.Lease {
	if l := m.lease.Load(); time.Since(l.until) < grace {
		return l.id
	}
	return 0
}

// LeaseExpired reports whether the daemon that had a lease is known to have it no more.
func (m *Member) LeaseExpired(ctx context.Context, l durable.Lease) bool {
	_, found, err := m.Records.Get(ctx, presenceKey(l))
	return err == nil && !found
}

// SetDraining says whether the node is being drained: then it hands over what it owns.
func (m *Member) SetDraining(draining bool) {
	if m.draining.Swap(draining) != draining {
		m.notify()
	}
}

// Draining is what SetLeaving said.
func (m *Member) Draining() bool { return m.draining.Load() }

// Changed is closed at the next change of the lease, or of Leaving.
func (m *Member) Changed() <-chan struct{} {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.changed
}

func (m *Member) notify() {
	m.mu.Lock()
	defer m.mu.Unlock()
	close(m.changed)
	m.changed = make(chan struct{})
}

// AddDrainBlocker has a drain go on for as long as unmoved holds, and name what it waits for.
func (m *Member) AddDrainBlocker(description yr.Remainder, blocks func() bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.blockers = append(m.blockers, drainBlocker{description, blocks})
}

type drainBlocker struct {
	description yr.Remainder
	blocks      func() bool
}

// DrainBlockers are what this node has yet to hand over, and can.
func (m *Member) DrainBlockers() (left []yr.Remainder) {
	m.mu.Lock()
	blockers := m.blockers
	m.mu.Unlock()
	for _, d := range blockers {
		if d.blocks() {
			left = append(left, d.description)
		}
	}
	return left
}

// Drained reports whether the node is being drained, and has none.
func (m *Member) Drained() bool { return m.Draining() && len(m.DrainBlockers()) == 0 }

// successors are the other nodes that take work, in any order.
func (m *Member) successors(ctx context.Context, mastersOnly bool) ([]yr.NodeView, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	nodes, err := m.Nodes(ctx)
	nodes = slices.DeleteFunc(nodes, func(n yr.NodeView) bool { return n.ID == m.Node || n.State != "ready" || mastersOnly && !n.Master })
	rand.Shuffle(len(nodes), func(i, j int) { nodes[i], nodes[j] = nodes[j], nodes[i] }) //nolint:gosec // no secret
	return nodes, err
}

// Pause waits, and reports whether ctx still lives.
func Pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
	return ctx.Err() == nil
}

// Wait waits for goroutines as long as ctx lasts.
func Wait(ctx context.Context, group *sync.WaitGroup) {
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

// RevokeAll ends the leases of all daemons, and so frees all that they own. It is for the first start of a restored cluster.
func RevokeAll(ctx context.Context, records durable.Store) error {
	for r, err := range durable.All(ctx, records, presencePrefix) {
		if err == nil {
			err = records.Revoke(ctx, r.Lease)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
