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
	idleTimeout         = 30 * time.Second // an unused key is released, or evicted from the cache, after this time
	maxHandoverAttempts = 3                // nodes to try for each key
)

// TableOptions configure a Table.
type TableOptions[K comparable] struct {
	Prefix       string         // of the owner records
	Name         func(K) string // returns a key's record name, without Prefix
	Pinned       func(K) bool   // reports whether a key cannot be handed over at the moment
	DrainBlocker yr.Remainder   // describes this node's keys during a drain
	OnAcquired   func()         // called when a key is handed to this node; must not block
	Network      Network
}

// Table caches the owners of many keys. The first node to look up a key becomes its owner, and keeps the key until the node dies or drains,
// or the key goes unused.
type Table[K comparable] struct {
	m       *Member
	opt     TableOptions[K]
	peers   *rpc.Endpoint[handoverRequest[K], handoverResponse]
	lookups singleflight.Group

	noSuccessor atomic.Bool // no other node accepts this node's keys

	mu           sync.Mutex
	cache        map[K]*entry
	lastHandover time.Time
}

type entry struct {
	Owner
	lastUsed time.Time
}

// handoverRequest asks a node to claim a key that is free or still in Term.
type handoverRequest[K any] struct {
	Key  K
	Term durable.Revision
}

type handoverResponse struct {
	Owner Owner
	Lease durable.Lease
	Term  durable.Revision
}

// NewTable returns a node's table. The caller must call Run.
func NewTable[K comparable](m *Member, o TableOptions[K]) *Table[K] {
	t := &Table[K]{m: m, opt: o, cache: map[K]*entry{}}
	t.peers = rpc.New(o.Network, t.acceptHandover)
	m.AddDrainBlocker(o.DrainBlocker, func() bool { return t.OwnsAny() && !t.noSuccessor.Load() })
	return t
}

func (t *Table[K]) key(k K) Key { return Key{Name: t.opt.Prefix + t.opt.Name(k)} }

// Lookup returns the owner of a key, claiming the key if it is free. While the records are unavailable, it returns this node with no lease
// and no term.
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

// remember caches an owner unless a later one is cached, and returns the later of the two.
func (t *Table[K]) remember(k K, owner Owner) Owner {
	t.mu.Lock()
	defer t.mu.Unlock()
	if e := t.cache[k]; e != nil && e.Term > owner.Term {
		return e.Owner
	}
	t.cache[k] = &entry{owner, time.Now()}
	return owner
}

// Cached returns the cached owner of a key, or zero.
func (t *Table[K]) Cached(k K) Owner {
	t.mu.Lock()
	defer t.mu.Unlock()
	if e := t.cache[k]; e != nil {
		return e.Owner
	}
	return Owner{}
}

// Invalidate makes the next Lookup read the records, unless this node is the owner.
func (t *Table[K]) Invalidate(k K) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if e := t.cache[k]; e != nil && e.Node != t.m.Node {
		delete(t.cache, k)
	}
}

// handOver transfers a key to another node in one write, so that no request finds the key free.
func (t *Table[K]) handOver(ctx context.Context, k K, term durable.Revision) (Owner, bool) {
	nodes, err := t.m.successors(ctx, false)
	for _, n := range nodes[:min(len(nodes), maxHandoverAttempts)] {
		if s, err := t.peers.Call(ctx, n.Address, &handoverRequest[K]{k, term}); err == nil {
			s.Owner.Lease, s.Owner.Term = s.Lease, s.Term
			t.mu.Lock()
			t.lastHandover = time.Now()
			t.mu.Unlock()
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

// OwnsAny reports whether this node owns any key.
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

// Run maintains the table until ctx ends, and then releases this node's keys.
func (t *Table[K]) Run(ctx context.Context) {
	var serving sync.WaitGroup
	defer serving.Wait()
	defer t.peers.Close()
	serving.Go(t.peers.Serve)
	var watch termWatch
	defer watch.stop()
	changed, tick := t.m.Changed(), time.After(0)
	for ctx.Err() == nil {
		select {
		case <-ctx.Done():
			continue
		case c, open := <-watch.changes:
			watch.apply(c, open)
			continue
		case <-changed:
		case <-tick:
		}
		changed = t.m.Changed()
		t.releaseKeys(ctx)
		t.evictStale(ctx, &watch)
		tick = time.After(retry.UntilTick(t.m.LeaseTTL / 5))
	}
	for k, e := range t.owned() {
		if t.m.release(ctx, t.key(k), e.Owner) != nil {
			return // the remaining keys expire with the lease
		}
	}
}

// releaseKeys releases unused keys, and hands over the others if the node is draining.
func (t *Table[K]) releaseKeys(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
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

// HandOverAll transfers this node's keys before the node stops. It then waits for the other nodes to learn of the new owners,
// also of those from a drain just before, because a request forwarded here during shutdown would fail.
func (t *Table[K]) HandOverAll(ctx context.Context) {
	for k, e := range t.owned() {
		if ctx.Err() != nil || t.opt.Pinned(k) {
			continue
		}
		if owner, ok := t.handOver(ctx, k, e.Term); ok {
			t.remember(k, owner)
		}
	}
	t.mu.Lock()
	known := t.lastHandover.Add(t.m.LeaseTTL / 5 * 3 / 2) // longer than one tick of Run
	t.mu.Unlock()
	retry.Sleep(ctx, time.Until(known))
}

func (t *Table[K]) evict(k K, term durable.Revision) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if e := t.cache[k]; e != nil && e.Term == term {
		delete(t.cache, k)
	}
}

// evictStale evicts ended terms and unused remote owners from the cache. It keeps the watch running while the cache is not empty.
func (t *Table[K]) evictStale(ctx context.Context, watch *termWatch) {
	t.mu.Lock()
	maps.DeleteFunc(t.cache, func(_ K, e *entry) bool { return e.Node != t.m.Node && time.Since(e.lastUsed) >= idleTimeout })
	cached := maps.Clone(t.cache)
	t.mu.Unlock()
	if len(cached) == 0 {
		watch.stop()
		return
	}
	if watch.changes == nil && watch.start(ctx, t.m.Records, t.opt.Prefix) != nil {
		return // the next tick tries again
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	for k, e := range cached {
		stale := watch.ended(t.key(k).Name, e.Term)
		if e.Term == 0 { // Lookup fell back to this node, which lasts until the records respond again
			_, err := t.m.Owner(ctx, t.key(k))
			stale = err == nil
		}
		if stale {
			t.evict(k, e.Term)
		}
	}
}
