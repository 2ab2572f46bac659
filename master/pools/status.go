package pools

// What users and waiting work are told about demand and pools.

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"yr/master"
	"yr/pkg/yr"
	"yr/scheduler"
	"yr/scheduler/autoscale"
)

const (
	// maxDemandRows bounds the demand in a status; the oldest rows are kept.
	maxDemandRows = 1000
	// stuckAfter is how long a removal may take before it is reported as a problem.
	stuckAfter = 10 * time.Minute
	// After hopelessAfter failed starts in a row, a starting machine no longer extends the timeouts of waiting work.
	hopelessAfter = 3
	// loadWait is how long a new leader delays a refusal until it has read the pools.
	loadWait = time.Second
)

var reasons = map[autoscale.Outcome]string{
	autoscale.HasRoom:   "a node has room for it, or will soon",
	autoscale.NeedsNode: "a node is starting",
	autoscale.PoolFull:  "the pools that could hold it are at their maximum, are paused, or cannot start machines",
	autoscale.NoPool:    "the nodes that can hold it are busy",
	autoscale.OverQuota: "its tenant's quota allows no more",
	autoscale.InBundle:  "it waits for room in its resource group",
}

// snapshot is the result of a step. It is immutable.
type snapshot struct {
	demand   []scheduler.Demand
	outcomes []autoscale.Outcome
	shapes   []autoscale.Pool
	pools    map[string]*yr.PoolView
	failures map[string]int
	growth   map[string]yr.Growth // Allowed and Starting of each pool
}

func (t *term) publish(demand []scheduler.Demand, outcomes []autoscale.Outcome) {
	s := &snapshot{demand: demand, outcomes: outcomes, pools: t.emptyViews(), failures: map[string]int{}}
	s.growth, s.shapes = map[string]yr.Growth{}, t.currentShapes()
	for name, p := range t.pools {
		view := s.pools[name]
		s.growth[name] = t.growthOf(p)
		if !p.startingAt.IsZero() {
			view.StartingSecondsAgo = new(time.Since(p.startingAt).Truncate(time.Second).Seconds())
		}
		s.failures[name], view.Problem = p.failures, cmp.Or(view.Problem, p.startProblem)
		if p.listError != nil {
			view.Problem = cmp.Or(view.Problem, "its machines cannot be listed: "+p.listError.Error())
		}
		for _, name := range slices.Sorted(slices.Values(p.foreign)) {
			const reason = "another cluster has requested it; if that cluster is gone, stop the machine by hand"
			view.Machines = append(view.Machines, yr.MachineView{Name: name, State: "foreign", Reason: reason})
		}
	}
	for _, m := range t.sortedMachines() {
		if s.pools[m.Pool] == nil {
			const problem = "it has machines, but is not in the leader's configuration; add it with max = 0 to remove them"
			s.pools[m.Pool] = &yr.PoolView{Name: m.Pool, Resources: map[string]float64{}, Problem: problem}
		}
		view, reason := s.pools[m.Pool], cmp.Or(m.Reason, t.usage[m.name].Reason, m.status)
		view.Machines = append(view.Machines, yr.MachineView{
			Name: m.name, State: m.State, Since: m.Since, Reason: reason, KeptBy: m.keptBy, KeptSince: m.keptSince,
		})
		view.Problem = cmp.Or(view.Problem, m.problem())
	}
	t.published.Store(s)
}

// growthOf says whether work should wait for a pool.
func (t *term) growthOf(p *pool) (g yr.Growth) {
	total, leaving := 0, 0
	for _, m := range t.machines {
		if m.Pool != p.Name {
			continue
		}
		total++
		if m.State == starting {
			g.Starting, p.startingAt = true, time.Now()
		} else if m.leavesSoon() {
			leaving++
		}
	}
	if t.paused(p) {
		return g
	}
	g.Allowed = total < p.Max
	awaitsPlace := !g.Allowed && total-leaving < p.Max
	g.Starting = p.failures < hopelessAfter && (g.Starting || awaitsPlace || p.backingOff())
	return g
}

// leavesSoon reports whether a machine is about to free its place in the pool.
func (m *machine) leavesSoon() bool {
	return !m.unavailableAt.IsZero() && time.Since(m.unavailableAt) < stuckAfter && m.stopError == nil
}

func (m *machine) problem() string {
	switch {
	case m.stopError != nil:
		return fmt.Sprintf("machine %s cannot be stopped: %v", m.name, m.stopError)
	case (m.State == draining || m.State == stopping) && time.Since(m.changedAt) > stuckAfter:
		return fmt.Sprintf("machine %s has been %s for more than %v", m.name, m.State, stuckAfter)
	}
	return ""
}

