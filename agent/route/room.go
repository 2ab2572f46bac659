package route

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
	"yr/scheduler"
)

// Room is shared. An idle worker of a pool ends when other work needs its room. An instance has state, so its
// maker offers it while it could do without it, and is asked.

const (
	// promiseTime is how long room that Where has found waits for its instance.
	promiseTime = 2 * time.Second
	// restTime is how long a worker of a pool is idle before other nodes hear of its room.
	restTime = 100 * time.Millisecond
	// longRest is how long an offer has stood before a further worker may have its room. Otherwise a pool that grows
	// would take the only worker of another in each gap between two requests, and lose its own to that one's next.
	longRest = 2 * time.Second

	// A worker whose first call cost costly or more, as with large imports, stays warmFactor times as long.
	costly, warmFactor = 500 * time.Millisecond, 100
)

// offer is an instance that its maker would end for others.
type offer struct {
	since  time.Time
	wanted func() // nil: it has been called
}

// Offer says that an instance of this node is idle. wanted is called once if waiting work needs its room, and
// must not wait; the maker then ends the instance, or takes the offer back with nil.
func (r *Router) Offer(id yr.ID, wanted func()) {
	r.turn(func() {
		if delete(r.offers, id); wanted != nil {
			r.offers[id] = &offer{r.now, wanted}
		}
		r.hungry = true
		r.kick()
	})
}

// snapshot is this node, for a scheduler that changes it in thought.
func (r *Router) snapshot() scheduler.Node {
	node := r.node
	node.Available, node.Running, node.Devices = r.free.Clone(), maps.Clone(r.node.Running), slices.Clone(r.node.Devices)
	return node
}

// withoutIdle is this node if all had ended that rests; false if nothing does.
func (r *Router) withoutIdle() (node scheduler.Node, some bool) {
	for _, w := range r.workers {
		rests := w.spare() && r.now.Sub(w.idleSince) >= restTime || w.in != nil && r.offers[w.in.id] != nil
		if !rests || !w.bundle.Group.IsZero() {
			continue
		}
		if !some {
			node, some = r.snapshot(), true
		}
		node.Give(w.plan)
	}
	return node, some
}

// spare reports whether it is a process of a pool on this node that nobody needs now.
func (w *worker) spare() bool {
	if g := w.relay; g != nil {
		return g.joined && g.idle() && w.session != nil && w.ending == ""
	}
	return w.pool != nil && w.host == nil && w.load.Len() == 0 && w.Open() && w.pool.queue.Len() == 0
}

// askForRoom asks for as few offered instances as w needs, those that have rested longest. It reports whether
// its room is on its way.
func (r *Router) askForRoom(w *worker, need yr.Resources, o *wirepb.Options) bool {
	if len(r.offers) == 0 || !w.bundle.Group.IsZero() {
		return false
	}
	node := r.snapshot()
	var offered []*worker
	for _, other := range r.workers {
		switch idle := r.offers[other.instance()]; {
		case other.host != nil:
		case other.ending != "", idle != nil && idle.wanted == nil:
			node.Give(other.plan)
		case idle != nil && (!o.GetFurther() || r.now.Sub(idle.since) >= longRest):
			offered = append(offered, other)
		}
	}
	slices.SortFunc(offered, func(a, b *worker) int { return r.offers[a.instance()].since.Compare(r.offers[b.instance()].since) })
	running := make([]scheduler.Running, len(offered))
	for i, other := range offered {
		running[i] = scheduler.Running{ID: other.instance(), Node: r.opt.Node, Tenant: w.job.tenant, Priority: i, Plan: other.plan}
	}
	_, q := r.request(need, o, w.job)
	q.Affinities, q.PreferredOrFail, q.Priority = nil, false, len(running)
	state := &scheduler.State{Nodes: []scheduler.Node{node}}
	if scheduler.Place(state, q).Verdict == scheduler.Placed {
		return true
	}
	victims := scheduler.Preempt(state, q, running)
	for _, victim := range victims {
		idle := r.offers[victim.ID]
		idle.wanted()
		idle.wanted = nil
	}
	return len(victims) > 0
}

