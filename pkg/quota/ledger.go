package quota

import (
	"bytes"
	"context"
	"encoding/json"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"yr/pkg/durable"
	"yr/pkg/retry"
	"yr/pkg/yr"
)

// Each node keeps one record with the limits of its file and its workers of tenants that have limits, and
// follows the records of the others. A node admits workers by that picture, which may be a moment old. When two nodes
// admit at once, the newest workers are evicted. A cluster without a file writes nothing.

const (
	prefix = "quota/" // NODE: a report as JSON

	tick     = 200 * time.Millisecond
	renewal  = 3 * time.Second
	lifetime = 10 * time.Second // of the report of a node that is gone
)

// Node is the node whose workers a Ledger counts.
type Node interface {
	// Running lists the workers that run here and are not ending.
	Running() []Worker
	// EvictWorker ends one of them.
	EvictWorker(id yr.ID, why string)
}

// Options configure a Ledger.
type Options struct {
	Self    yr.Node
	Limits  map[yr.Tenant]Limits // of this node's file
	Records durable.Store
	Node    Node
}

// Ledger enforces the quotas on one node. It is safe for concurrent use.
type Ledger struct {
	opt     Options
	picture atomic.Pointer[picture]
	changed chan struct{}
	stop    context.CancelFunc
	running sync.WaitGroup

	mu      sync.Mutex
	others  map[string]report       // by their keys
	cooling map[yr.Tenant]time.Time // until when, after evictions on this node
	written []byte                  // nil: this node has no record; of the goroutine that publishes
}

type report struct {
	Limits  map[yr.Tenant]Limits    `json:"limits,omitempty"`
	Workers []Worker                `json:"workers,omitempty"`
	Cooling map[yr.Tenant]time.Time `json:"cooling,omitempty"`
}

// picture has the tenants with limits. It is replaced, never changed.
type picture map[yr.Tenant]*account

type account struct {
	limits    Limits
	elsewhere []Worker
	cooling   time.Time
}

// New makes a Ledger that knows this node's limits.
func New(o Options) *Ledger {
	l := &Ledger{opt: o, changed: make(chan struct{}, 1), others: map[string]report{}, cooling: map[yr.Tenant]time.Time{}}
	l.update(func() {})
	return l
}

// Open starts sharing the use, and evicting.
func (l *Ledger) Open(context.Context) error {
	life, stop := context.WithCancel(context.Background())
	l.stop = stop
	l.running.Go(func() { l.follow(life) })
	l.running.Go(func() { l.enforce(life) })
	return nil
}

// Close withdraws this node's report.
func (l *Ledger) Close(ctx context.Context) error {
	if l.stop != nil {
		l.stop()
	}
	if l.running.Wait(); l.written != nil {
		ctx, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		_ = durable.Delete(ctx, l.opt.Records, l.key()) // or it runs out
	}
	return nil
}

// Admit returns nil if a tenant may start a worker. here is asked only for a tenant with limits. It does not block.
func (l *Ledger) Admit(tenant yr.Tenant, need Use, here func() Use) *Refusal {
	a := (*l.picture.Load())[tenant]
	if a == nil {
		return nil
	}
	used := here()
	for _, w := range a.elsewhere {
		used = used.Plus(w.Use)
	}
	return a.limits.Admit(tenant, used, need, time.Until(a.cooling))
}

func (l *Ledger) key() string { return prefix + string(l.opt.Self) }

// update makes a change under the lock, and draws the picture again.
func (l *Ledger) update(change func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	change()
	p := picture{}
	reports := append(slices.Collect(maps.Values(l.others)), report{Limits: l.opt.Limits, Cooling: l.cooling})
	for _, r := range reports {
		for tenant, limits := range r.Limits {
			if p[tenant] == nil {
				p[tenant] = &account{limits: limits}
			}
			p[tenant].limits = p[tenant].limits.stricter(limits)
		}
	}
	for _, r := range reports {
		for _, w := range r.Workers {
			if a := p[w.Tenant]; a != nil {
				a.elsewhere = append(a.elsewhere, w)
			}
		}
		for tenant, until := range r.Cooling {
			if a := p[tenant]; a != nil && until.After(a.cooling) {
				a.cooling = until
			}
		}
	}
	l.picture.Store(&p)
	select {
	case l.changed <- struct{}{}:
	default:
	}
}

