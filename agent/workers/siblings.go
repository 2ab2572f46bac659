package workers

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"yr/agent/jobs"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

// Pools whose options differ only in memory are siblings, and pass idle workers to each other. Otherwise a program that
// computes each call's memory from its input would start a process for each call.

// maxSurplus is how many times a pool's memory a worker on another node may reserve, because that reservation stays.
const maxSurplus = 2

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
	return keyOf(j, o)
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

// takeFromSibling reports whether the pool has got an idle worker.
func (p *pool) takeFromSibling() bool {
	for _, other := range p.table.families[p.family] {
		if other == p || other.queued() > 0 || other.picker.Pick(nil, 0, p.table.loop.Now()) == nil {
			continue
		}
		for _, w := range other.workers {
			if p.takeOver(w, other) {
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
		if other != p && other.demand.ticket.Queued() && other.takeOver(w, p) {
			return true
		}
	}
	return false
}

func (p *pool) takeOver(w *Worker, from *pool) bool {
	isSpare := w.idle() && w.Open() && from.queued()+len(from.fetching) == 0
	if !isSpare || p.demand.Wanted() == 0 || !p.resize(w) {
		return false
	}
	from.remove(w)
	p.add(w)
	p.dispatch()
	p.demand.requeue()
	return true
}

// resize makes a sibling's worker reserve enough memory for this pool, and reports whether that was possible.
func (p *pool) resize(w *Worker) bool {
	has, needs := w.Need[yr.Memory], p.claim.Need[yr.Memory]
	if w.Host() != nil {
		return needs <= has && has <= maxSurplus*needs
	}
	launcher, ok := p.table.opt.Launcher.(Resizer)
	return ok && p.table.opt.Capacity.Resize(&w.Claim, &p.claim, func() bool { return launcher.SetMemory(w.ID, needs) })
}
