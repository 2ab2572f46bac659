package ownership

import (
	"context"
	"sync"

	"yr/pkg/durable"
	"yr/pkg/retry"
)

// itemOwnersPrefix, followed by a work item's key, is the key of the item's owner record.
const itemOwnersPrefix = "owners/"

// WorkItems runs each record under a prefix on one node at a time. The node that writes an item claims it first. Other nodes take over
// items whose owner has died or is draining.
type WorkItems struct {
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
	d := &WorkItems{m: m, prefix: prefix, run: run, claimed: map[string]bool{}}
	d.ctx, d.cancel = context.WithCancel(context.Background())
	return d
}

// Open starts a periodic scan for items without an owner. The scan runs while enabled returns true, and claims the items that accept
// approves.
func (d *WorkItems) Open(enabled func() bool, accept func(context.Context, durable.Record) bool) {
	d.wg.Go(func() {
		for again := true; again; again = retry.Sleep(d.ctx, d.m.LeaseTTL/5) {
			if enabled() {
				d.claimOrphans(accept)
			}
		}
	})
}

// Close ends this node's terms, and waits for them until ctx ends.
func (d *WorkItems) Close(ctx context.Context) {
	d.mu.Lock()
	d.cancel()
	d.mu.Unlock()
	Wait(ctx, &d.wg)
}

func (d *WorkItems) claimOrphans(accept func(context.Context, durable.Record) bool) {
	ctx, cancel := context.WithTimeout(d.ctx, requestTimeout)
	defer cancel()
	free := map[string]durable.Record{}
	for r, err := range durable.All(ctx, d.m.Records, d.prefix) {
		if err == nil {
			free[r.Key] = r
		}
	}
	if len(free) == 0 {
		return
	}
	for r, err := range durable.All(ctx, d.m.Records, itemOwnersPrefix+d.prefix) {
		if err != nil {
			return
		}
		if o, _ := (Key{}).decode(r); o.Node != d.m.Node {
			delete(free, r.Key[len(itemOwnersPrefix):])
		}
	}
	for key, r := range free {
		if accept(ctx, r) {
			d.Claim(key)
		}
	}
}

// Len returns the number of items that this node has claimed.
func (d *WorkItems) Len() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return len(d.claimed)
}

// Claim runs an item on this node, unless the item already has an owner.
func (d *WorkItems) Claim(key string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.claimed[key] || d.ctx.Err() != nil {
		return
	}
	d.claimed[key] = true
	d.wg.Go(func() {
		_ = d.m.Hold(d.ctx, Key{Name: itemOwnersPrefix + key}, func(term context.Context, own Owner) { // on failure, claimOrphans finds the item
			if item, found, _ := d.m.Records.Get(term, key); found {
				d.run(term, item, durable.Condition{Key: itemOwnersPrefix + key, Revision: own.Term})
			}
		})
		d.mu.Lock()
		defer d.mu.Unlock()
		delete(d.claimed, key)
	})
}
