package instances

import (
	"slices"
	"strings"
	"time"

	"yr/agent/drain"
	"yr/agent/keys"
	"yr/agent/objects"
	"yr/agent/workers"
	"yr/pkg/wire"
	"yr/pkg/yr"
	"yr/scheduler"
	"yr/store"
)

// Moving an instance to another node, between two calls. The leader finds a node, the mailbox pauses until the
// worker has answered everything, the instance saves its state, and only then does the worker stop. If an earlier step
// fails, the instance continues where it is.

// planTTL is a little longer than the leader reserves the resources of a placement.
const planTTL = 3 * time.Second

// move is the state of a move.
type move struct {
	drain.Attempts
	inFlight  bool            // a request to the leader
	next      *workers.Worker // not started yet; while it is set, the mailbox is paused
	plan      scheduler.Plan
	plannedAt time.Time
	saving    bool            // the pause has no limit any more
	stopped   bool            // the old worker was asked to exit
	home      yr.Node         // the next home, if that changes too
	saved     *objects.Object // holds the references in the saved state
}

func (o owner) Evacuate(w *workers.Worker) (obstacle string) {
	if o.in.worker != w {
		return ""
	}
	return o.in.beginMove()
}

func (in *Instance) beginMove() (obstacle string) {
	m, l := &in.move, in.table.loop
	switch {
	case !in.restartable():
		return "it cannot be restarted without " + in.restartOption() + "; end it, or wait for its end"
	case in.constructor == nil:
		return "what it was made of was lost in a crash of the daemon of node " + string(l.Node) + "; end it"
	case in.state != yr.StateRunning || m.next != nil || in.upgrade != nil || !m.Due(l.Now()):
		return m.Reason
	}
	next := owner{in}.NewWorker()
	in.planMove(next, func(obstacle string) {
		switch {
		case obstacle != "":
			m.Postpone(l.Now(), obstacle)
		case in.options.GetConcurrency() > 1:
			in.pause(next, m.MaxPause())
		default: // the calls would wait anyway
			in.pause(next, 0)
		}
	})
	return m.Reason
}

// planMove finds the node for the instance's next worker.
func (in *Instance) planMove(next *workers.Worker, done func(obstacle string)) {
	t, m, w := in.table, &in.move, in.worker
	if host := w.Host(); host != nil && host.Greeted() && in.changesHome() && slices.Contains(t.opt.Peers.Staying(), host.Node) {
		m.plan, m.plannedAt = scheduler.Plan{Node: host.Node}, t.loop.Now() // it reuses its present resources
		done("")
		return
	}
	requested := t.opt.Capacity.RequestNode(&m.inFlight, &next.Claim, func(plan scheduler.Plan, err error) {
		switch {
		case in.worker != w || in.state != yr.StateRunning:
		case err != nil:
			done("the leader could not be asked for another node: " + yr.Reason(err))
		case plan.Verdict != scheduler.Placed:
			done("no other node has room for it: " + strings.Join(strings.Fields(plan.Reason), " "))
		case in.changesHome() && !t.opt.Peers.Connect(plan.Node).Greeted():
			done("node " + string(plan.Node) + " has room for it, but does not answer yet")
		default:
			m.plan, m.plannedAt = plan, t.loop.Now()
			done("")
		}
	})
	if !requested {
		done("its resource group is not there")
	}
}

// pause holds calls back until the worker is idle, but for no longer than limit unless that is 0.
func (in *Instance) pause(next *workers.Worker, limit time.Duration) {
	m := &in.move
	m.next, m.Reason = next, ""
	if limit > 0 {
		in.table.loop.After(limit, func() {
			if m.next == next && !m.saving {
				in.abortMove("it is never between two calls; have its callers pause")
			}
		})
	}
	in.saveIfPaused()
}

// abortMove resumes the mailbox, for at least as long as it may have been paused.
func (in *Instance) abortMove(obstacle string) {
	in.endMove()
	in.move.Fail(in.table.loop.Now(), obstacle)
	in.dispatch()
}

func (in *Instance) endMove() {
	if in.move.saved != nil {
		in.table.opt.Objects.Unhold(in.move.saved)
	}
	in.move = move{Attempts: in.move.Attempts, inFlight: in.move.inFlight}
}

func (in *Instance) saveIfPaused() {
	if in.move.next != nil && !in.move.saving && in.worker.Tasks() == 0 {
		in.saveAndStop("")
	}
}

// saveAndStop makes sure that the instance can save its state, and then stops its worker.
func (in *Instance) saveAndStop(obstacle string) {
	t, m, w, next := in.table, &in.move, in.worker, in.move.next
	if obstacle != "" || in.state != yr.StateRunning || !w.Connected() {
		in.abortMove(obstacle)
		return
	}
	m.saving = true
	python := in.job.LanguageOf(in.options) == "python"
	stop := func(obstacle string) {
		switch {
		case m.next != next || in.worker != w || in.state != yr.StateRunning:
		case obstacle != "":
			in.abortMove(obstacle)
		default:
			m.stopped = true
			w.Shutdown("it moves to another node", t.opt.Workers.Grace(in.options), !python)
		}
	}
	switch {
	case t.loop.Since(m.plannedAt) > planTTL:
		in.planMove(next, in.saveAndStop)
	case python:
		in.callSave(stop)
	default: // the worker saves as it exits, which cannot be undone if that fails
		in.checkHasSaved(stop)
	}
}

// deliverSave has an idle worker save its state. The result is held until endMove.
func (in *Instance) deliverSave() *objects.Object {
	t := in.table
	c := t.opt.Calls.NewInternal(in.job, mailbox{in}, wire.SaveMethod)
	in.move.saved = t.opt.Objects.Expect(c.ID.Return(0))
	t.opt.Objects.Hold(in.move.saved)
	in.worker.Deliver(c, in.queue.duration.Estimate)
	return in.move.saved
}

func (in *Instance) callSave(done func(obstacle string)) {
	result := in.deliverSave()
	result.Waiters = append(result.Waiters, objects.Callback(func(error) {
		switch {
		case result.State != store.Failed:
			done("")
		case result.Value.Serialized:
			done("its state cannot be saved; see `yr logs " + in.id.String() + "`")
		default:
			done(string(result.Value.Bytes))
		}
	}))
}

func (in *Instance) checkHasSaved(done func(obstacle string)) {
	in.table.opt.Keys.Ask(keys.Exist, in.job.Tenant.Hidden(), in.stateKeys()[:1], 0, func(outcomes []keys.Outcome, err error) {
		if err != nil || len(outcomes) == 0 || outcomes[0].Number == 0 {
			done("it has never saved its state, so it may not be able to; have it save once, or end it")
		} else {
			done("")
		}
	})
}

// continueMove starts the next worker when the old one has exited.
func (in *Instance) continueMove() {
	t, next, plan := in.table, in.move.next, in.move.plan
	t.loop.Log.Info().Stringer("instance", in.id).Str("to", string(plan.Node)).Msg("an instance moves")
	in.move = move{saved: in.move.saved} // held until the instance is constructed
	if in.changesHome() && t.opt.Peers.Connect(plan.Node).Greeted() {
		in.move.home = plan.Node
		in.setState(yr.StateSuspend, "it moves to node "+string(plan.Node))
		in.handOver()
		return
	}
	in.moves++
	in.countRestart()
	in.setRestarts(next)
	if t.opt.Workers.StartAt(plan, next, in.constructor.Caller()) == nil {
		owner{in}.WorkerPlaced(next)
	} else {
		t.enqueue(in)
	}
}
