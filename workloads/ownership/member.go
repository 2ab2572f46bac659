// Package ownership decides which node owns a key. Each daemon has one lease in the records. Ownership is a record attached to that lease,
// and the record's revision fences the owner's writes. Keys are handed over when a node drains, and taken over when its lease expires. See
// ../DESIGN.md.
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
	"yr/pkg/edition"
	"yr/pkg/retry"
	"yr/pkg/share"
	"yr/pkg/yr"
	"yr/workloads/internal/rpc"
)

const (
	// LeaseTTL matches the leader's timeout for node heartbeats.
	LeaseTTL = 5 * time.Second

	// presencePrefix, followed by a lease ID, is a key that exists while the lease is alive. Released versions read it.
	presencePrefix = "services/leases/"

	requestTimeout = 3 * time.Second
)

// Network connects the members of a cluster.
type Network = rpc.Network

// Options configure a Member.
type Options struct {
	Node     yr.Node
	Address  string // where other nodes reach this one
	Master   bool   // masters take over keys that have no owner and receive no requests
	Records  durable.Store
	Nodes    func(context.Context) ([]yr.NodeView, error)
	LeaseTTL time.Duration // defaults to LeaseTTL

	Shares *share.Shares // of the workloads' queues; may be nil

	// Require fails if a member is older than the release that a feature came with. It may be nil.
	Require func(feature, release string) error
}

// CheckEdition refuses an edition that is unknown, or that some node would ignore.
func (o *Options) CheckEdition(name string) error {
	e, err := edition.Parse(name)
	if err != nil || o.Require == nil || !edition.Oldest.Before(e) {
		return err
	}
	return o.Require("edition "+name, name)
}

// CheckServing refuses the settings for a service's bodies and files if some node would ignore them.
func (o *Options) CheckServing(s *yr.Service) error {
	needsBuffers := s.Buffer != nil && *s.Buffer
	if o.Require == nil || !needsBuffers && len(s.Files) == 0 {
		return nil
	}
	return o.Require("a service with buffer or files", "0.5")
}

// Member holds a daemon's lease and drain state, and acquires keys for it.
type Member struct {
	Options
	ctx    context.Context
	cancel context.CancelFunc
	wg     sync.WaitGroup

	granting singleflight.Group
	lease    atomic.Pointer[lease]

	draining    atomic.Bool
	held        atomic.Int32 // terms that Hold is running
	noSuccessor atomic.Bool  // no other master can take over those terms

	mu       sync.Mutex
	changed  chan struct{} // closed and replaced when lease or draining changes
	blockers []drainBlocker
}

// lease is a daemon's lease, with the time before which no other node can see it expire. This assumes that clock rates differ by less than
// 10%.
type lease struct {
	id    durable.Lease
	until time.Time
}

// New returns a Member. Its lease is granted on first use, so a cluster without workloads renews no leases.
func New(o Options) *Member {
	o.LeaseTTL = cmp.Or(o.LeaseTTL, LeaseTTL)
	m := &Member{Options: o, changed: make(chan struct{})}
	m.ctx, m.cancel = context.WithCancel(context.Background())
	m.lease.Store(&lease{})
	m.AddDrainBlocker(yr.Remainder{What: "its charge of tasks, jobs or asynchronous requests"}, func() bool { return m.held.Load() > 0 && !m.noSuccessor.Load() })
	return m
}

// Open starts the loop that renews the lease.
func (m *Member) Open(context.Context) error {
	m.wg.Go(func() {
		for wait := m.LeaseTTL / 5; retry.Sleep(m.ctx, wait); {
			wait = m.LeaseTTL / 5
			if m.renew() != nil {
				wait /= 10
			}
		}
	})
	return nil
}

// Close revokes the lease, which releases all keys.
func (m *Member) Close(ctx context.Context) error {
	m.cancel()
	m.wg.Wait()
	if l := m.lease.Swap(&lease{}); l.id != 0 {
		ctx, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		_ = m.Records.Revoke(ctx, l.id) // on failure, the lease expires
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

// Lease returns the daemon's lease, acquiring one if necessary.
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
		if err == nil && string(r.Value) == self { // left by a crashed daemon of this node, so there is no need to wait for its expiry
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

// CurrentLease returns the daemon's lease, or 0. The lease may have expired unnoticed.
func (m *Member) CurrentLease() durable.Lease { return m.lease.Load().id }

// ValidLease returns the daemon's lease, or 0 if it may have been expired for longer than grace.
//
// hot: twice for each call of an actor.
func (m *Member) ValidLease(grace time.Duration) durable.Lease {
	if l := m.lease.Load(); time.Since(l.until) < grace {
		return l.id
	}
	return 0
}

// LeaseExpired reports whether a daemon's lease is known to have ended.
func (m *Member) LeaseExpired(ctx context.Context, l durable.Lease) bool {
	_, found, err := m.Records.Get(ctx, presenceKey(l))
	return err == nil && !found
}

// SetDraining sets whether the node is draining. A draining node hands over its keys.
func (m *Member) SetDraining(draining bool) {
	if m.draining.Swap(draining) != draining {
		m.notify()
	}
}

// Draining reports whether the node is draining.
func (m *Member) Draining() bool { return m.draining.Load() }

// Changed returns a channel that is closed at the next change of the lease or the drain state.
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

// AddDrainBlocker keeps a drain from finishing while blocks returns true.
func (m *Member) AddDrainBlocker(description yr.Remainder, blocks func() bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.blockers = append(m.blockers, drainBlocker{description, blocks})
}

type drainBlocker struct {
	description yr.Remainder
	blocks      func() bool
}

// DrainBlockers lists the work that this node still has to hand over.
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

// successors returns the other ready nodes in random order, the permanent ones first.
func (m *Member) successors(ctx context.Context, mastersOnly bool) ([]yr.NodeView, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	nodes, err := m.Nodes(ctx)
	nodes = slices.DeleteFunc(nodes, func(n yr.NodeView) bool { return n.ID == m.Node || !n.State.AcceptsWork() || mastersOnly && !n.Master })
	rand.Shuffle(len(nodes), func(i, j int) { nodes[i], nodes[j] = nodes[j], nodes[i] })
	slices.SortStableFunc(nodes, func(a, b yr.NodeView) int { return cmp.Compare(a.Labels[yr.PoolLabel], b.Labels[yr.PoolLabel]) })
	return nodes, err
}

// Wait waits for a group until ctx ends.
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

// RevokeAll revokes the leases of all daemons, which releases all keys. A restored cluster calls it on its first start.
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
