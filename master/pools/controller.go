// Package pools adds nodes to pools and removes them. It runs on the leader: scheduler/autoscale decides, and package
// provider gets the machines. DESIGN.md explains how requests survive faults.
package pools

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"yr/master"
	"yr/master/pools/provider"
	"yr/pkg/config"
	"yr/pkg/durable"
	"yr/pkg/quota"
	"yr/pkg/retry"
	"yr/pkg/yr"
	"yr/scheduler"
	"yr/scheduler/autoscale"
)

const (
	// stepInterval is the pause between two decisions.
	stepInterval = 100 * time.Millisecond
	// confirmAfter is how much newer than a shortfall the reports must be that confirm it. The reports of two nodes
	// can show the same worker as waiting and as running, and a burst takes a moment to arrive.
	confirmAfter = 250 * time.Millisecond
	// maxConfirmDelay bounds the wait for those reports.
	maxConfirmDelay = 3 * time.Second
)

// Options configure a Controller.
type Options struct {
	Pools       func() []config.Pool // the result is final once Connect has returned
	NewProvider func(*config.Pool) provider.Provider
	// Connect waits until the daemon can serve a Controller.
	Connect func(context.Context) (Cluster, error)
	Log     zerolog.Logger
}

// Cluster is what a Controller needs from its daemon.
type Cluster struct {
	ID      yr.ClusterID
	Token   func() string // the present one
	TLS     bool
	Records durable.Store
	Masters func() []string                   // their addresses
	Quotas  func() map[yr.Tenant]quota.Limits // what is left of them

	TLSFromToken bool // the nodes' certificates are made from the token
}

// Controller manages the pools while its master leads. It is safe for concurrent use.
type Controller struct {
	opt       Options
	published atomic.Pointer[snapshot] // nil unless it manages pools now
	changes   chan changeRequest
	loaded    atomic.Bool // this master leads, and knows which pools the records have
}

// term is the state of one time of leading. One goroutine owns it, and requests to providers send it their results.
type term struct {
	*Controller
	cluster Cluster
	nodes   master.Nodes
	fence   durable.Revision // of fenceKey
	pools   map[string]*pool

	overrides  map[string]override
	conflicts  map[string]error // why an override does not fit the configuration any more
	shutdownAt time.Time        // see yr.PoolShutdown

	machines map[yr.Node]*machine
	usage    map[yr.Node]master.Usage // as of the present step
	// shortSince is since when all decisions have wanted more nodes; zero if the last one did not.
	shortSince  time.Time
	dataMovedAt time.Time // when the bytes on a draining machine last changed

	results  chan func()
	requests sync.WaitGroup
}

// New returns a Controller that does nothing until Run.
func New(o Options) *Controller { return &Controller{opt: o, changes: make(chan changeRequest)} }

// Run manages the pools until ctx ends.
func (c *Controller) Run(ctx context.Context, nodes master.Nodes) {
	defer c.published.Store(nil)
	defer c.loaded.Store(false)
	for {
		err := c.lead(ctx, nodes)
		if !retry.Sleep(ctx, time.Second) {
			return
		}
		c.opt.Log.Warn().Err(err).Msg("the machines of the node pools are loaded again")
	}
}

func (c *Controller) lead(ctx context.Context, nodes master.Nodes) (err error) {
	t := &term{Controller: c, nodes: nodes, results: make(chan func())}
	ctx, cancel := context.WithCancel(ctx)
	defer t.requests.Wait()
	defer cancel()
	if t.cluster, err = c.opt.Connect(ctx); err != nil {
		return err
	}
	if err := t.load(ctx); err != nil {
		return err
	}
	if !t.unused() {
		t.publish(nil, nil)
	}
	c.loaded.Store(true)
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case apply := <-t.results:
			apply()
		case request := <-t.changes:
			if err := t.serveChange(ctx, request); err != nil {
				return err
			}
			timer.Reset(stepInterval)
		case <-timer.C:
			if t.unused() {
				t.published.Store(nil)
				continue
			}
			timer.Reset(stepInterval)
			if err := t.step(ctx); errors.Is(err, errDeposed) {
				return err
			} else if err != nil {
				c.opt.Log.Warn().Err(err).Msg("a change of the node pools is tried again")
				timer.Reset(time.Second)
			}
		}
	}
}

// unused reports whether the cluster has nothing to do with pools.
func (t *term) unused() bool { return len(t.pools)+len(t.machines)+len(t.conflicts) == 0 }

// serveChange returns an error if the records must be read again, because the change may or may not be stored.
func (t *term) serveChange(ctx context.Context, request changeRequest) error {
	err := t.applyChange(ctx, request.PoolChange)
	if err == nil {
		_ = t.step(ctx) // it shows the change; the next step repeats what has failed
	}
	request.done <- err
	if errors.Is(err, yr.ParamInvalid) {
		return nil
	}
	return err
}

