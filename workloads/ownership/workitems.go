package ownership

import (
	"context"
	"sync"

	"yr/pkg/durable"
	"yr/pkg/retry"
	"yr/pkg/share"
	"yr/pkg/yr"
)

// itemOwnersPrefix, followed by a work item's key, is the key of the item's owner record.
const itemOwnersPrefix = "owners/"

// WorkItems runs each record under a prefix on one node at a time. The node that writes an item claims it first. Other nodes take over
// items whose owner has died or is draining.
type WorkItems struct {
	// Meter counts the claimed items by tenant, and TenantOf reads the tenant of an item. Set both before Open, or neither.
	Meter    *share.Meter
	TenantOf func(item durable.Record) yr.Tenant

	m      *Member
	prefix string
	run    func(term context.Context, item durable.Record, fence durable.Condition)

	ctx    context.Context
	cancel context.CancelFunc
	wg     sync.WaitGroup

	mu      sync.Mutex
	claimed map[string]bool
}

// NewWorkItems returns the work items under prefix. run must make its writes conditional on fence, delete the item's record when the work
// is done, and return promptly when the term ends.
func NewWorkItems(m *Member, prefix string, run func(term context.Context, item durable.Record, fence durable.Condition)) *WorkItems {
	w := &WorkItems{m: m, prefix: prefix, run: run, claimed: map[string]bool{}}
	w.TenantOf = func(durable.Record) yr.Tenant { return "" }
	w.ctx, w.cancel = context.WithCancel(context.Background())
	return w
}

// Open starts a periodic scan for items without an owner. The scan runs while enabled returns true, and claims the items that accept
// approves.
func (w *WorkItems) Open(enabled func() bool, accept func(context.Context, durable.Record) bool) {
	w.wg.Go(func() {
		for again := true; again; again = retry.Sleep(w.ctx, w.m.LeaseTTL/5) {
			if enabled() {
				w.claimOrphans(accept)
			}
		}
	})
}

// Close ends this node's terms, and waits for them until ctx ends.
func (w *WorkItems) Close(ctx context.Context) {
	w.mu.Lock()
	w.cancel()
	w.mu.Unlock()
	Wait(ctx, &w.wg)
}

func (w *WorkItems) claimOrphans(accept func(context.Context, durable.Record) bool) {
	ctx, cancel := context.WithTimeout(w.ctx, requestTimeout)
	defer cancel()
	free := map[string]durable.Record{}
	for r, err := range durable.All(ctx, w.m.Records, w.prefix) {
		if err == nil {
			free[r.Key] = r
		}
	}
	if len(free) == 0 {
		return
	}
	for r, err := range durable.All(ctx, w.m.Records, itemOwnersPrefix+w.prefix) {
		if err != nil {
			return
		}
		if o, _ := (Key{}).decode(r); o.Node != w.m.Node {
			delete(free, r.Key[len(itemOwnersPrefix):])
		}
	}
	for key, r := range free {
		if !w.has(key) && accept(ctx, r) {
			w.Claim(key, w.TenantOf(r))
		}
	}
}

func (w *WorkItems) has(key string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.claimed[key]
}

// Len returns the number of items that this node has claimed.
func (w *WorkItems) Len() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.claimed)
}

// Claim runs an item on this node, unless the item already has an owner.
func (w *WorkItems) Claim(key string, tenant yr.Tenant) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.claimed[key] || w.ctx.Err() != nil {
		return
	}
	w.claimed[key] = true
	w.Meter.Add(tenant, 1)
	w.wg.Go(func() {
		defer w.Meter.Add(tenant, -1)
		_ = w.m.Hold(w.ctx, Key{Name: itemOwnersPrefix + key}, func(term context.Context, own Owner) { // on failure, claimOrphans finds the item
			if item, found, _ := w.m.Records.Get(term, key); found {
				w.run(term, item, durable.Condition{Key: itemOwnersPrefix + key, Revision: own.Term})
			}
		})
		w.mu.Lock()
		defer w.mu.Unlock()
		delete(w.claimed, key)
	})
}
