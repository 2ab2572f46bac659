package autoscale

// The trial placement of all demand onto present and new nodes.

import (
	"cmp"
	"maps"
	"math"
	"reflect"
	"slices"
	"strconv"
	"time"

	"yr/pkg/quota"
	"yr/pkg/yr"
	"yr/scheduler"
)

// packing is the state of one decision.
type packing struct {
	pools   []*pool // the smallest nodes first
	bins    []*bin  // in the order in which work is packed onto them
	quotas  map[yr.Tenant]quota.Limits
	byName  map[string]*pool
	storage *storage
	full    []yr.Node // see Decision
}

type pool struct {
	Pool
	empty  scheduler.Node
	total  int // nodes in any state
	active int // nodes that are ready or starting, or are resumed
}

// bin is a node that can take work.
type bin struct {
	scheduler.Node
	pool    *pool // nil outside the pools
	state   State
	idleFor time.Duration
	held    scheduler.Occupancy
	uses    int  // how many reasons this decision has to keep it
	added   bool // by this decision
	copied  bool // its maps and slices are no longer those of the input

	cpu, memory yr.Milli // as in Available, for a quick test
}

// part is requests that must be on one node.
type part struct {
	need        yr.Resources
	cpu, memory yr.Milli // as in need
	fit         scheduler.Fit
	pools       []*pool // that may grow for it
}

func newPacking(in Input) *packing {
	byName := map[string]*pool{}
	p := &packing{quotas: maps.Clone(in.Quotas), byName: byName, storage: newStorage(in)}
	for _, given := range in.Pools {
		byName[given.Name] = &pool{Pool: given, empty: EmptyNode(&given.Pool, "")}
		p.pools = append(p.pools, byName[given.Name])
	}
	slices.SortStableFunc(p.pools, (*pool).compare)
	for _, n := range in.Nodes {
		owner := byName[n.Pool]
		if owner != nil || n.State == Ready {
			p.addBin(n, owner)
		}
	}
	slices.SortStableFunc(p.bins, func(a, b *bin) int { return cmp.Compare(a.dispensability(), b.dispensability()) })
	return p
}

func (p *packing) addBin(n Node, owner *pool) *bin {
	b := &bin{Node: n.Node, pool: owner, state: n.State, idleFor: n.IdleFor, held: n.Occupancy}
	if owner != nil {
		owner.total++
		if n.State == Ready || n.State == Starting {
			owner.active++
		}
		if n.State == Starting {
			b.Node = owner.empty
		}
	}
	b.ID, b.Cordoned, b.cpu, b.memory = n.ID, false, b.Available[yr.CPU], b.Available[yr.Memory]
	if n.State != Unavailable && n.State != Leaving {
		p.bins = append(p.bins, b)
	}
	return b
}

// dispensability orders the nodes. A drain does not change it, so the next decision finds the same packing.
func (b *bin) dispensability() time.Duration {
	switch {
	case b.pool == nil:
		return -1
	case b.state == Starting:
		return math.MaxInt64
	}
	return b.idleFor
}

// holds reports whether the node has room for a part.
func (b *bin) holds(part *part) bool {
	if part.cpu > max(b.cpu, 0) || part.memory > max(b.memory, 0) {
		return false
	}
	if b.state == Draining && b.uses == 0 && b.pool.active >= b.pool.Max {
		return false
	}
	return part.fit(b.writable()) != nil
}

// writable returns the node for functions of the scheduler that change it.
func (b *bin) writable() scheduler.Node {
	if !b.copied {
		b.Available, b.Running, b.Devices = b.Available.Clone(), maps.Clone(b.Running), slices.Clone(b.Devices)
		b.copied = true
	}
	return b.Node
}

// use adds a reason to keep the node, or takes one away.
func (b *bin) use(change int) {
	if b.state == Draining && (b.uses == 0 || b.uses+change == 0) {
		b.pool.active += change
	}
	b.uses += change
}

// apply calls Take or Give for each plan.
func (b *bin) apply(change func(*scheduler.Node, scheduler.Plan), plans ...scheduler.Plan) {
	for _, plan := range plans {
		change(&b.Node, plan)
	}
	b.cpu, b.memory = b.Available[yr.CPU], b.Available[yr.Memory]
}

// grow adds a node to the first of the pools that may have one. It returns nil if none may.
func (p *packing) grow(pools ...*pool) *bin {
	for _, owner := range pools {
		if !owner.Paused && owner.total < owner.Max {
			id := yr.Node("\x00" + strconv.Itoa(len(p.bins)))
			b := p.addBin(Node{Node: scheduler.Node{ID: id}, State: Starting}, owner)
			b.added = true
			b.writable()
			return b
		}
	}
	return nil
}

// truncate undoes the calls of grow since there were count nodes.
func (p *packing) truncate(count int) {
	for _, b := range p.bins[count:] {
		b.pool.total--
		b.pool.active--
	}
	p.bins = p.bins[:count]
}

