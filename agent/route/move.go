package route

import (
	"slices"
	"strings"
	"time"

	"yr/agent/dispatch"
	"yr/agent/drain"
	"yr/agent/keys"
	"yr/pkg/yr"
	"yr/scheduler"
	"yr/store"
)

// Workers of this node that run on one that is being drained. Those of pools retire. An instance
// moves between two calls: room is found for it, its mailbox is paused until the worker has answered
// everything, it saves its state, and only then its worker ends. Whatever fails before that, it
// goes on where it is.

// move is how far an instance is with that.
type move struct {
	drain.Attempts
	from    *worker // nil: it is not moving
	to      *worker // has no process yet
	plan    scheduler.Plan
	planned time.Time
	asking  bool                // the leader, for room
	paused  bool                // no call is delivered
	saving  bool                // the pause has no limit any more
	stopped bool                // from was told to end
	home    yr.Node             // that is asked to be its home, or is by now; "": none
	state   *store.Name[waiter] // held: it has the references that are in the saved state
}

// saveMethod is a method of every instance in Python. It saves the instance and returns the
// references in it.
const saveMethod = "__yr_save__"

// vacate does without the workers that the node runs for this one, and says by their numbers why
// instances do not move now.
func (n *neighbour) vacate() map[uint32]string {
	r, stay := n.r, make(map[uint32]string)
	for _, w := range n.workers.All() {
		switch {
		case w.ending != "" || r.recovery != nil:
		case w.pool != nil:
			w.retiring = w.retiring || w.load.Len() > 0 // the node itself ends those that are idle
		case w.in.worker == w:
			if why := r.beginMove(w.in); why != "" {
				stay[w.number] = strings.ToValidUTF8(why, "?")
			}
		}
	}
	return stay
}

// beginMove has the leader look for room, if it is time for that, and says what has stood in the way.
func (r *Router) beginMove(in *instance) (why string) {
	m, w := &in.move, in.worker
	switch {
	case in.options.GetRecoverRetryTimes() == 0:
		return "it cannot be restarted without recover_retry_times; end it, or wait for its end"
	case in.ctor == nil:
		return "what it was made of was lost in a crash of the daemon of node " + string(r.opt.Node) + "; end it"
	case in.state != yr.StateRunning || m.from != nil || !m.Due(r.now):
		return m.Reason
	}
	to := &worker{in: in, job: in.job, load: room(in.options.GetConcurrency())}
	r.findRoom(in, to, func(why string) {
		if why != "" {
			m.Postpone(r.now, why)
			return
		}
		m.from, m.to = w, to
		r.pause(in)
	})
	return m.Reason
}

// planGood is how long the leader holds the room back that it has found, and a little longer.
const planGood = 3 * time.Second

// findRoom asks the leader where the next worker of a running instance can go.
func (r *Router) findRoom(in *instance, to *worker, then func(why string)) {
	m, w := &in.move, in.worker
	if at := w.host; at != nil && at.drain.knows && r.changesHome(in) && slices.Contains(r.staying(), at.node) {
		m.plan, m.planned = scheduler.Plan{Node: at.node}, r.now // the room that it has
		then("")
		return
	}
	asks := r.ask(&m.asking, to, in.need, in.options, func(plan scheduler.Plan, err error) {
		switch {
		case in.worker != w || in.state != yr.StateRunning:
		case err != nil:
			then("the leader could not be asked for another node: " + yr.Reason(err))
		case plan.Verdict != scheduler.Placed:
			then("no other node has room for it: " + strings.Join(strings.Fields(plan.Reason), " "))
		case r.changesHome(in) && !r.neighbour(plan.Node).drain.knows:
			then("node " + string(plan.Node) + " has room for it, but does not answer yet, or runs a version of yr that takes nothing over")
		default:
			m.plan, m.planned = plan, r.now
			then("")
		}
	})
	if !asks {
		then("its resource group is not there")
	}
}

// pause holds the instance's calls back.
func (r *Router) pause(in *instance) {
	m, to := &in.move, in.move.to
	m.paused, m.Reason = true, ""
	if m.from.load.Room > 1 { // else they would wait anyway
		r.later(m.Patience(), func() {
			if m.to == to && !m.saving {
				r.stay(in, "it is never between two calls; have its callers pause")
			}
		})
	}
	r.saveIfIdle(in)
}