func (t *term) emptyViews() map[string]*yr.PoolView {
	views := map[string]*yr.PoolView{}
	for name, p := range t.pools {
		views[name] = &yr.PoolView{
			Name: name, Provider: p.Provider, Resources: p.Resources.Floats(), Min: p.Min, Max: p.Max, Machines: []yr.MachineView{},
			Changed: t.overrides[name].Settings,
		}
		if t.overrides[name].Emptied {
			views[name].State = "emptied"
		} else if t.paused(p) {
			views[name].State = "paused"
		}
	}
	for name, err := range t.conflicts {
		if views[name] == nil {
			views[name] = &yr.PoolView{Name: name, Resources: map[string]float64{}, Machines: []yr.MachineView{}}
		}
		views[name].Problem = "its stored changes do not fit the configuration; use `yr pools set` or `reset`: " + yr.Reason(err)
	}
	return views
}

// Views returns the pools by name, or nothing unless this master manages them now.
func (c *Controller) Views() []yr.PoolView {
	views := []yr.PoolView{}
	if s := c.published.Load(); s != nil {
		for _, name := range slices.Sorted(maps.Keys(s.pools)) {
			views = append(views, *s.pools[name])
		}
	}
	return views
}

// Status returns the pools, and the demand of all nodes with equal work added up.
func (c *Controller) Status(nodes master.Nodes) yr.PoolStatus {
	s, usage := c.published.Load(), nodes.Usage()
	if s == nil {
		in := unmanagedInput(usage, nil)
		s = &snapshot{demand: in.Demand, outcomes: autoscale.Decide(in).Outcomes}
	}
	rows, index, empty := []yr.DemandView{}, map[[5]string]int{}, emptyNodes(usage)
	for i, d := range s.demand {
		reason, since := reasons[s.outcomes[i]], time.Now().Add(-d.Age)
		if d.Count == 0 {
			reason = "the calls are too short to need more workers"
		} else if s.outcomes[i] == autoscale.NoPool {
			if plan := scheduler.PlaceGroup(empty, d.Shape); plan.Verdict == scheduler.Never {
				reason = "it fits on no node, and in no pool"
			}
		}
		key := [...]string{d.Kind, d.Name, string(d.Tenant()), d.Need().String(), reason}
		if _, known := index[key]; !known {
			index[key] = len(rows)
			rows = append(rows, yr.DemandView{
				Kind: d.Kind, Name: d.Name, Tenant: d.Tenant(), Resources: d.Need().Floats(), Since: since, Reason: reason,
			})
		}
		row := &rows[index[key]]
		row.Count, row.Waiting = row.Count+d.Count, row.Waiting+d.Waiting
		if since.Before(row.Since) {
			row.Since = since
		}
	}
	slices.SortStableFunc(rows, func(a, b yr.DemandView) int { return a.Since.Compare(b.Since) })
	return yr.PoolStatus{Demand: rows[:min(len(rows), maxDemandRows)], Pools: c.Views()}
}

// emptyNodes returns the living nodes as if nothing ran there.
func emptyNodes(usage map[yr.Node]master.Usage) *scheduler.State {
	state := &scheduler.State{}
	for _, id := range slices.Sorted(maps.Keys(usage)) {
		if u := usage[id]; u.Alive() {
			state.Nodes = append(state.Nodes, autoscale.EmptyNode(&yr.Pool{Resources: u.Capacity, Labels: u.Labels}, id))
		}
	}
	return state
}

// Advise says what the pools can do for work that has no room. never means that no present node can hold it.
func (c *Controller) Advise(nodes master.Nodes, shape scheduler.Group, never bool) (growth yr.Growth, reason string) {
	for deadline := time.Now().Add(loadWait); never && !c.loaded.Load() && time.Now().Before(deadline); {
		time.Sleep(loadWait / 100) // the work would fail, although the records may have a pool for it
	}
	shapes := c.shapes()
	if len(shapes) == 0 {
		return growth, ""
	}
	candidates := autoscale.Candidates(shapes, shape)
	growth.Possible = len(candidates) > 0
	if never && growth.Possible && len(shape.Bundles) > 1 {
		growth.Possible = autoscale.Feasible(shapes, emptyNodes(nodes.Usage()).Nodes, shape)
	}
	growth.Required = never && growth.Possible
	s := c.published.Load()
	switch {
	case never && !growth.Possible:
		return growth, "no node pool can hold it either"
	case s == nil:
		growth.Allowed = growth.Possible
		return growth, ""
	}
	var notes []string
	for _, name := range candidates {
		view := s.pools[name]
		growth.Allowed = growth.Allowed || s.growth[name].Allowed
		growth.Starting = growth.Starting || s.growth[name].Starting
		switch {
		case view == nil: // it has just been deleted
		case view.Count(starting) > 0:
			notes = append(notes, "a node is starting in pool "+name)
		case view.State != "":
			notes = append(notes, "pool "+name+" is paused")
		case s.failures[name] > 0: // the provider's output is not for tenants
			notes = append(notes, "pool "+name+" has failed to start a machine and will try again, see `yr pools`")
		case len(view.Machines)-view.Count("foreign") >= view.Max:
			notes = append(notes, fmt.Sprintf("pool %s is at its maximum of %d", name, view.Max))
		}
	}
	return growth, strings.Join(notes, "; ")
}
