package workers

import (
	"slices"
	"time"

	"yr/agent/calls"
	"yr/agent/groups"
	"yr/agent/remote"
	"yr/pkg/yr"
	"yr/scheduler"
)

// Finding a node for a new worker: this node, then a peer that is known to have resources, then the leader's choice.

// StartAt starts a worker on the node that the leader has chosen.
func (t *Table) StartAt(plan scheduler.Plan, w *Worker, caller *calls.Caller) error {
	w.Assigned = true
	if plan.Node == t.loop.Node {
		t.opt.Capacity.Confirm(w.ID)
		return t.start(w, caller)
	}
	if w.InGroup() {
		w.Bundle.Index = plan.Bundle
	}
	t.startOn(plan.Node, w)
	return nil
}

// start finds resources for a worker and starts it. The error says what is short.
func (t *Table) start(w *Worker, caller *calls.Caller) error {
	if t.loop.ShuttingDown() {
		return yr.E("start worker", yr.ScheduleCancelled, "the node is shutting down")
	}
	if w.ID.IsZero() {
		w.ID = t.loop.Tag.NewID()
	}
	node, err := t.findNode(w, caller)
	if err == nil {
		t.startOn(node, w)
	}
	return err
}

func (t *Table) startOn(node yr.Node, w *Worker) {
	if w.ID.IsZero() {
		w.ID = t.loop.Tag.NewID()
	}
	t.started++
	t.add(w)
	if node != t.loop.Node {
		t.requestRemote(t.opt.Peers.Connect(node), w)
		return
	}
	if mayRunAgain := w.restartable() || w.Instance.IsZero() && w.Options.GetRetryTimes() > 0; !mayRunAgain {
		t.opt.Capacity.Groups().Pin(w.Bundle, w.Peer)
	}
	p, _ := w.process.local()
	p.launch()
}

// findNode returns the node for a worker. If that is this node, the resources are acquired.
func (t *Table) findNode(w *Worker, caller *calls.Caller) (yr.Node, error) {
	ledger, claim, own := t.opt.Capacity, &w.Claim, w.relayed() == nil
	if w.Options.GetPlacement() != "" {
		return t.loop.Node, t.acquirePlaced(w)
	}
	if w.onlyOn != "" {
		err := ledger.Admit(claim)
		if err == nil && w.onlyOn == t.loop.Node {
			err = t.acquire(w)
		}
		return w.onlyOn, err
	}
	if own {
		if node := ledger.TakeGrant(claim); node != "" {
			return node, nil
		}
		if err := ledger.Admit(claim); err != nil {
			return "", err
		}
		if t.opt.Cluster != nil && w.spreads(caller) {
			w.spreadTo = t.leastUsedNode(w)
			if w.spreadTo != t.loop.Node {
				return w.spreadTo, nil
			}
		}
	}
	node, err := t.loop.Node, t.acquire(w)
	if err != nil && own && !t.opt.Peers.Standalone() {
		node, err = t.findPeer(w, err)
	}
	switch {
	case err == nil:
	case !t.opt.Peers.Standalone() || yr.CodeOf(err) == yr.ResourceNotEnough:
		if caller.Blocked() && len(w.Avoid) == 0 && t.takeForAwaited(w) {
			return t.loop.Node, nil
		}
		if !ledger.LeaderMayPlace(claim) { // otherwise only once the leader has found no node either
			ledger.Preempt(claim)
		} else if w.Assigned { // this node was chosen for its idle workers
			ledger.AcceptOffers(claim)
		}
	}
	return node, err
}

func (t *Table) acquire(w *Worker) error {
	if slices.Contains(w.Avoid, t.loop.Node) {
		return yr.E("start worker", yr.ResourceNotEnough, "another node is being looked for")
	}
	if t.atWorkerLimit() {
		return yr.E("start worker", yr.ResourceNotEnough, "this node runs %d worker processes, the most it may", t.opt.MaxWorkers)
	}
	return t.opt.Capacity.Acquire(&w.Claim)
}

func (t *Table) atWorkerLimit() bool { return len(t.workers)-t.remotes >= t.opt.MaxWorkers }