// remove takes active pool nodes away, the most dispensable first.
func (p *packing) remove(unwanted func(*bin) bool) (removed []yr.Node) {
	for i, b := range slices.Backward(p.bins) {
		switch {
		case b.pool == nil || b.added || b.state == Draining || !unwanted(b):
		case b.state == Ready && !p.storage.allows(b):
			p.full = append(p.full, b.ID)
		default:
			p.storage.remove(b.ID, &b.held)
			b.pool.active--
			removed, p.bins[i] = append(removed, b.ID), nil
		}
	}
	p.bins = slices.DeleteFunc(p.bins, func(b *bin) bool { return b == nil })
	return removed
}

// removeExcess applies a maximum that was lowered.
func (p *packing) removeExcess() []yr.Node {
	return p.remove(func(b *bin) bool { return b.pool.active > b.pool.Max })
}

func (p *packing) removeIdle() []yr.Node {
	return p.remove(func(b *bin) bool { return b.uses == 0 && b.idleFor >= b.pool.IdleTime && b.pool.active > b.pool.Min })
}

// resumeForMinimums comes after the demand, which may resume other nodes.
func (p *packing) resumeForMinimums() {
	for _, b := range p.bins {
		if b.state == Draining && b.pool.active < b.pool.Min {
			b.use(1)
		}
	}
}

// growToMinimums comes before the demand, which may use the new nodes.
func (p *packing) growToMinimums() {
	usable := map[*pool]int{}
	for _, b := range p.bins {
		usable[b.pool]++
	}
	for _, owner := range p.pools {
		for range owner.Min - usable[owner] {
			p.grow(owner)
		}
	}
}

// partsOf divides a worker or a group into parts, the largest first. Equal neighbors share one part.
func (p *packing) partsOf(shape scheduler.Group) (parts []*part) {
	if shape.Strategy == scheduler.StrictPack {
		return []*part{p.newPart(shape.Bundles...)}
	}
	var previous scheduler.Request
	for i, request := range shape.Bundles {
		request.ID = yr.ID{}
		if i > 0 && reflect.DeepEqual(request, previous) {
			parts = append(parts, parts[i-1])
		} else {
			parts, previous = append(parts, p.newPart(request)), request
		}
	}
	slices.SortStableFunc(parts, func(a, b *part) int { return slices.Compare(sizeOf(b.need), sizeOf(a.need)) })
	return parts
}

func (p *packing) newPart(requests ...scheduler.Request) *part {
	need := (&scheduler.Demand{Shape: scheduler.Group{Bundles: requests}}).Need()
	made := &part{need: need, cpu: need[yr.CPU], memory: need[yr.Memory], fit: scheduler.NewFit(requests...)}
	for _, candidate := range p.pools {
		hasPlainPool := len(made.pools) > 0 && len(made.pools[0].empty.Devices) == 0
		if hasPlainPool && len(candidate.empty.Devices) > 0 {
			break // accelerators are too costly to start for the overflow of another pool
		}
		if candidate.Max > 0 && made.fit(candidate.empty) != nil {
			made.pools = append(made.pools, candidate)
		}
	}
	return made
}

// place packs as much of a demand as its tenant's quota allows.
func (p *packing) place(d *scheduler.Demand) Outcome {
	if d.Shape.Bundles[0].Group != "" {
		return InBundle
	}
	need, allowed := d.Need(), d.Count
	use := quota.UseOf(1, need)
	if d.Kind == scheduler.KindGroup {
		delete(use, quota.Instances)
	}
	left, limited := p.quotas[d.Tenant()]
	if limited {
		allowed = left.Times(use, allowed)
	}
	place := p.placeGroups
	if len(d.Shape.Bundles) == 1 {
		place = p.placeWorkers
	}
	placed, outcome := place(d.Shape, allowed)
	if limited {
		p.quotas[d.Tenant()] = left.Minus(use, placed)
	}
	if allowed < d.Count {
		return OverQuota
	}
	return outcome
}

func (p *packing) placeWorkers(shape scheduler.Group, count int) (placed int, outcome Outcome) {
	worker := p.newPart(shape.Bundles[0])
	for i := 0; placed < count; i++ {
		if i == len(p.bins) && p.grow(worker.pools...) == nil {
			return placed, worker.refusal()
		}
		b := p.bins[i]
		for placed < count && b.holds(worker) {
			placed += b.takeUpTo(worker, count-placed)
			outcome = max(outcome, b.outcome())
		}
	}
	return placed, outcome
}

// takeUpTo places at least one worker on a node that has room, and returns how many it has placed.
func (b *bin) takeUpTo(worker *part, count int) int {
	plan := worker.fit(b.Node)[0]
	if len(plan.Devices) > 0 || len(plan.Labels) > 0 { // whether the next one fits is not a matter of amounts
		count = 1
	}
	for name, amount := range plan.Take {
		count = min(count, max(1, int(b.Available[name]/amount)))
	}
	for name := range plan.Take {
		plan.Take[name] *= yr.Milli(count)
	}
	b.use(1)
	b.apply((*scheduler.Node).Take, plan)
	return count
}

func (b *bin) outcome() Outcome {
	if b.state == Starting {
		return NeedsNode
	}
	return HasRoom
}

func (part *part) refusal() Outcome {
	if len(part.pools) == 0 {
		return NoPool
	}
	return PoolFull
}
