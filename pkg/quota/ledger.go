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
	"yr/pkg/tenants"
	"yr/pkg/yr"
)

// Each node publishes one record with its configured limits and its workers of limited tenants, and
// watches the records of the other nodes. A node admits workers by that snapshot, which may be slightly stale. When two nodes
// exceed a quota together, the newest workers are evicted. A cluster without quotas writes nothing.

const (
	prefix = "quota/" // NODE: a report as JSON

	tick          = 200 * time.Millisecond
	renewInterval = 3 * time.Second
	reportTTL     = 10 * time.Second // after which the report of a dead node expires
)

// Node is the node whose workers a Ledger counts.
type Node interface {
	// Running lists the workers that run here and are not ending.
	Running() []Worker
	// EvictWorker ends a running worker.
	EvictWorker(id yr.ID, why string)
}

// Options configure a Ledger.
type Options struct {
	Self    yr.Node
	Limits  map[yr.Tenant]Limits // from this node's quota file
	Records durable.Store
	Node    Node
}

// Ledger enforces the quotas on one node. It is safe for concurrent use.
type Ledger struct {
	opt      Options
	snapshot atomic.Pointer[snapshot]
	stored   atomic.Pointer[map[yr.Tenant]int64] // see StoredLimits
	changed  chan struct{}
	stop     context.CancelFunc
	running  sync.WaitGroup

	mu      sync.Mutex
	others  map[string]report            // reports of other nodes, by record key
	cooling map[yr.Tenant]time.Time      // the end of each cool-down after evictions on this node
	decided map[yr.Tenant]tenants.Record // see Apply
	written []byte                       // the last published report, or nil; owned by the enforce goroutine
}

type report struct {
	Limits  map[yr.Tenant]Limits    `json:"limits,omitempty"`
	Workers []Worker                `json:"workers,omitempty"`
	Cooling map[yr.Tenant]time.Time `json:"cooling,omitempty"`

	// ResourceLimits has the limits of cards and custom resources, with which 0.5.0 could not read Limits.
	ResourceLimits map[yr.Tenant]Limits `json:"resource_limits,omitempty"`
}

// reportOf returns a report with the limits of a quota file.
func reportOf(file map[yr.Tenant]Limits) report {
	r := report{Limits: map[yr.Tenant]Limits{}, ResourceLimits: map[yr.Tenant]Limits{}}
	for tenant, limits := range file {
		r.Limits[tenant] = Limits{}
		for name, limit := range limits {
			if IsNew(name) {
				r.ResourceLimits[tenant] = limits
			} else {
				r.Limits[tenant][name] = limit
			}
		}
	}
	return r
}

// snapshot holds the usage of the tenants that have limits. It is immutable.
type snapshot map[yr.Tenant]*account

type account struct {
	limits        Limits
	remoteWorkers []Worker
	cooling       time.Time
	suspended     bool
}

// New makes a Ledger that knows this node's limits.
func New(o Options) *Ledger {
	l := &Ledger{opt: o, changed: make(chan struct{}, 1), others: map[string]report{}, cooling: map[yr.Tenant]time.Time{}}
	l.update(func() {})
	return l
}

// Open starts publishing usage and evicting workers.
func (l *Ledger) Open(context.Context) error {
	ctx, stop := context.WithCancel(context.Background())
	l.stop = stop
	l.running.Go(func() { l.follow(ctx) })
	l.running.Go(func() { l.enforce(ctx) })
	return nil
}

// Close withdraws this node's report.
func (l *Ledger) Close(ctx context.Context) error {
	if l.stop != nil {
		l.stop()
	}
	l.running.Wait()
	if l.written != nil {
		ctx, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		_ = durable.Delete(ctx, l.opt.Records, l.key()) // on failure, the record expires
	}
	return nil
}

// Admit returns nil if a tenant may start a worker. It calls localUse only for a tenant with limits, changes the result,
// and does not block.
func (l *Ledger) Admit(tenant yr.Tenant, need Use, localUse func() Use) *Refusal {
	a := (*l.snapshot.Load())[tenant]
	if a == nil {
		return nil
	}
	if a.suspended {
		return &Refusal{Reason: yr.Reason(tenants.ErrSuspended(tenant))}
	}
	used := localUse()
	for _, w := range a.remoteWorkers {
		used.Add(w.Use, 1)
	}
	return a.limits.Admit(tenant, used, need, time.Until(a.cooling))
}

// IsLimited reports whether a tenant has a quota or is suspended. It does not block.
func (l *Ledger) IsLimited(tenant yr.Tenant) bool {
	return l != nil && (*l.snapshot.Load())[tenant] != nil
}

