package route

import (
	"os"
	"strings"
	"time"

	"golang.org/x/sys/unix"
	"google.golang.org/protobuf/proto"

	"yr/agent/dispatch"
	"yr/agent/launch"
	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
	"yr/scheduler"
)

// The life of a worker process: room is found for it, it is started, it connects,
// it is ended or ends, and what it leaves behind is dealt with.

// startPoolWorker starts a process for a pool if the node has room for it.
func (r *Router) startPoolWorker(p *pool, caller *Session) error {
	w := &worker{pool: p, job: p.job, load: dispatch.Load[*call]{Room: p.concurrency}}
	if err := r.start(w, p.need, p.options, "pool", caller); err != nil {
		return err
	}
	p.starting++
	p.job.workers++
	return nil
}

// follow starts a worker where the leader has placed it.
func (r *Router) follow(plan scheduler.Plan, w *worker, need yr.Resources, o *wirepb.Options, note string, caller *Session) error {
	w.chosen = true
	if plan.Node == r.opt.Node {
		r.took(w.id)
		return r.start(w, need, o, note, caller)
	}
	if !w.bundle.Group.IsZero() {
		w.bundle.Index = plan.Bundle
	}
	w.born, w.defined = r.now, make(map[uint32]bool)
	r.requestWorker(plan.Node, w, need, o)
	r.workers[w.id] = w
	r.counters.workersStarted.Add(1)
	return nil
}

// start reserves what w needs and launches it. The error says what is short.
func (r *Router) start(w *worker, need yr.Resources, o *wirepb.Options, note string, caller *Session) error {
	if r.closing {
		return yr.E("start worker", yr.ScheduleCancelled, "the node is shutting down")
	}
	if w.id.IsZero() {
		w.id = r.opt.Tag.NewID()
	}
	w.token = yr.NewID().String() + yr.NewID().String()
	w.born = r.now
	w.defined = make(map[uint32]bool)
	if err := r.seat(w, need, o, caller); err != nil {
		return err
	}
	r.workers[w.id] = w
	r.counters.workersStarted.Add(1)
	if w.host == nil {
		r.launch(w, o, note)
	}
	return nil
}

// seat finds room for a worker: on this node, or on one that is known here to have some.
func (r *Router) seat(w *worker, need yr.Resources, o *wirepb.Options, caller *Session) error {
	if o.GetPlacement() != "" {
		return r.seatHere(w, need, o)
	}
	if w.relay == nil {
		if err := r.tooImportant(o); err != nil {
			return err
		}
		if err := r.enter(w, o); err != nil {
			return err
		}
		if !w.chosen && r.led(o) {
			return yr.E("schedule", yr.ResourceNotEnough, "a node that meets its rules is being looked for")
		}
	}
	err := r.reserve(w, need, o)
	switch {
	case err == nil:
		return nil
	case w.relay != nil:
	case !w.bundle.Group.IsZero():
		if !r.alone() && !r.asks(w.job, o) {
			err = r.inBundle(w, need, o)
		}
	case r.elsewhere(w, need, o):
		return nil
	}
	if err != nil && caller.waits() && r.stuck() && r.overcommit(w, need) {
		return nil
	}
	if err != nil && !r.asks(w.job, o) { // else once the leader knows of no room either
		r.preempt(w, need, o)
	} else if err != nil && (w.chosen || w.relay != nil) { // it was sent here for what is idle
		r.askForRoom(w, need, o)
	}
	return err
}

// class is that of the instance which a worker hosts, without its module; "" for stateless calls.
func (w *worker) class() string {
	name := ""
	switch {
	case w.in != nil:
		name = w.in.class
	case w.relay != nil && !w.relay.instance.IsZero():
		var m wirepb.Create
		if proto.Unmarshal(w.relay.create, &m) == nil {
			name = m.GetName()
		}
	}
	return name[strings.LastIndexByte(name, '.')+1:]
}

// reserve takes resources for work that a session wants, if need be from idle
// workers of other pools.
func (r *Router) reserve(w *worker, need yr.Resources, o *wirepb.Options) error {
	if len(r.workers) >= r.opt.MaxWorkers {
		return yr.E("start worker", yr.ResourceNotEnough, "this node runs %d worker processes, the most it may", r.opt.MaxWorkers)
	}
	for {
		wait, err := r.place(w, need, o)
		if err != nil || !wait.short {
			return err
		}
		// What an idle worker holds comes back when its process is gone.
		if r.coming(w, need) || !r.endIdle(w.pool, w.bundle.Group) {
			return yr.E("schedule", yr.ResourceNotEnough, "%s", wait.reason)
		}
	}
}

