package route

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"yr/agent/launch"
	"yr/agent/remote"
	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
	"yr/scheduler"
)

// Remote workers: those that other nodes run for this one, which gives them their tasks as it
// does its own. Which node is asked is decided by agent/remote; relay.go is the other side.

// send queues a frame for the worker, wherever it is.
func (w *worker) send(add func(dst []byte) []byte) { w.sendDepth(0, add) }

// sendDepth is send for a task that is nested in so many calls.
//
// hot: once per delivered task.
func (w *worker) sendDepth(depth int, add func(dst []byte) []byte) {
	if w.host == nil {
		w.session.queue(add)
		return
	}
	w.host.queue(func(dst []byte) []byte {
		return wire.AppendRelay(dst, 0, w.number, uint32(depth), add) //nolint:gosec // bounded by the calls there can be
	})
}

// connected reports whether the worker can be sent frames.
func (w *worker) connected() bool {
	if w.host != nil {
		return w.joined
	}
	return w.session != nil && !w.session.closed
}

// elsewhere asks for a worker on another node that has room, as far as is known here.
func (r *Router) elsewhere(w *worker, need yr.Resources, o *wirepb.Options) bool {
	if r.opt.Cluster == nil {
		return false
	}
	_, request := r.request(need, o, w.job)
	plan, ok := remote.Choose(request, func(yield func(scheduler.Node) bool) {
		for _, c := range r.opt.Cluster.Sample() {
			if r.current(&c) && !yield(c.Node) {
				return
			}
		}
	})
	if ok {
		r.requestWorker(plan.Node, w, need, o)
	}
	return ok
}

// current has what was heard of a node corrected, and reports whether it may have room.
func (r *Router) current(c *Candidate) (room bool) {
	n := r.neighbours[c.ID]
	if n == nil {
		return true
	}
	if n.silent() {
		return false
	}
	c.Available, room = n.workers.Room(c.Available, c.Heard, r.now)
	return room
}

// requestWorker asks a node for a worker.
func (r *Router) requestWorker(node yr.Node, w *worker, need yr.Resources, o *wirepb.Options) {
	n := r.neighbour(node)
	w.host, w.number, w.need = n, n.workers.Add(w, need, r.now), need
	w.job.involve(n)
	m := &wirepb.Hire{
		Number: w.number, WorkerId: w.id[:], Job: r.info(w.job), Options: o, Need: need.Thousandths(),
		Concurrency: uint32(w.load.Room), Note: "pool", //nolint:gosec // 1 to 1000
	}
	m.Group, m.Bundle = w.bundle.Wire()
	if in := w.in; in != nil {
		m.InstanceId, m.Create, m.Note = in.id[:], in.message, "instance "+in.id.String()
		m.Restarts = uint32(in.restarts) //nolint:gosec // few
	}
	n.queue(func(dst []byte) []byte { return wire.AppendMessage(dst, wire.Hire, 0, m) })
}

// hired takes the answer to HIRE.
func (n *neighbour) hired(m *wirepb.Hired) error {
	r, w := n.r, n.workers.Get(m.GetNumber())
	if w == nil {
		if m.GetStatus().GetCode() == 0 { // nobody waited for it any longer
			d := &wirepb.Dismiss{Number: m.GetNumber(), Reason: "it came too late"}
			n.queue(func(dst []byte) []byte { return wire.AppendMessage(dst, wire.Dismiss, 0, d) })
		}
		return nil
	}
	if why := m.GetWaits(); why != "" {
		r.waits(w, why+" (on node "+string(n.node)+")")
		return nil
	}
	if code := yr.Code(m.GetStatus().GetCode()); code != yr.OK {
		r.refused(w, yr.E("start worker", code, "%s", m.GetStatus().GetMessage()), yr.Thousandths(m.GetAvailable()))
		return nil
	}
	w.pid = int(m.GetPid())
	if w.ending == "" {
		r.joined(w)
	}
	return nil
}

