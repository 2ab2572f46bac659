package workers

import (
	"time"

	"yr/agent/calls"
	"yr/agent/capacity"
	"yr/agent/groups"
	"yr/agent/remote"
	"yr/pkg/retry"
	"yr/pkg/yr"
	"yr/scheduler"
)

// Finding a node for a new worker: this node, then a peer that is known to have resources, then the leader's choice.

const (
	// maxStartFailures is how many workers in a row may exit before they connect, until the work fails.
	maxStartFailures = 3
	startBackoff     = 50 * time.Millisecond
	// leaderInterval is the least time between two requests to the leader for the same work.
	leaderInterval = 250 * time.Millisecond
)

// Requester is a pool or an instance that needs a worker.
type Requester interface {
	// WantsWorker reports whether the need still exists, and which session waits for the work.
	WantsWorker() (*calls.Caller, bool)
	NewWorker() *Worker
	WorkerPlaced(w *Worker)
	SetWaitReason(reason string)
	Unschedulable(cause error)
}

// Demand paces a requester's attempts to get a worker.
type Demand struct {
	inFlight bool      // a request to the leader
	askAt    time.Time // the earliest next one
	failures int
	failure  error
	startAt  time.Time
}

// Failed records a worker that did not connect, and reports whether the work should fail.
func (d *Demand) Failed(now time.Time, cause error) (giveUp bool) {
	d.failures++
	d.failure, d.startAt = cause, now.Add(retry.Delay(startBackoff, time.Second, d.failures))
	d.failures %= maxStartFailures
	return d.failures == 0
}

// Succeeded resets the count of failures.
func (d *Demand) Succeeded() { d.failures, d.failure = 0, nil }

// BackingOff returns the last failure for as long as no worker should be started.
func (d *Demand) BackingOff(now time.Time) error {
	if now.Before(d.startAt) {
		return d.failure
	}
	return nil
}

// Place tries to start one worker, and reports whether it has. Otherwise the leader may still find a node.
func (t *Table) Place(r Requester, d *Demand) bool {
	caller, _ := r.WantsWorker()
	w := r.NewWorker()
	err := t.start(w, caller)
	switch code := yr.CodeOf(err); {
	case err == nil:
		r.WorkerPlaced(w)
	case t.opt.Capacity.LeaderMayPlace(&w.Claim) && (code == yr.ResourceNotEnough || code == yr.ResourceConfigError):
		if !t.loop.Now().Before(d.askAt) && !t.askLeader(r, d) {
			r.SetWaitReason(err.Error())
		}
	case code == yr.ResourceNotEnough:
		r.SetWaitReason(err.Error())
	default:
		r.Unschedulable(err)
	}
	return err == nil
}

func (t *Table) askLeader(r Requester, d *Demand) bool {
	w := r.NewWorker()
	if d.askAt.IsZero() {
		r.SetWaitReason(capacity.WaitsFor(w.Need))
	}
	return t.opt.Capacity.RequestNode(&d.inFlight, &w.Claim, func(plan scheduler.Plan, err error) {
		d.askAt = t.loop.Now().Add(leaderInterval)
		switch caller, wanted := r.WantsWorker(); {
		case !wanted:
		case err != nil:
			r.SetWaitReason(capacity.WaitsFor(w.Need) + "; the leader could not be asked for a node: " + yr.Reason(err))
		case plan.Verdict == scheduler.Never:
			r.Unschedulable(yr.E("schedule", plan.Code, "%s", plan.Reason))
		case plan.Verdict == scheduler.Wait:
			r.SetWaitReason(plan.Reason)
			t.opt.Capacity.Preempt(&w.Claim)
		default:
			if err := t.StartAt(plan, w, caller); err != nil {
				r.SetWaitReason(err.Error())
				return
			}
			if w.Instance.IsZero() {
				d.askAt = time.Time{} // the next worker may fit too
			}
			r.WorkerPlaced(w)
		}
	})
}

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
	p, _ := w.process.local()
	p.launch()
}

// findNode returns the node for a worker. If that is this node, the resources are acquired.
func (t *Table) findNode(w *Worker, caller *calls.Caller) (yr.Node, error) {
	ledger, claim, own := t.opt.Capacity, &w.Claim, w.relayed() == nil
	if w.Options.GetPlacement() != "" {
		return t.loop.Node, t.acquirePlaced(w)
	}
	if own {
		if err := ledger.Admit(claim); err != nil {
			return "", err
		}
	}
	node, err := t.loop.Node, t.acquire(w)
	if err != nil && own && !t.opt.Peers.Standalone() {
		node, err = t.findPeer(w, err)
	}
	switch {
	case err == nil:
	case !t.opt.Peers.Standalone() || yr.CodeOf(err) == yr.ResourceNotEnough:
		if caller.Blocked() && t.allBlocked() && ledger.Overcommit(claim) { // deeply nested calls would deadlock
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
	if len(t.workers) >= t.opt.MaxWorkers {
		return yr.E("start worker", yr.ResourceNotEnough, "this node runs %d worker processes, the most it may", t.opt.MaxWorkers)
	}
	return t.opt.Capacity.Acquire(&w.Claim)
}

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
	case yr.CodeOf(err) != yr.ResourceNotEnough, ledger.Cordoned(), ledger.AcceptOffers(&w.Claim):
	case w.Options.GetOvercommit() && len(t.workers) < t.opt.MaxWorkers && ledger.Overcommit(&w.Claim):
		return nil
	}
	return err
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
		usable := true
		if p := t.opt.Peers.Get(c.ID); p != nil {
			c.Available, usable = t.shared.Of(p).remote.Room(c.Available, c.Heard, t.loop.Now())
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