// coming reports whether there is room for a worker once those are gone that are leaving.
func (r *Router) coming(w *worker, need yr.Resources) bool {
	coming := r.free.Clone()
	coming.Add(r.leaving)
	if w.bundle.Group.IsZero() {
		_, enough := coming.Fits(need)
		return enough
	}
	for b := range r.groups.Here() {
		if b.Group == w.bundle.Group && (w.bundle.Index == scheduler.AnyBundle || w.bundle.Index == b.Index) {
			if _, enough := coming.Fits(scheduler.Reserved(need, b.Group.String(), b.Index)); enough {
				return true
			}
		}
	}
	return false
}

// waits reports whether a session is a worker that waits inside a task.
func (s *Session) waits() bool {
	return s != nil && !s.closed && s.worker != nil && !s.worker.blockedAt.IsZero()
}

// stuck reports whether everything that runs on this node waits for something
// else: nothing will be released until one more piece of work is done.
func (r *Router) stuck() bool {
	for _, w := range r.workers {
		starting := !w.connected()
		if starting || w.ending != "" || w.tasks() > 0 && w.blockedAt.IsZero() {
			return false
		}
	}
	return true
}

// overcommit takes resources that are not there for work that everything else
// waits for: nested calls deeper than the node's memory would otherwise wait for
// each other for ever. Cards and custom resources may be real, so they are never
// taken twice.
func (r *Router) overcommit(w *worker, need yr.Resources) bool {
	for k, v := range need {
		if k != yr.CPU && k != yr.Memory && (r.free[k] < v || !w.bundle.Group.IsZero()) {
			return false
		}
	}
	if !w.bundle.Group.IsZero() {
		if w.bundle.Index == scheduler.AnyBundle {
			w.bundle.Index = 0
		}
		if !r.groups.Known(w.bundle) {
			return false
		}
		need = scheduler.Reserved(need, w.bundle.Group.String(), w.bundle.Index)
	}
	w.plan = scheduler.Plan{Node: r.opt.Node, Take: need}
	r.node.Take(w.plan)
	return true
}

// instance is the one that the worker hosts, here or for another node; zero if it has none.
func (w *worker) instance() yr.ID {
	switch {
	case w.in != nil:
		return w.in.id
	case w.relay != nil:
		return w.relay.instance
	}
	return yr.ID{}
}

// release gives back what the worker took.
func (r *Router) release(w *worker) {
	r.node.Give(w.plan)
	if w.ending != "" && w.leaves() {
		r.leaving.Sub(w.plan.Take)
	}
	r.reclaimCPU(w)
	w.plan = scheduler.Plan{}
	r.hungry = true
	r.kick()
}

// assign is asked for the worker that a HELLO names.
func (r *Router) assign(h *wirepb.Hello) (*worker, error) {
	id, err := yr.ParseID(string(h.GetWorkerId()))
	if err != nil {
		return nil, yr.Wrap("hello", yr.ParamInvalid, err)
	}
	w := r.workers[id]
	if w == nil || w.ending != "" {
		return nil, yr.E("hello", yr.InstanceExited, "worker %s is not wanted any more", id)
	}
	if w.token != h.GetToken() {
		return nil, yr.E("hello", yr.Unauthorized, "the token is not the one that worker %s was started with", id)
	}
	if w.everJoined {
		return nil, yr.E("hello", yr.Unauthorized, "worker %s has connected already; a token is good for one session", id)
	}
	return w, nil
}

// assignment tells the worker what it is.
func (w *worker) assignment(node yr.Node) *wirepb.WorkerAssignment {
	a := &wirepb.WorkerAssignment{
		Job: string(w.job.id), Tenant: string(w.job.tenant), Namespace: w.job.namespace,
		Concurrency: uint32(w.load.Room), Node: string(node), CodePaths: w.job.codePaths, //nolint:gosec // 1 to 1000
	}
	a.Group, a.Bundle = w.bundle.Wire()
	a.Options = w.options()
	switch {
	case w.in != nil:
		a.InstanceId = w.in.id[:]
		a.Create = w.in.message
		a.Restarts = uint32(w.in.restarts) //nolint:gosec // few
	case w.relay != nil:
		a.Create = w.relay.create
		a.Hire, a.Restarts = w.relay.number, w.relay.request.GetRestarts()
		if n := w.relay.owner; n != nil {
			a.Hirer, a.HirerTag = string(n.node), n.tag.String()
		}
		if !w.relay.instance.IsZero() {
			a.InstanceId = w.relay.instance[:]
		}
	}
	return a
}

// join connects a worker to its session.
func (r *Router) join(w *worker, s *Session, page *os.File) {
	w.session, w.home, s.worker, w.page = s, s.id, w, page
	r.joined(w)
}