// tickRequested gives up a node that does not answer: somebody else may have room.
func (r *Router) tickRequested(w *worker) time.Duration {
	if !w.everJoined && r.now.Sub(w.born) > answerPatience && r.now.Sub(w.host.link.Heard()) > answerPatience {
		r.refused(w, yr.E("start worker", yr.ResourceNotEnough, "node %s does not answer", w.host.node), nil)
	}
	return tickBusy
}

// answerPatience is how long a node may say nothing at all before work that it was
// to take is given to others.
const answerPatience = 2 * time.Second

// silence is how long a node that is met may say nothing before it gets no new
// work: links have a sign of life every half second.
const silence = 1500 * time.Millisecond

// silent reports whether a node that should be there is not heard.
func (n *neighbour) silent() bool {
	return n.link.met && n.r.now.Sub(n.link.Heard()) > silence
}

// Watches reports whether either node runs workers for the other. Their link must not rest then: its silence ends them.
func (r *Router) Watches(node yr.Node) (watches bool) {
	r.turn(func() {
		n := r.neighbours[node]
		watches = n != nil && len(n.relays)+n.workers.Len() > 0
	})
	return watches
}

// refused gives up a worker for which the other node had no room after all. Whoever
// needs the worker looks for room again, on that node only when it was heard of anew.
func (r *Router) refused(w *worker, cause error, available yr.Resources) {
	n := w.host
	n.workers.Remove(w.number)
	delete(r.workers, w.id)
	if w.bundle.Group.IsZero() {
		n.workers.Refused(available, r.now)
	} else {
		r.groups.Full(w.bundle)
	}
	lack := yr.CodeOf(cause) == yr.ResourceNotEnough
	if p := w.pool; p != nil {
		p.starting--
		p.job.workers--
		p.reason = yr.Reason(cause)
		if !lack {
			r.neverJoined(p, w, yr.Reason(cause), cause)
		}
	} else if in := w.in; in.worker == w {
		in.worker = nil
		switch {
		case in.state == yr.StateExiting:
			r.buryAs(in, yr.StateExited)
		case in.state.Ended():
			r.bury(in)
		case lack:
			r.ctorReady(in)
		default:
			r.failInstance(in, yr.StateFatal, errorValue(cause))
		}
	}
	r.jobMayEnd(w.job)
	r.hungry = true
}

// gone takes the news that a remote worker has ended.
func (n *neighbour) gone(m *wirepb.Gone) error {
	switch w := n.workers.Get(m.GetNumber()); {
	case w == nil:
	case !w.everJoined: // the daemon there crashed while it started, which says nothing about the next start
		n.r.refused(w, yr.E("start worker", yr.ResourceNotEnough, "%s", m.GetText()), nil)
	default:
		w.endCode, w.moves = yr.Code(m.GetCode()), m.GetMoves()
		w.exit = &launch.Exit{Worker: w.id, Text: m.GetText(), Detail: yr.Detail(m.GetDetail() & 0x7f)}
		n.r.remoteWorkerGone(w, m.GetText(), m.GetStarted(), m.GetKnown())
	}
	return nil
}

// remoteWorkerGone buries a remote worker.
func (r *Router) remoteWorkerGone(w *worker, text string, started uint64, known bool) {
	w.host.workers.Remove(w.number)
	w.exit = cmp.Or(w.exit, &launch.Exit{Worker: w.id, Text: text})
	w.lastStarted, w.startKnown = started, known
	w.joined = false
	r.workerGone(w, nil)
}

// killProcess ends the process of a worker, wherever it is.
func (r *Router) killProcess(w *worker) {
	if w.host == nil {
		r.opt.Launcher.Kill(w.id)
		return
	}
	r.dismissRemote(w, false)
}

// dismissRemote has the node of a remote worker end it.
func (r *Router) dismissRemote(w *worker, graceful bool) {
	m := &wirepb.Dismiss{Number: w.number, Reason: w.ending, Graceful: graceful}
	w.host.queue(func(dst []byte) []byte { return wire.AppendMessage(dst, wire.Dismiss, 0, m) })
}

