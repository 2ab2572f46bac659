package ownership

import (
	"context"
	"sync"

	"yr/pkg/durable"
	"yr/pkg/retry"
)

// itemOwnersPrefix and the key of a duty is the record of its owner.
const itemOwnersPrefix = "owners/"

// WorkItems are the records under a prefix, each of which stands for work that one node at a time sees through. The
// node that wrote one begins; others take over those whose owner is gone or drained. NewDuties, Open, Close.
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

// NewWorkItems makes them. run deletes the record when the work is done, and returns soon after its term has ended.
// What it writes has the fence as a condition.
func NewWorkItems(m *Member, prefix string, run func(term context.Context, item durable.Record, fence durable.Condition)) *WorkItems {
	d := &WorkItems{m: m, prefix: prefix, run: run, claimed: map[string]bool{}}
	d.ctx, d.cancel = context.WithCancel(context.Background())
	return d
}

// Open has the node look for duties that nobody has, whenever looks holds, and take those that it wants.
func (d *WorkItems) Open(enabled func() bool, accept func(context.Context, durable.Record) bool) {
	d.wg.Go(func() {
		for again := true; again; again = retry.Sleep(d.ctx, d.m.LeaseTTL/5) {
			if enabled() {
				d.claimOrphans(accept)
			}
		}
	})
}

// Close ends this node's terms, and waits for them as long as ctx lasts.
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

// Len is how many this node has.
func (d *WorkItems) Len() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return len(d.claimed)
}

// Claim has a duty seen through here, unless a node does that already.
func (d *WorkItems) Claim(key string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.claimed[key] || d.ctx.Err() != nil {
		return
	}
	d.claimed[key] = true
	d.wg.Go(func() {
		_ = d.m.Hold(d.ctx, Key{Name: itemOwnersPrefix + key}, func(term context.Context, own Owner) { // or a sweep finds it
			if item, found, _ := d.m.Records.Get(term, key); found {
				d.run(term, item, durable.Condition{Key: itemOwnersPrefix + key, Revision: own.Term})
			}
		})
		d.mu.Lock()
		defer d.mu.Unlock()
		delete(d.claimed, key)
	})
}