// follow keeps the reports of the other nodes. While the records are out of reach, the last ones count.
func (l *Ledger) follow(life context.Context) {
	for {
		ctx, cancel := context.WithCancel(life)
		_ = l.watch(ctx) // it begins again
		cancel()
		if !retry.Sleep(life, tick) {
			return
		}
	}
}

func (l *Ledger) watch(ctx context.Context) error {
	var first durable.Changes
	for from, more := prefix, true; more; {
		page, err := l.opt.Records.Range(ctx, from, durable.PrefixEnd(prefix), 0)
		if err != nil {
			return err
		}
		if more = page.More; first.Revision == 0 {
			first.Revision = page.Revision
		}
		for _, r := range page.Records {
			from, first.Events = r.Key+"\x00", append(first.Events, durable.Event{Record: r})
		}
	}
	l.take(ctx, first.Events, true)
	changes, err := l.opt.Records.Watch(ctx, prefix, first.Revision)
	if err != nil {
		return err
	}
	for step := range changes {
		if step.Err != nil {
			return step.Err
		}
		if len(step.Events) > 0 {
			l.take(ctx, step.Events, false)
		}
	}
	return nil
}

func (l *Ledger) take(ctx context.Context, events []durable.Event, whole bool) {
	for i, e := range events {
		if e.Size > durable.MaxInline && e.Value == nil {
			events[i].Record, _, _ = l.opt.Records.Get(ctx, e.Key) // or the next renewal brings it
		}
	}
	l.update(func() {
		if whole {
			clear(l.others)
		}
		for _, e := range events {
			var r report
			if e.Deleted {
				delete(l.others, e.Key)
			} else if e.Key != l.key() && json.Unmarshal(e.Value, &r) == nil {
				l.others[e.Key] = r
			}
		}
	})
}

// enforce evicts and publishes. It sleeps while no tenant has limits.
func (l *Ledger) enforce(life context.Context) {
	var published time.Time
	for {
		var next <-chan time.Time
		wake := l.changed
		if p := *l.picture.Load(); len(p) > 0 {
			value, _ := json.Marshal(l.evict(p))
			if !bytes.Equal(value, l.written) || time.Since(published) > renewal {
				ctx, cancel := context.WithTimeout(life, renewal)
				if _, err := l.opt.Records.Apply(ctx, durable.Txn{Do: []durable.Write{{Key: l.key(), Value: value, TTL: lifetime}}}); err == nil {
					l.written, published = value, time.Now()
				}
				cancel()
			}
			next, wake = time.After(tick), nil
		}
		select {
		case <-life.Done():
			return
		case <-next:
		case <-wake:
		}
	}
}

// evict ends this node's share of the workers that are over a quota, and reports the rest.
func (l *Ledger) evict(p picture) report {
	here := map[yr.Tenant][]Worker{}
	for _, w := range l.opt.Node.Running() {
		if p[w.Tenant] != nil {
			here[w.Tenant] = append(here[w.Tenant], w)
		}
	}
	own := report{Limits: l.opt.Limits}
	for tenant, workers := range here {
		victims := p[tenant].limits.Evict(slices.Concat(workers, p[tenant].elsewhere))
		for _, w := range workers {
			if why, over := victims[w.ID]; over {
				l.update(func() { l.cooling[tenant] = time.Now().Add(CoolDown) }) // first, or its room is taken again at once
				l.opt.Node.EvictWorker(w.ID, why)
			} else {
				own.Workers = append(own.Workers, w)
			}
		}
	}
	slices.SortFunc(own.Workers, func(a, b Worker) int { return slices.Compare(a.ID[:], b.ID[:]) })
	l.mu.Lock()
	defer l.mu.Unlock()
	own.Cooling = maps.Clone(l.cooling)
	return own
}
