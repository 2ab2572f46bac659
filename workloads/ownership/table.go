package ownership

import (
	"context"
	"maps"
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
	idleTimeout         = 30 * time.Second // after which a key is given up, or its owner forgotten
	maxHandoverAttempts = 3                // nodes, to take one key
)

// TableOptions of a Table.
type TableOptions[K comparable] struct {
	Prefix       string         // of the records
	Name         func(K) string // of a key's record, behind Prefix
	Pinned       func(K) bool   // a key of this node cannot be handed over now
	DrainBlocker yr.Remainder   // how a drain names such keys
	OnAcquired   func()         // a key was handed to this node; it must not wait
	Network      Network
}

// Table is what one node knows of the owners of many keys. A key belongs to the first node that is asked for it, for as
// long as that lives, is not drained, and the key is used. NewTable, Run.
type Table[K comparable] struct {
	m       *Member
	opt     TableOptions[K]
	peers   *rpc.Endpoint[handoverRequest[K], handoverResponse]
	lookups singleflight.Group

	noSuccessor atomic.Bool // no other node takes the keys of this one

	mu    sync.Mutex
	cache map[K]*entry
}

type entry struct {
	Owner
	lastUsed time.Time
}

// handoverRequest asks a node to take a key that is free, or still in Term.
type handoverRequest[K any] struct {
	Key  K
	Term durable.Revision
}

type handoverResponse struct {
	Owner Owner
	Lease durable.Lease
	Term  durable.Revision
}

// NewTable makes the table of a node.
func NewTable[K comparable](m *Member, o TableOptions[K]) *Table[K] {
	t := &Table[K]{m: m, opt: o, cache: map[K]*entry{}}
	t.peers = rpc.New(o.Network, t.acceptHandover)
	m.AddDrainBlocker(o.DrainBlocker, func() bool { return t.OwnsAny() && !t.noSuccessor.Load() })
	return t
}

func (t *Table[K]) key(k K) Key { return Key{Name: t.opt.Prefix + t.opt.Name(k)} }

// Lookup returns the owner of a key. While the records do not answer this node stands in, without a lease and a term.
//
// hot: once per request.
func (t *Table[K]) Lookup(k K, now time.Time) Owner {
	t.mu.Lock()
	if e := t.cache[k]; e != nil {
		e.lastUsed = now
		t.mu.Unlock()
		return e.Owner
	}
	t.mu.Unlock()
	owner, _, _ := t.lookups.Do(t.opt.Name(k), func() (any, error) {
		ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
		defer cancel()
		owner, err := t.find(ctx, k)
		if err != nil {
			owner = Owner{Node: t.m.Node, Address: t.m.Address}
		}
		return t.remember(k, owner), nil
	})
	return owner.(Owner)
}

func (t *Table[K]) find(ctx context.Context, k K) (Owner, error) {
	if t.m.Draining() {
		if owner, err := t.m.Owner(ctx, t.key(k)); err != nil || owner.Node != "" && owner.Node != t.m.Node {
			return owner, err
		}
		if owner, ok := t.handOver(ctx, k, 0); ok {
			return owner, nil
		}
	}
	return t.m.claim(ctx, t.key(k), 0)
}

// remember returns the later one of an owner and what is known.
func (t *Table[K]) remember(k K, owner Owner) Owner {
	t.mu.Lock()
	defer t.mu.Unlock()
	if e := t.cache[k]; e != nil && e.Term > owner.Term {
		return e.Owner
	}
	t.cache[k] = &entry{owner, time.Now()}
	return owner
}

// Cached is the owner as far as this node knows without asking.
func (t *Table[K]) Cached(k K) Owner {
	t.mu.Lock()
	defer t.mu.Unlock()
	if e := t.cache[k]; e != nil {
		return e.Owner
	}
	return Owner{}
}

// Invalidate has the next Of ask the records, unless this node is the owner.
func (t *Table[K]) Invalidate(k K) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if e := t.cache[k]; e != nil && e.Node != t.m.Node {
		delete(t.cache, k)
	}
}

// handOver has another node become the owner, in one write: no request finds the key free.
func (t *Table[K]) handOver(ctx context.Context, k K, term durable.Revision) (Owner, bool) {
	nodes, err := t.m.successors(ctx, false)
	for _, n := range nodes[:min(len(nodes), maxHandoverAttempts)] {
		if s, err := t.peers.Call(ctx, n.Address, &handoverRequest[K]{k, term}); err == nil {
			s.Owner.Lease, s.Owner.Term = s.Lease, s.Term
			return s.Owner, true
		}
	}
	t.noSuccessor.Store(err == nil)
	return Owner{}, false
}