// joined is told that a worker has connected, here or on the node that runs it.
func (r *Router) joined(w *worker) {
	w.everJoined, w.joined = true, true
	w.idleSince = r.now
	if w.relay != nil {
		r.relayJoined(w)
		return
	}
	if p := w.pool; p != nil {
		p.starting--
		p.failures, p.failure, p.startAt = 0, nil, time.Time{}
		p.workers = append(p.workers, w)
		r.logWorker(w)
		r.dispatch(p)
		return
	}
	r.construct(w.in)
}

// endIdle ends the worker that has been idle longest, to make room, and reports
// whether there was one. A pool's own idle workers are never in its way, and a resource
// group has its room for itself; group is zero for room that nobody reserved.
func (r *Router) endIdle(except *pool, group yr.ID) bool {
	var idle *worker
	for _, w := range r.workers {
		if w.bundle.Group != group || !w.spare() || w.pool != nil && w.pool == except {
			continue
		}
		if idle == nil || w.idleSince.Before(idle.idleSince) {
			idle = w
		}
	}
	if idle == nil {
		return false
	}
	r.endWorker(idle, "others needed its room")
	return true
}

// leaves reports whether the room of a worker that is being ended counts as on
// its way: an instance may take its time.
func (w *worker) leaves() bool { return w.pool != nil || w.relay != nil && w.relay.instance.IsZero() }

// endWorker ends a worker: one of functions that has nothing to do ends as its language's programs do, others
// are killed. What it still had is dealt with when it is gone.
func (r *Router) endWorker(w *worker, why string) {
	idle := w.pool != nil && w.load.Len() == 0 || w.relay != nil && w.relay.idle()
	r.stopWorker(w, why, idle)
}

// stopWorker ends a worker, which gets the grace period for that or is killed.
func (r *Router) stopWorker(w *worker, why string, graceful bool) {
	if w.ending != "" {
		return
	}
	w.ending = why
	if graceful { // it is idle
		r.unlogWorker(w)
	}
	if w.pool != nil {
		w.pool.without(w)
	}
	if w.leaves() {
		r.leaving.Add(w.plan.Take)
	}
	switch {
	case w.host != nil:
		r.dismissRemote(w, graceful)
	case graceful && w.connected() && r.opt.Grace > 0:
		w.killAt = r.now.Add(r.opt.Grace)
		r.shutDown(w, why, r.opt.Grace, false)
	default:
		r.killProcess(w)
	}
}

// measured takes a MEASURE frame.
func (s *Session) measured(m *wirepb.Measures) error {
	w := s.worker
	if w == nil {
		return yr.E("measure", yr.FrameMalformed, "only workers report measures")
	}
	if take := s.r.opt.Measures; take != nil {
		take.Take(w.id, map[string]string{"job_id": string(w.job.id), "instance_id": w.name().String()}, m.GetMeasures())
	}
	return nil
}

// name is what user code knows its process by: the instance that it hosts, or itself.
func (w *worker) name() yr.ID {
	if id := w.instance(); !id.IsZero() {
		return id
	}
	return w.id
}

// moveOut ends a worker because this node is being left. An instance runs its shutdown
// hook before, and if it is restarted elsewhere, it goes on from what it is now.
func (r *Router) moveOut(w *worker, why string) {
	var o *wirepb.Options
	switch {
	case w.in != nil:
		o = w.in.options
	case w.relay != nil && !w.relay.instance.IsZero():
		o = w.relay.options
	}
	if o == nil || w.session == nil || w.ending != "" {
		r.endWorker(w, why)
		return
	}
	grace := r.grace(o)
	w.ending, w.moves, w.killAt = why, true, r.now.Add(grace)
	r.shutDown(w, why, grace, o.GetRecoverRetryTimes() > 0)
}

// shutDown tells a worker to end, and whether to save its instance before.
func (r *Router) shutDown(w *worker, why string, grace time.Duration, save bool) {
	m := &wirepb.Shutdown{GraceMs: grace.Milliseconds(), Reason: why, Save: save}
	w.send(func(dst []byte) []byte { return wire.AppendMessage(dst, wire.Shutdown, 0, m) })
	r.soon()
}

// WorkerStarted is told how a start went.
func (r *Router) WorkerStarted(id yr.ID, pid int, err error) {
	r.turn(func() {
		w := r.workers[id]
		if w == nil {
			return
		}
		if err != nil {
			w.endCode = yr.CodeOf(err)
			r.workerGone(w, err)
			return
		}
		w.pid = pid
		if w.in != nil && w.in.span != nil && !w.everJoined {
			w.in.span.launched = r.now
		}
		if w.ending != "" {
			r.opt.Launcher.Kill(id) // it was ended before it had a process
		}
	})
}