// acquirePlaced takes the resources of an instance that capacity.Ledger.Place has assigned to this node.
func (t *Table) acquirePlaced(w *Worker) error {
	ledger := t.opt.Capacity
	placement, _ := yr.ParseID(w.Options.GetPlacement())
	w.Assigned = true
	ledger.ReleasePromise(placement)
	err := t.acquire(w)
	switch {
	case err == nil:
		ledger.Confirm(placement)
	case yr.CodeOf(err) != yr.ResourceNotEnough, ledger.IsCordonedFor(&w.Claim), ledger.AcceptOffers(&w.Claim):
	case w.Options.GetOvercommit() && !t.atWorkerLimit() && ledger.Overcommit(&w.Claim):
		return nil
	case w.IsFirstOfWorkload() && !t.atWorkerLimit() && ledger.Borrow(&w.Claim):
		return nil
	}
	return err
}

// takeForAwaited takes resources that are not free, for a worker whose caller waits. Otherwise waiting callers could keep
// all resources for ever.
func (t *Table) takeForAwaited(w *Worker) bool {
	if t.allBlocked() {
		return t.opt.Capacity.Overcommit(&w.Claim)
	}
	if p, ok := w.owner.(*pool); ok && p.runsAwaitedCall() {
		return false
	}
	return !t.atWorkerLimit() && t.opt.Capacity.Borrow(&w.Claim)
}

// maxAwaitedTurn is how long an awaited call keeps its pool from borrowing. Its caller may be waiting for another call.
const maxAwaitedTurn = 30 * time.Second

// runsAwaitedCall reports whether a worker of the pool will get to its awaited calls one after another.
func (p *pool) runsAwaitedCall() bool {
	runsOne := func(w *Worker) bool {
		c, _ := w.Current()
		return c != nil && !w.Blocked() && c.Caller().Blocked() && w.load.Running(p.table.loop.Now()) < maxAwaitedTurn
	}
	return slices.ContainsFunc(p.starting, (*Worker).isLocal) || slices.ContainsFunc(p.workers, runsOne)
}

// allBlocked reports whether no worker will release resources until further work has run.
func (t *Table) allBlocked() bool {
	for _, w := range t.workers {
		if !w.Connected() || w.ending != "" || w.Tasks() > 0 && !w.Blocked() {
			return false
		}
	}
	return true
}

// findPeer looks for another node without asking the leader. shortage is why the worker does not fit here.
func (t *Table) findPeer(w *Worker, shortage error) (yr.Node, error) {
	if !w.InGroup() {
		if plan, ok := remote.Choose(w.Request(), t.candidates); ok {
			return plan.Node, nil
		}
	} else if !t.opt.Capacity.LeaderMayPlace(&w.Claim) {
		return t.findBundle(w)
	}
	return "", shortage
}

// candidates yields the sampled nodes, corrected by the requests and refusals since their reports.
func (t *Table) candidates(yield func(scheduler.Node) bool) {
	for _, c := range t.opt.Cluster.Sample() {
		if c.InPool() { // only the leader knows all of them, and can pack them
			continue
		}
		usable := true
		if p := t.opt.Peers.Get(c.ID); p != nil {
			c.Available, usable = t.shared.Of(p).remote.Available(c.Available, c.ReportedAt, t.loop.Now())
			usable = usable && !p.Silent()
		}
		if usable && !yield(c.Node) {
			return
		}
	}
}

// findBundle looks for a bundle on another node, of a resource group whose home is this node.
func (t *Table) findBundle(w *Worker) (yr.Node, error) {
	node, bundle, err := t.opt.Capacity.Groups().Offer(w.Group(), w.Bundle, w.Need, func(b groups.Bundle) yr.Resources {
		used := yr.Resources{}
		for _, other := range t.workers {
			if other.Bundle == b && other.Host() != nil {
				used.Add(other.Need)
			}
		}
		return used
	})
	if err == nil {
		w.Bundle = bundle
	} else if yr.CodeOf(err) == yr.ResourceNotEnough {
		t.stopIdleRemote(w)
	}
	return node, err
}

// stopIdleRemote stops another pool's idle remote worker in a bundle that w may use, unless one is being stopped.
func (t *Table) stopIdleRemote(w *Worker) {
	var victim *Worker
	for _, other := range t.workers {
		switch _, idle := other.IdleSince(); {
		case other.Host() == nil || !w.MayUse(other.Bundle) || !other.Instance.IsZero() || other.owner == w.owner:
		case other.ending != "":
			return
		case idle:
			victim = other
		}
	}
	if victim != nil {
		victim.Stop("others needed its room")
	}
}
