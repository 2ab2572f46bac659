package workers

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"yr/agent/jobs"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
	"yr/scheduler"
)

// Pools whose options differ only in memory and in their preferred nodes are siblings, and pass idle workers to each
// other. Otherwise a program that chooses those for each call would start a process for each call.

// A worker on another node keeps its first reservation. That may be maxSurplus times a pool's memory, or smallMemory.
const (
	maxSurplus  = 2
	smallMemory = 256 // MB
)

// Resizer is a Launcher that can change the memory that a running worker is known to reserve.
type Resizer interface {
	// SetMemory reports false if the worker has limits that follow from its first reservation.
	SetMemory(worker yr.ID, memory yr.Milli) bool
}

// familyOf is equal for siblings, and zero for a pool that keeps its workers to itself.
func familyOf(j *jobs.Job, o *wirepb.Options) poolKey {
	countsWorkers := o.GetMinInstances() > 0 || o.GetMaxInstances() > 0
	if o == nil || countsWorkers || o.GetResourceGroup() != "" || j.LanguageOf(o) != "python" { // a JVM's heap is fixed
		return poolKey{}
	}
	o = proto.CloneOf(o)
	o.Memory = 0
	if preferredNodes(o) != nil { // the other fields say how to apply the rule
		o.Affinities, o.PreferredInOrder, o.RequiredInOrder = nil, false, false
	}
	return keyOf(j, o)
}

// preferredNodes returns nil unless the only rule of the options is a preference for nodes by their names.
func preferredNodes(o *wirepb.Options) []string {
	rules := o.GetAffinities()
	if len(rules) != 1 || len(rules[0].GetTests()) != 1 || o.GetPreferredOrFail() {
		return nil
	}
	rule, test := rules[0], rules[0].GetTests()[0]
	isPreference := scheduler.AffinityType(rule.GetType()) == scheduler.Preferred
	isAboutNames := scheduler.Kind(rule.GetKind()) == scheduler.OfNode && test.GetKey() == "NODE_ID"
	if !isPreference || !isAboutNames || scheduler.Operator(test.GetOp()) != scheduler.In {
		return nil
	}
	return test.GetValues()
}

// acceptsNodeOf reports whether a sibling's worker is on a node on which the demand could have started its own.
func (p *pool) acceptsNodeOf(d *Demand, w *Worker, from *pool) bool {
	if isForThatNode := d != p.demand; isForThatNode || d.foundNoRoom {
		return true
	}
	if preferred := preferredNodes(p.claim.Options); preferred != nil {
		return slices.Contains(preferred, string(w.node()))
	}
	return w.Host() == nil || preferredNodes(from.claim.Options) == nil
}

// meetSiblings is called when the pool becomes active.
func (p *pool) meetSiblings() {
	if p.family.job == nil {
		return
	}
	siblings := p.table.families[p.family]
	if len(siblings) > 0 { // any further siblings have met each other
		p.hasSiblings, siblings[0].hasSiblings = true, true
	}
	p.table.families[p.family] = append(siblings, p)
}

func (p *pool) leaveFamily() {
	families := p.table.families
	families[p.family] = slices.DeleteFunc(families[p.family], func(other *pool) bool { return other == p })
	if len(families[p.family]) == 0 {
		delete(families, p.family)
	}
}

// takeFromSibling reports whether the demand has got an idle worker.
func (d *Demand) takeFromSibling() bool {
	switch requester := d.requester.(type) {
	case *pool:
		return requester.takeFromSibling(d, "")
	case *nodeQueue:
		return requester.pool.takeFromSibling(d, requester.node)
	}
	return false
}

// takeFromSibling serves one of the pool's demands with a worker on a node, or on any node if that is "".
func (p *pool) takeFromSibling(d *Demand, node yr.Node) bool {
	if !p.hasSiblings {
		return false
	}
	for _, other := range p.table.families[p.family] {
		if other == p || other.queued() > 0 || other.picker.Pick(nil, 0, p.table.loop.Now()) == nil {
			continue
		}
		for _, w := range other.workers {
			if (node == "" || w.node() == node) && p.takeOver(d, w, other) {
				return true
			}
		}
	}
	return false
}

// maySkipFairShares reports whether a sibling may get the worker even if it is marked to give way to waiting work.
func (p *pool) maySkipFairShares(w *Worker) bool {
	others := p.table.opt.Capacity.Waiting() + p.table.requests.queue.Len()
	for _, other := range p.table.families[p.family] {
		if other.demand.ticket.Queued() {
			others--
		}
	}
	return others <= 0 || !w.SliceOver()
}

// giveToSibling reports whether a waiting pool has got the worker.
func (p *pool) giveToSibling(w *Worker) bool {
	for _, other := range p.table.families[p.family] {
		d := other.demand
		if q := other.locality.queues[w.node()]; q != nil && q.demand.ticket.Queued() {
			d = q.demand
		}
		if other != p && d.ticket.Queued() && other.takeOver(d, w, p) {
			return true
		}
	}
	return false
}

func (p *pool) takeOver(d *Demand, w *Worker, from *pool) bool {
	isSpare := w.idle() && w.Open() && from.queued()+len(from.fetching) == 0
	if !isSpare || d.Wanted() == 0 || !p.acceptsNodeOf(d, w, from) || !p.resize(w) {
		return false
	}
	from.remove(w)
	p.add(w)
	p.dispatch()
	d.requeue()
	return true
}

// resize makes a sibling's worker reserve enough memory for this pool, and reports whether that was possible.
func (p *pool) resize(w *Worker) bool {
	has, needs := w.Need[yr.Memory], p.claim.Need[yr.Memory]
	if w.Host() != nil {
		return needs <= has && has <= max(maxSurplus*needs, yr.Amount(smallMemory))
	}
	launcher, ok := p.table.opt.Launcher.(Resizer)
	return ok && p.table.opt.Capacity.Resize(&w.Claim, &p.claim, func() bool { return launcher.SetMemory(w.ID, needs) })
}