// askForAny asks for one offered instance, unless one is leaving: a resource group finds no room.
func (r *Router) askForAny() {
	var oldest *offer
	for _, idle := range r.offers {
		if idle.wanted == nil {
			return
		}
		if oldest == nil || idle.since.Before(oldest.since) {
			oldest = idle
		}
	}
	if oldest != nil {
		oldest.wanted()
		oldest.wanted = nil
	}
}

// Where finds the node for an instance that is to be at home where it runs: this one if it has room, else one that
// has, else one where enough is idle. The room is held for a moment for the instance that names the placement.
func (r *Router) Where(ctx context.Context, tenant yr.Tenant, o *wirepb.Options) (p yr.Placement, err error) {
	var q scheduler.Request
	plan, mayWaitHere := scheduler.Plan{Verdict: scheduler.Wait}, false
	p.ID = r.opt.Tag.NewID()
	r.turn(func() {
		var state *scheduler.State
		state, q = r.request(needOf(o), o, &job{tenant: tenant})
		plan = scheduler.Place(state, q)
		mayWaitHere = plan.Verdict != scheduler.Never && !r.node.Cordoned
		if r.led(o) {
			plan.Verdict = scheduler.Wait
		} else if plan.Verdict == scheduler.Placed {
			r.node.Take(plan)
			r.promised[p.ID] = plan
			time.AfterFunc(promiseTime, func() { r.turn(func() { r.redeem(p.ID) }) })
		}
	})
	if q.ID = p.ID; plan.Verdict != scheduler.Placed && !r.alone() {
		if plan, err = r.opt.Cluster.Schedule(ctx, q); err != nil {
			plan = scheduler.Plan{Verdict: scheduler.Wait, Reason: "the leader could not be asked for a node: " + yr.Reason(err)}
		}
	}
	switch {
	case plan.Verdict == scheduler.Never:
		return p, yr.E("schedule", plan.Code, "%s", plan.Reason)
	case plan.Verdict == scheduler.Placed:
		p.Node = plan.Node
	case mayWaitHere:
		p.Node, p.Waits = r.opt.Node, cmp.Or(plan.Reason, waitsFor(q.Need))
	default:
		p.Waits = cmp.Or(plan.Reason, waitsFor(q.Need))
	}
	return p, nil
}

// redeem frees the room that was held here for a placement.
func (r *Router) redeem(placement yr.ID) {
	if plan, ok := r.promised[placement]; ok {
		delete(r.promised, placement)
		r.node.Give(plan)
		r.hungry = true
	}
}

// seatHere finds room for an instance that Where has placed.
func (r *Router) seatHere(w *worker, need yr.Resources, o *wirepb.Options) error {
	placement, _ := yr.ParseID(o.GetPlacement())
	w.chosen = true
	r.redeem(placement)
	err := r.reserve(w, need, o)
	switch {
	case err == nil:
		r.took(placement)
	case yr.CodeOf(err) != yr.ResourceNotEnough, r.node.Cordoned, r.askForRoom(w, need, o):
	case o.GetOvercommit() && len(r.workers) < r.opt.MaxWorkers && r.overcommit(w, need):
		return nil
	}
	return err
}

// weigh decides, at the first result of a pool's worker, how long it stays when it is idle.
func (r *Router) weigh(w *worker) {
	w.idleTime = w.job.recycle
	cost := r.now.Sub(w.idleSince)
	if cost < costly || w.job.recycle != defaultRecycle || w.host != nil || !w.bundle.Group.IsZero() { // only here is it surely asked for its room
		return
	}
	var used unix.Timespec
	if unix.ClockGettime(processClock(w.pid), &used) == nil { // a call that sleeps is no costly start
		cost = min(cost, time.Duration(used.Nano()))
	}
	if cost >= costly {
		w.idleTime = min(warmFactor*cost, maxRecycle)
	}
}

// processClock is clock_getcpuclockid(3).
func processClock(pid int) int32 { return ^int32(pid)<<3 | 2 } //nolint:gosec // a pid has 22 bits