// stay calls a move off.
func (r *Router) stay(in *instance, why string) {
	r.endMove(in)
	in.move.Fail(r.now, why)
	if in.worker != nil {
		r.pump(in)
	}
}

// endMove forgets a move, however it has ended.
func (r *Router) endMove(in *instance) {
	m := &in.move
	if m.state != nil {
		r.names.Unhold(m.state)
	}
	*m = move{Attempts: m.Attempts, asking: m.asking}
}

// saveIfIdle goes on with a move when the worker has answered everything.
//
// hot: once per chunk of results.
func (r *Router) saveIfIdle(in *instance) {
	if m := &in.move; m.paused && !m.saving && m.from == in.worker && m.from.load.Len() == 0 && len(r.resumedAt(m.from)) == 0 {
		r.save(in)
	}
}

// save finds out whether the instance can save its state, and then ends its worker.
func (r *Router) save(in *instance) {
	m, w, to := &in.move, in.worker, in.move.to
	if in.state != yr.StateRunning || !w.connected() {
		r.stay(in, "")
		return
	}
	m.saving = true
	if r.now.Sub(m.planned) > planGood { // a call took long
		r.findRoom(in, to, func(why string) {
			if why != "" {
				r.stay(in, why)
				return
			}
			r.save(in)
		})
		return
	}
	then := func(why string, save bool) {
		switch {
		case m.to != to || in.worker != w || in.state != yr.StateRunning:
		case why != "":
			r.stay(in, why)
		default:
			grace := r.grace(in.options)
			m.stopped, w.ending, in.killAt = true, "its node is being drained", r.now.Add(grace)
			r.shutDown(w, w.ending, grace, save)
		}
	}
	if in.job.languageOf(in.options) != "python" { // its worker saves it as it ends, and cannot take that back
		r.hasSaved(in, func(why string) { then(why, true) })
		return
	}
	c := &call{id: r.opt.Tag.NewID(), in: in, job: in.job, method: []byte(saveMethod), returns: 1, since: r.now}
	state := r.names.Expect(c.id.Return(0))
	r.names.Hold(state)
	m.state = state
	state.Waiters = append(state.Waiters, waiter{result: &awaited{waits: 1, then: func() {
		switch v := &state.Value; {
		case state.State != store.Failed:
			then("", false)
		case v.Serialized:
			then("its state cannot be saved; see `yr logs "+in.id.String()+"`", false)
		default:
			then(string(v.Bytes), false)
		}
	}}})
	r.calls.Set(c.id, c)
	r.deliver(w, c)
}

// hasSaved asks whether the instance has ever saved its state; if not, then is told so.
func (r *Router) hasSaved(in *instance, then func(why string)) {
	r.data.Ask(keys.Exist, in.job.tenant.Hidden(), stateKeys(in.id)[:1], 0, func(outcomes []keys.Outcome, err error) {
		if err != nil || len(outcomes) == 0 || outcomes[0].Number == 0 {
			then("it has never saved its state, so it may not be able to; have it save once, or end it")
			return
		}
		then("")
	})
}

// goOnElsewhere is told that the worker of an instance is gone, and reports whether that was for a move.
func (r *Router) goOnElsewhere(in *instance, unanswered []dispatch.Task[*call]) bool {
	m := &in.move
	if !m.stopped {
		if m.from != nil {
			r.endMove(in)
		}
		return false
	}
	r.opt.Log.Info().Stringer("instance", in.id).Str("to", string(m.plan.Node)).Msg("an instance moves, for a node is being drained")
	r.requeueAll(m.from, unanswered)
	to, plan := m.to, m.plan
	*m = move{state: m.state} // until it is constructed
	if r.changesHome(in) && r.neighbour(plan.Node).drain.knows {
		m.home = plan.Node
		in.set(yr.StateSuspend, "it moves to node "+string(m.home))
		r.handHome(in)
		return true
	}
	in.restarts, in.moves = in.restarts+1, in.moves+1
	if ms := in.options.GetRecoverTimeoutMs(); ms > 0 {
		in.recoverBy = r.now.Add(milliseconds(ms))
	}
	if r.follow(plan, to, in.need, in.options, "instance "+in.id.String(), in.ctor.caller) != nil {
		r.ctorReady(in)
		return true
	}
	r.placed(in, to)
	return true
}