// WorkerExited is told of the end of a process.
func (r *Router) WorkerExited(e launch.Exit) {
	r.turn(func() {
		if rec := r.recovery; rec != nil {
			r.neverBack(rec, e.Worker)
		}
		w := r.workers[e.Worker]
		if w == nil {
			return
		}
		w.exit = &e
		if w.session == nil {
			r.workerGone(w, nil)
		}
		// Otherwise its last results may still be in the socket: wait for its end.
	})
}

// workerLeft is told that a worker's connection ended.
func (r *Router) workerLeft(w *worker) {
	w.session = nil
	w.leftAt = r.now
	if w.pool != nil {
		w.pool.without(w)
	}
	if w.relay != nil {
		w.relay.Left()
	}
	if w.exit != nil {
		r.workerGone(w, nil)
		return
	}
	r.soon()
}

// workerGone buries a worker: process and connection are gone, or it never started.
func (r *Router) workerGone(w *worker, cause error) {
	delete(r.workers, w.id)
	r.unlogWorker(w)
	if r.opt.Measures != nil {
		r.opt.Measures.Gone(w.id)
	}
	if s := w.session; s != nil {
		// Its start was reported as failed, and yet it has connected: its process is nobody's.
		w.session, s.worker = nil, nil
		s.reject(yr.E("session", yr.InstanceExited, "worker %s is not wanted any more", w.id))
	}
	if w.ending == "" {
		r.counters.workersLost.Add(1)
	}
	started, known := w.started()
	if w.page != nil {
		_ = w.page.Close()
	}
	r.release(w)
	r.groups.Vacated(w.bundle)
	text := w.fate(cause)
	if w.relay != nil {
		r.relayGone(w, text, started, known)
		return
	}
	list := append(r.resumedAt(w), w.load.After(0)...)
	if p := w.pool; p != nil {
		p.without(w)
		p.job.workers--
		if !w.everJoined {
			p.starting--
			r.neverJoined(p, w, text, cause)
		}
		for i := len(list) - 1; i >= 0; i-- {
			c := list[i].Call
			r.lost(w, c, !known || c != nil && c.delivery <= started, text)
		}
	} else {
		r.instanceWorkerGone(w, list, text, cause)
	}
	r.jobMayEnd(w.job)
	r.hungry = true
}

// lost decides about a call whose worker is gone.
func (r *Router) lost(w *worker, c *call, ran bool, text string) {
	if c == nil || c.state != callRunning || c.worker != w {
		return
	}
	if !ran || w.endCode == yr.InstanceEvicted && c.fn != nil && c.fn.pool.options.GetPreemptible() {
		r.requeue(c) // never started, or allowed to be interrupted: costs no attempt
		return
	}
	if r.retry(c) {
		return
	}
	r.fail(c, yr.E("call "+c.name(), yr.WorkerLost,
		"its worker ended while it ran (%s); see `yr logs %s`, or set retry_times if it may run twice", text, w.id).With(w.exitDetail()))
}

// exitDetail returns how the worker's process ended, unless the router ended it.
func (w *worker) exitDetail() yr.Detail {
	if w.ending != "" || w.exit == nil {
		return yr.NoDetail
	}
	return w.exit.Detail
}

// fate says in words why a worker ended.
func (w *worker) fate(cause error) string {
	switch {
	case w.ending != "":
		return w.ending
	case cause != nil:
		return cause.Error()
	case w.exit != nil:
		return w.exit.Text
	}
	return "unknown"
}

// neverJoined counts workers that ended before they connected, and gives the
// pool's calls the reason when it is no accident any more.
func (r *Router) neverJoined(p *pool, w *worker, text string, cause error) {
	if w.ending != "" {
		return
	}
	p.failures++
	if cause == nil {
		cause = yr.E("start worker", yr.WorkerLost, "it ended before it could connect: %s; see %s/runtime-%s.err", text, r.opt.LogDir, w.id)
	}
	p.failure = cause
	p.startAt = r.now.Add(startBackoff << (p.failures - 1))
	if p.failures < startFailures {
		return
	}
	p.failures = 0
	r.failQueue(p, p.failure)
}

// startBackoff is the pause after a start that failed; it doubles with each.
const startBackoff = 50 * time.Millisecond

// openPage accepts a progress page if it is what it should be.
func openPage(fd int) *os.File {
	if fd < 0 {
		return nil
	}
	var st unix.Stat_t
	_, err := unix.FcntlInt(uintptr(fd), unix.F_GET_SEALS, 0) // only memory has seals: reading it never waits
	if err != nil || unix.Fstat(fd, &st) != nil || st.Mode&unix.S_IFMT != unix.S_IFREG {
		_ = unix.Close(fd)
		return nil
	}
	return os.NewFile(uintptr(fd), "progress page")
}