// Limits returns a tenant's present limits, which the caller must not modify. It does not block, and a nil
// Ledger limits nothing.
func (l *Ledger) Limits(tenant yr.Tenant) Limits {
	if l != nil {
		if a := (*l.snapshot.Load())[tenant]; a != nil {
			return a.limits
		}
	}
	return nil
}

// StoredLimits returns the bytes that tenants may store. The caller must not modify the map.
func (l *Ledger) StoredLimits() map[yr.Tenant]int64 { return *l.stored.Load() }

func (p snapshot) storedLimits() map[yr.Tenant]int64 {
	const maxMB = 1 << 32 // keeps sums and percentages from overflowing
	limits := map[yr.Tenant]int64{}
	for tenant, a := range p {
		if mb := a.limits.Of(Stored); mb >= 0 {
			limits[tenant] = int64(min(mb, maxMB)) << 20
		}
	}
	return limits
}

// accountOf adds the account if it is missing. It is for a snapshot that is being built.
func (p snapshot) accountOf(tenant yr.Tenant) *account {
	if p[tenant] == nil {
		p[tenant] = &account{limits: Limits{}}
	}
	return p[tenant]
}

func (l *Ledger) key() string { return prefix + string(l.opt.Self) }

// update applies a change under the lock, and rebuilds the snapshot.
func (l *Ledger) update(change func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	change()
	p := snapshot{}
	reports := append(slices.Collect(maps.Values(l.others)), report{Limits: l.opt.Limits, Cooling: l.cooling})
	for _, r := range reports {
		for tenant, limits := range r.Limits {
			p.accountOf(tenant).limits.tighten(limits)
		}
		for tenant, limits := range r.ResourceLimits {
			p.accountOf(tenant).limits.tighten(limits)
		}
	}
	p.override(l.decided)
	for _, r := range reports {
		for _, w := range r.Workers {
			if a := p[w.Tenant]; a != nil {
				a.remoteWorkers = append(a.remoteWorkers, w)
			}
		}
		for tenant, until := range r.Cooling {
			if a := p[tenant]; a != nil && until.After(a.cooling) {
				a.cooling = until
			}
		}
	}
	l.snapshot.Store(&p)
	l.stored.Store(new(p.storedLimits()))
	select {
	case l.changed <- struct{}{}:
	default:
	}
}

// follow tracks the reports of the other nodes. While the records are unreachable, the last known reports apply.
func (l *Ledger) follow(ctx context.Context) {
	durable.Follow(ctx, l.opt.Records, prefix, func(events []durable.Event, replaceAll bool) { l.applyEvents(ctx, events, replaceAll) })
}

func (l *Ledger) applyEvents(ctx context.Context, events []durable.Event, replaceAll bool) {
	for i, e := range events {
		if e.Size > durable.MaxInline && e.Value == nil {
			events[i].Record, _, _ = l.opt.Records.Get(ctx, e.Key) // on failure, the next renewal delivers the report
		}
	}
	l.update(func() {
		if replaceAll {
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
func (l *Ledger) enforce(ctx context.Context) {
	var published time.Time
	for {
		var next <-chan time.Time
		wake := l.changed
		if p := *l.snapshot.Load(); len(p) > 0 {
			value, _ := json.Marshal(l.evict(p))
			if !bytes.Equal(value, l.written) || time.Since(published) > renewInterval {
				attempt, cancel := context.WithTimeout(ctx, renewInterval)
				if _, err := l.opt.Records.Apply(attempt, durable.Txn{Do: []durable.Write{{Key: l.key(), Value: value, TTL: reportTTL}}}); err == nil {
					l.written, published = value, time.Now()
				}
				cancel()
			}
			next, wake = time.After(tick), nil
		}
		select {
		case <-ctx.Done():
			return
		case <-next:
		case <-wake:
		}
	}
}

// evict ends the local workers that exceed a quota, and returns a report of the remaining workers.
func (l *Ledger) evict(p snapshot) report {
	local := map[yr.Tenant][]Worker{}
	for _, w := range l.opt.Node.Running() {
		if p[w.Tenant] != nil {
			local[w.Tenant] = append(local[w.Tenant], w)
		}
	}
	own := reportOf(l.opt.Limits)
	for tenant, workers := range local {
		victims := p[tenant].limits.Evict(slices.Concat(workers, p[tenant].remoteWorkers))
		for _, w := range workers {
			if p[tenant].suspended {
				l.opt.Node.EvictWorker(w.ID, "evicted: "+yr.Reason(tenants.ErrSuspended(tenant)))
			} else if why, over := victims[w.ID]; over {
				l.update(func() { l.cooling[tenant] = time.Now().Add(CoolDown) }) // before the eviction, or a new worker would start at once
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