func (t *Table[K]) acceptHandover(ctx context.Context, h *handoverRequest[K]) (handoverResponse, error) {
	if t.m.Draining() {
		return handoverResponse{}, yr.E("node "+string(t.m.Node), yr.ResourceNotEnough, "it is being drained")
	}
	owner, err := t.m.claim(ctx, t.key(h.Key), h.Term)
	if err == nil {
		t.remember(h.Key, owner)
		t.opt.OnAcquired()
	}
	return handoverResponse{owner, owner.Lease, owner.Term}, err
}

// OwnsAny reports whether this node owns a key.
func (t *Table[K]) OwnsAny() bool { return len(t.owned()) > 0 }

func (t *Table[K]) owned() map[K]entry {
	t.mu.Lock()
	defer t.mu.Unlock()
	own := map[K]entry{}
	for k, e := range t.cache {
		if e.Node == t.m.Node && e.Lease != 0 {
			own[k] = *e
		}
	}
	return own
}

// Run keeps the table true until ctx ends, and gives everything up then.
func (t *Table[K]) Run(ctx context.Context) {
	var serving sync.WaitGroup
	defer serving.Wait()
	defer t.peers.Close()
	serving.Go(t.peers.Serve)
	for ctx.Err() == nil {
		changed := t.m.Changed()
		step, cancel := context.WithTimeout(ctx, requestTimeout)
		t.releaseKeys(step)
		t.refresh(step)
		cancel()
		select {
		case <-ctx.Done():
		case <-changed:
		case <-time.After(t.m.LeaseTTL / 5):
		}
	}
	for k, e := range t.owned() {
		if t.m.release(ctx, t.key(k), e.Owner) != nil {
			return // the rest goes with the lease
		}
	}
}

// releaseKeys frees what nobody asks for, and hands over what a drained node has.
func (t *Table[K]) releaseKeys(ctx context.Context) {
	if !t.m.Draining() {
		t.noSuccessor.Store(false)
	}
	for k, e := range t.owned() {
		switch {
		case ctx.Err() != nil:
		case time.Since(e.lastUsed) >= idleTimeout:
			if t.m.release(ctx, t.key(k), e.Owner) == nil {
				t.evict(k, e.Term)
			}
		case t.m.Draining() && !t.opt.Pinned(k):
			if owner, ok := t.handOver(ctx, k, e.Term); ok {
				t.remember(k, owner)
			}
		}
	}
}

// HandOverAll gives this node's keys to other nodes before it stops. If one has moved, it returns when the other nodes
// have read the new owner: a request that they passed on while this node closes its connections would fail.
func (t *Table[K]) HandOverAll(ctx context.Context) {
	moved := false
	for k, e := range t.owned() {
		if ctx.Err() != nil || t.opt.Pinned(k) {
			continue
		}
		if owner, ok := t.handOver(ctx, k, e.Term); ok {
			t.remember(k, owner)
			moved = true
		}
	}
	if moved {
		retry.Sleep(ctx, t.m.LeaseTTL/5*3/2) // more than a round of Run
	}
}

func (t *Table[K]) evict(k K, term durable.Revision) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if e := t.cache[k]; e != nil && e.Term == term {
		delete(t.cache, k)
	}
}

// refresh forgets the owners that the records no longer name, and other nodes that nobody asks for.
func (t *Table[K]) refresh(ctx context.Context) {
	t.mu.Lock()
	maps.DeleteFunc(t.cache, func(_ K, e *entry) bool { return e.Node != t.m.Node && time.Since(e.lastUsed) >= idleTimeout })
	before := maps.Clone(t.cache)
	t.mu.Unlock()
	if len(before) == 0 {
		return
	}
	terms := map[string]durable.Revision{}
	for r, err := range durable.All(ctx, t.m.Records, t.opt.Prefix) {
		if err != nil {
			return
		}
		terms[r.Key] = r.Revision
	}
	for k, e := range before {
		if e.Term == 0 || terms[t.key(k).Name] != e.Term {
			t.evict(k, e.Term)
		}
	}
}