// step observes, decides, records the result, and only then acts on it.
func (t *term) step(ctx context.Context) error {
	t.usage = t.nodes.Usage()
	for _, m := range t.machines {
		t.observe(m)
	}
	in := t.input()
	decision := autoscale.Decide(in)
	t.explain(decision)
	defer t.publish(in.Demand, decision.Outcomes)
	if err := t.adopt(ctx, decision, len(in.Quotas) > 0); err != nil {
		return err
	}
	if err := t.save(ctx); err != nil {
		return err
	}
	for _, p := range t.pools {
		t.list(ctx, p)
	}
	for _, m := range t.machines {
		if err := t.act(ctx, m); err != nil {
			return err
		}
	}
	return nil
}

func (t *term) input() autoscale.Input {
	in := unmanagedInput(t.usage, t.machines)
	in.Quotas, in.DataMoving = t.cluster.Quotas(), time.Since(t.dataMovedAt) < maxConfirmDelay
	for _, m := range t.sortedMachines() {
		in.Nodes = append(in.Nodes, m.asNode(t.usage[m.name]))
	}
	for _, shape := range t.currentShapes() {
		p := t.pools[shape.Name]
		shape.Paused = p.backingOff() || t.paused(p)
		if t.overrides[p.Name].Emptied {
			shape.Min, shape.Max = 0, 0
		}
		in.Pools = append(in.Pools, shape)
	}
	return in
}

// unmanagedInput returns all demand, and the nodes that are not among the machines.
func unmanagedInput(usage map[yr.Node]master.Usage, machines map[yr.Node]*machine) (in autoscale.Input) {
	for _, id := range slices.Sorted(maps.Keys(usage)) {
		u := usage[id]
		in.Demand = append(in.Demand, u.Demand...)
		if machines[id] != nil || !u.Status.AcceptsWork() {
			continue
		}
		if u.ReportedAt.IsZero() { // it may have room, which its first report will tell
			u.Node = autoscale.EmptyNode(&yr.Pool{Resources: u.Capacity, Labels: u.Labels}, id)
		}
		in.Nodes = append(in.Nodes, autoscale.Node{Node: u.Node, Occupancy: u.Held})
	}
	return in
}

// adopt changes the machines' states as a decision asks.
func (t *term) adopt(ctx context.Context, d autoscale.Decision, hasQuotas bool) error {
	for _, name := range d.Needed {
		t.machines[name].neededAt = time.Now()
	}
	for _, name := range d.Resume {
		// If the leader changes before the state is saved, the node is drained again. The other order would leave it cordoned.
		if err := t.nodes.SetDraining(ctx, name, false); err != nil {
			return err
		}
		t.change(t.machines[name], running, "")
	}
	for _, name := range d.Remove {
		if m := t.machines[name]; m.State == starting {
			t.change(m, stopping, "no work waits for it any more")
		} else {
			t.change(m, draining, "it is not needed; `yr nodes` shows what it still holds")
		}
	}
	switch {
	case len(d.Add) == 0:
		t.shortSince = time.Time{}
	case t.shortSince.IsZero():
		t.shortSince = time.Now()
	case t.confirmed(hasQuotas):
		t.shortSince = time.Time{}
		t.add(d.Add)
	}
	return nil
}

// confirmed reports whether all nodes with demand have repeated it since the shortfall began.
func (t *term) confirmed(hasQuotas bool) bool {
	from := t.shortSince.Add(confirmAfter)
	if hasQuotas { // their use takes longer to arrive
		from = from.Add(confirmAfter)
	}
	for _, u := range t.usage {
		if u.ReportedAt.Before(from) && slices.ContainsFunc(u.Demand, t.mayGrowFor) {
			return time.Since(t.shortSince) > maxConfirmDelay
		}
	}
	return true
}

func (c *Controller) mayGrowFor(d scheduler.Demand) bool {
	return d.Count > 0 && len(autoscale.Candidates(c.shapes(), d.Shape)) > 0
}

func (t *term) currentShapes() (pools []autoscale.Pool) {
	for _, name := range slices.Sorted(maps.Keys(t.pools)) {
		pools = append(pools, autoscale.Pool{Pool: t.pools[name].Pool.Pool})
	}
	return pools
}

// shapes returns the pools as of the last step, and before that as they are configured.
func (c *Controller) shapes() (pools []autoscale.Pool) {
	if s := c.published.Load(); s != nil {
		return s.shapes
	}
	for _, p := range c.opt.Pools() {
		pools = append(pools, autoscale.Pool{Pool: p.Pool})
	}
	return pools
}