// fromWorker takes a frame that a remote worker sent.
func (n *neighbour) fromWorker(number uint32, frames []byte) error {
	r, w := n.r, n.workers.Get(number)
	h, body, _, err := wire.Next(frames)
	if err != nil {
		return err
	}
	if w == nil {
		return n.unwanted(h, body)
	}
	switch h.Type {
	case wire.ResultType:
		if h.Flags&wire.Item != 0 {
			return r.workerItem(w, body, n.peer)
		}
		id, values, _, err := wire.DecodeResult(body, n.peer.scratch[:0])
		if err != nil {
			return err
		}
		n.peer.scratch = values[:0]
		r.admit(n, id, values, func(values []wire.Value) {
			if n.workers.Get(number) != w {
				r.returnValues(n, id, values)
				return
			}
			r.result(w, h.Corr, id, values, n.peer)
			r.settled(w, 1)
		})
		return nil
	case wire.Blocked:
		after, err := wire.DecodeBlocked(body)
		if err == nil {
			r.blocked(w, after)
		}
		return err
	case wire.Unblocked:
		r.unblocked(w)
		return nil
	case wire.Yield:
		after, reason, err := wire.DecodeYield(body)
		if err == nil {
			r.yielded(w, after, reason)
		}
		return err
	}
	return yr.E("link", yr.FrameMalformed, "frame type %d is not one that a worker's node passes on", h.Type)
}

// unwanted gives back what a dismissed worker still returned.
func (n *neighbour) unwanted(h wire.Header, body []byte) error {
	if h.Type != wire.ResultType || n.r.recovery != nil { // a restarted daemon will hear of the worker, and this again
		return nil
	}
	if h.Flags&wire.Item != 0 {
		var v wire.Value
		id, index, err := wire.DecodeItem(body, &v)
		if err == nil {
			n.r.returnValues(n, itemID(id, index), []wire.Value{v})
		}
		return err
	}
	id, values, _, err := wire.DecodeResult(body, nil)
	if err == nil {
		n.r.returnValues(n, id, values)
	}
	return err
}

// ask has the leader look for room for work that no node known here has room for.
// One question at a time for each asker: done runs in a turn. It returns false if there is
// nothing to ask yet, because its resource group is not there.
func (r *Router) ask(asking *bool, w *worker, need yr.Resources, o *wirepb.Options, done func(plan scheduler.Plan, err error)) bool {
	if r.enter(w, o) != nil {
		return false
	}
	if *asking {
		return true
	}
	*asking = true
	w.id = r.opt.Tag.NewID()
	_, request := r.request(need, o, w.job)
	request = w.within(request)
	request.ID = w.id
	r.background(func(ctx context.Context) {
		plan, err := r.opt.Cluster.Schedule(ctx, request)
		r.turn(func() {
			*asking = false
			if n := r.neighbours[plan.Node]; err == nil && plan.Verdict == scheduler.Placed && n != nil && n.silent() {
				plan = scheduler.Plan{Verdict: scheduler.Wait, Reason: "node " + string(plan.Node) + " has room, but does not answer"}
			}
			plan.Reason = w.named(plan.Reason, o)
			done(plan, err)
		})
	})
	return true
}

// info is what another node needs to know of a job.
func (r *Router) info(j *job) *wirepb.JobInfo {
	home := r.opt.Tag
	if j.home != nil {
		home = j.home.tag
	}
	return &wirepb.JobInfo{
		Job: string(j.id), Tenant: string(j.tenant), Namespace: j.namespace, Language: j.language, Interpreter: j.interpreter,
		CodePaths: slices.Clone(j.codePaths), WorkingDir: j.dir, EnvVars: maps.Clone(j.env),
		RecycleMs: j.recycle.Milliseconds(), MaxWorkers: int64(j.maxWorkers), Home: home.String(), RuntimeEnv: j.runtimeEnv.String(),
	}
}
