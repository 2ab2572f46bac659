package route

import (
	"context"
	"os"
	"slices"

	"google.golang.org/protobuf/proto"

	"yr/agent/dispatch"
	"yr/agent/groups"
	"yr/agent/launch"
	"yr/agent/recovery"
	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
	"yr/scheduler"
	"yr/store"
)

// What a restarted daemon does. For whom it waits, and which of the calls that are sent again
// run already or are answered, is decided by agent/recovery; here workers, instances, jobs and
// objects are made anew from what their processes say.

// restart is a restart of the daemon that is not over.
type restart struct {
	*recovery.Restart[*call, *worker, outcome]
	holder *store.Holder[waiter] // keeps what other nodes told, until those who need it are back

	unreported map[yr.ID]yr.Job // the logged workers that have not said what they run
}

// outcome is what a worker answered, or one item of it, and in whose memory it lies.
type outcome struct {
	values []wire.Value
	maker  *Session
}

// Recover tells a router, before Open, that it takes over from one that crashed:
// which workers still run, which sessions were connected, and with which other nodes
// it had to do.
func (r *Router) Recover(workers []launch.Survivor, sessions []yr.ID, nodes []yr.Node) {
	before := recovery.Before{Workers: make(map[yr.ID]int), Sessions: sessions, Nodes: nodes}
	for _, w := range workers {
		before.Workers[w.Worker] = w.PID
	}
	// Workers remember function numbers of the daemon before; start beyond them.
	r.functions = uint32(r.opt.Now().Unix()&0x7ff) << 20
	r.recovery = &restart{Restart: recovery.New[*call, *worker, outcome](recoveryHost{r}, r.opt.Now(), before), holder: r.names.Join(yr.NewID(), "")}
	if r.opt.WorkerLog != nil {
		r.recovery.unreported = r.opt.WorkerLog.Workers()
	}
	r.names.BeginRecovery()
}

// recover ends the restart when everybody is back or out of time.
func (r *Router) recover() {
	rec := r.recovery
	if rec == nil || (!rec.ProcessesBack() || r.announcing()) && !rec.Late(r.now) {
		return
	}
	for _, n := range r.neighbours {
		if n.untold {
			n.tellRecovered()
		}
	}
	if !rec.Over(r.now) {
		return
	}
	r.recovery = nil
	missing := rec.Missing()
	for id := range missing.Workers {
		r.opt.Launcher.Kill(id)
		r.neverBack(rec, id)
	}
	r.unearth()
	r.names.EndRecovery(func(n *store.Name[waiter]) {
		if r.references.Has(n.ID) {
			return // another node has it, or is being asked
		}
		v := errorValue(yr.E("object "+n.ID.String(), yr.ObjectNotFound, "it was lost when the node's daemon was restarted; make it again"))
		if err := r.set(n, yr.ID{}, &v); err != nil {
			r.opt.Log.Error().Err(err).Stringer("object", n.ID).Msg("a lost object could not be marked")
		}
	})
	r.opt.Store.EndRecovery()
	rec.holder.End()
	for _, node := range missing.Nodes { // too late: they are met as strangers
		r.opt.Log.Warn().Str("node", string(node)).Msg("a node did not come back in time after the restart of this node's daemon")
	}
	for _, in := range r.instances {
		r.buildRemote(in)
		if in.state == yr.StateSuspend {
			r.failInstance(in, yr.StateFatal, errorValue(yr.E("instance "+in.id.String(), yr.InstanceExited, "it was lost when the node's daemon was restarted")))
			continue
		}
		r.pump(in)
	}
	for _, in := range r.named { // the node may have been given up before its daemon was back
		if in.record == nil && in.state == yr.StateRunning {
			r.renewName(in)
		}
	}
	driven := make(map[*job]bool)
	for _, s := range r.sessions {
		if s.role != yr.RoleWorker {
			driven[s.job] = true
		}
	}
	for _, w := range r.workers {
		switch {
		case w.relay != nil && !w.relay.joined:
			r.endWorker(w, "nobody wanted it any more after a restart of the node's daemon")
		case w.host == nil && !w.bundle.Group.IsZero() && !r.groups.Known(w.bundle):
			r.endWorker(w, "nobody knew its resource group any more after a restart of the node's daemon")
		}
	}
	for _, j := range r.jobs {
		if !driven[j] && j.home == nil {
			r.endJob(j, "its driver did not come back after a restart of the node's daemon")
		}
	}
	r.failBegun()
	r.failUnknown(rec.unreported)
	for _, w := range r.workers {
		w.resumed = w.pool != nil && len(r.resumedAt(w)) > 0
	}
	rec.End()
	r.opt.Log.Info().Int("lost_workers", len(missing.Workers)).Int("lost_drivers", len(missing.Sessions)).Msg("recovered from a restart")
	r.kick()
	r.hungry = true
}

// neverBack stops waiting for a worker of before the restart, and tells the node that wants it.
func (r *Router) neverBack(rec *restart, worker yr.ID) {
	if _, expected := rec.Expected(worker); !expected {
		return
	}
	rec.WorkerBack(worker)
	if by, ok := rec.WantedBy(worker); ok && r.neighbours[by.Node] != nil {
		r.neighbours[by.Node].relayLost(by.Number)
	}
}

// awaitRecovery returns when no restart is under way. It is called outside of the lock.
func (r *Router) awaitRecovery(ctx context.Context) error {
	over := make(chan struct{})
	r.turn(func() {
		if r.recovery == nil {
			close(over)
			return
		}
		r.recovery.Afterwards(func() { close(over) })
	})
	select {
	case <-over:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	case <-r.ctx.Done():
		return r.ctx.Err()
	}
}

// buildRemote goes on with an instance whose remote worker was never told to build
// it, or whose order to do so was lost.
func (r *Router) buildRemote(in *instance) {
	w := in.worker
	if w == nil || w.host == nil || !w.unbuilt || in.state != yr.StateCreating {
		return
	}
	w.unbuilt, in.ctorNo = false, 0
	switch {
	case in.ctor == nil || in.ctor.waiting > 0:
		r.failInstance(in, yr.StateFatal, errorValue(yr.E("create "+in.class, yr.InstanceExited,
			"the node's daemon was restarted before its constructor had begun; create it again")))
	case w.joined: // otherwise when it connects
		r.construct(in)
	}
}

func (r *Router) announcing() bool {
	for _, s := range r.sessions {
		if s.announcing {
			return true
		}
	}
	return false
}

// announced is told that a resuming session has said all that it holds.
func (s *Session) announced() {
	s.announcing = false
	s.r.soon()
	if w := s.worker; w != nil && w.relay != nil {
		s.r.relayReturned(w)
		return
	}
	if w := s.worker; w != nil && w.unbuilt {
		w.unbuilt = false
		switch in := w.in; {
		case in.state != yr.StateCreating:
		case in.ctor != nil && in.ctor.waiting == 0:
			s.r.construct(in)
		default: // nor was its result among those sent again
			s.r.failInstance(w.in, yr.StateFatal, errorValue(yr.E("create "+w.in.class, yr.InstanceExited,
				"the node's daemon was restarted before its constructor had begun; create it again")))
		}
	}
}

// resumes reports whether a driver continues a session of before the restart.
func (r *Router) resumes(s *Session, h *wirepb.Hello) bool {
	if r.recovery == nil || h.GetResumeToken() == "" {
		return false
	}
	id, err := r.verify(h.GetResumeToken())
	if err != nil || id != s.id {
		return false
	}
	r.recovery.DriverBack(s.id)
	return true
}

// adoptJob fills in what only the driver knows of a job that workers spoke of first.
func (r *Router) adoptJob(j *job, h *wirepb.Hello) {
	fresh := r.newJob(h)
	j.namespace, j.recycle, j.maxWorkers = fresh.namespace, fresh.recycle, fresh.maxWorkers
	j.language, j.interpreter, j.codePaths, j.dir, j.env = fresh.language, fresh.interpreter, fresh.codePaths, fresh.dir, fresh.env
	j.runtimeEnv = fresh.runtimeEnv
	r.jobs[j.id] = j
}

// resumeWorker rebuilds a worker from what it says it is.
func (r *Router) resumeWorker(s *Session, h *wirepb.Hello) (*worker, error) {
	id, err := yr.ParseID(string(h.GetWorkerId()))
	if err != nil {
		return nil, yr.Wrap("resume", yr.ParamInvalid, err)
	}
	if sid, err := r.verify(h.GetResumeToken()); err != nil || sid != s.id {
		return nil, yr.E("resume", yr.Unauthorized, "the session token is not one of this node")
	}
	if w := r.workers[id]; w != nil && w.ending == "" { // this daemon knows it: only the connection broke
		if w.home != s.id {
			return nil, yr.E("resume", yr.Unauthorized, "worker %s is another session", id)
		}
		return w, nil
	}
	if r.recovery == nil {
		return nil, yr.E("resume", yr.InstanceExited, "worker %s is not wanted any more", id)
	}
	pid, ok := r.recovery.Expected(id)
	if !ok {
		return nil, yr.E("resume", yr.InstanceExited, "worker %s is not wanted any more", id)
	}
	a, m, err := readAssignment(h.GetWorker())
	if err != nil {
		return nil, yr.Wrap("resume", yr.ParamInvalid, err)
	}
	j := r.jobs[yr.Job(a.GetJob())]
	if j == nil {
		j = r.newJob(&wirepb.Hello{
			Job: a.GetJob(), Tenant: a.GetTenant(), Namespace: a.GetNamespace(),
			Language: h.GetLanguage(), Interpreter: h.GetInterpreter(), CodePaths: a.GetCodePaths(),
		})
	}
	hosted, _ := yr.ParseID(string(a.GetInstanceId()))
	if in := r.instances[hosted]; in != nil && in.worker != nil {
		return nil, yr.E("resume", yr.ParamInvalid, "instance %s is hosted by another worker", hosted)
	}
	var p *pool
	if a.GetHirer() != "" {
		return r.resumeRelay(s, id, pid, j, a, h.GetWorker())
	}
	if m == nil {
		if p, err = r.poolOf(j, a.GetOptions()); err != nil {
			return nil, err
		}
	}
	r.recovery.WorkerBack(id)
	w := &worker{
		id: id, home: s.id, job: j, pool: p, pid: pid, load: dispatch.Load[*call]{Room: max(1, int(a.GetConcurrency())), Last: h.GetWorker().GetLastDelivery()},
		defined: make(map[uint32]bool), everJoined: true, born: r.now,
	}
	if err := r.retake(w, a); err != nil {
		return nil, err
	}
	r.workers[id] = w
	if m != nil {
		r.resumeInstance(w, hosted, a, m, h.GetWorker())
		return w, nil
	}
	j.workers++
	r.logWorker(w) // the daemon before may have told it to end
	r.claimRunning(w, h.GetWorker())
	return w, nil
}

// retake has a worker of before the restart take again what it takes. Which cards it had
// is not known any more: they count as free until it ends.
func (r *Router) retake(w *worker, a *wirepb.WorkerAssignment) (err error) {
	if w.bundle, err = groups.ReadBundle(a.GetGroup(), a.GetBundle()); err != nil {
		return yr.Wrap("resume", yr.ParamInvalid, err)
	}
	_, q := r.request(needOf(a.GetOptions()), a.GetOptions(), w.job)
	w.plan = scheduler.Plan{Node: r.opt.Node, Take: q.Need, Labels: q.Labels, Bundle: w.bundle.Index}
	if !w.bundle.Group.IsZero() { // its group's home says what there is of it
		w.plan.Take = scheduler.Reserved(q.Need, w.bundle.Group.String(), w.bundle.Index)
	}
	r.node.Take(w.plan)
	return nil
}

// readAssignment reads what a worker was told when it began. m is nil unless it
// hosts an instance.
func readAssignment(state *wirepb.WorkerState) (a *wirepb.WorkerAssignment, m *wirepb.Create, err error) {
	a = &wirepb.WorkerAssignment{}
	if err := proto.Unmarshal(state.GetAssignment(), a); err != nil {
		return nil, nil, err
	}
	if len(a.GetInstanceId()) == 0 {
		return a, nil, nil
	}
	if _, err := yr.ParseID(string(a.GetInstanceId())); err != nil {
		return nil, nil, err
	}
	m = &wirepb.Create{}
	return a, m, proto.Unmarshal(a.GetCreate(), m)
}

// readInstance reads which instance a remote worker runs.
func readInstance(a *wirepb.WorkerAssignment) (id yr.ID, m *wirepb.Create, err error) {
	if id, err = yr.ParseID(string(a.GetInstanceId())); err != nil {
		return id, nil, err
	}
	m = &wirepb.Create{}
	return id, m, proto.Unmarshal(a.GetCreate(), m)
}

// claimRunning notes what a worker said it runs.
func (r *Router) claimRunning(w *worker, state *wirepb.WorkerState) {
	delete(r.recovery.unreported, w.id)
	for _, raw := range state.GetRunning() {
		if id, err := yr.ParseID(string(raw)); err == nil {
			r.recovery.Runs(id, w)
		}
	}
}

// resumeInstance rebuilds the instance that a worker hosts.
func (r *Router) resumeInstance(w *worker, id yr.ID, a *wirepb.WorkerAssignment, m *wirepb.Create, state *wirepb.WorkerState) {
	in := r.instances[id]
	if in == nil {
		in = &instance{r: r, id: id, lanes: make(map[yr.Prefix]*lane)}
		r.instances[id] = in
	} else {
		delete(in.job.instances, in) // of the job that asked for it first, see absent
	}
	in.job, in.options, in.class, in.descriptor = w.job, a.GetOptions(), m.GetName(), m.GetDescriptor_()
	in.message, in.ordered, in.need, in.worker = a.GetCreate(), a.GetOptions().GetOrdered(), w.plan.Take, w
	if in.code == nil { // else its driver was quicker to come back, and sent the CREATE again
		in.code = readCode(m)
	}
	if in.ctor == nil && (len(m.GetCode()) > 0 || m.GetSymbol() != nil) && in.options.GetRecoverRetryTimes() > 0 {
		in.ctor = &call{id: id, in: in, job: w.job, args: m.GetArgs(), since: r.now}
	}
	in.restarts = int(a.GetRestarts())
	w.in = in
	w.job.instances[in] = struct{}{}
	if in.options.GetName() != "" {
		r.named[in.nameKey()] = in
	}
	in.set(yr.StateRunning, "")
	if yr.InstanceState(state.GetInstanceState()) != yr.StateRunning { //nolint:gosec // a small number
		in.set(yr.StateCreating, "its constructor is running")
		in.ctorNo = w.load.Last
		w.unbuilt = !slices.ContainsFunc(state.GetRunning(), func(task []byte) bool { return string(task) == in.id.String() })
	}
	if in.state == yr.StateRunning && in.ctor != nil && in.options.GetRecoverRetryTimes() == 0 {
		r.dropCtor(in)
	}
	r.claimRunning(w, state)
	r.recallRecord(in)
	in.announce()
}

// reconnect connects a resumed worker.
func (r *Router) reconnect(w *worker, s *Session, page *os.File) {
	w.session, s.worker = s, w
	w.idleSince = r.now
	w.load.Begins(r.now)
	r.hungry = true
	if page != nil {
		if w.page != nil {
			_ = w.page.Close()
		}
		w.page = page
	}
	for _, d := range r.resumedAt(w) {
		if c := d.Call; c.items != nil && c.items.taken > 0 {
			c.tellTaken(c.items.taken)
		}
	}
	switch {
	case w.relay != nil:
	case w.pool != nil:
		w.pool.workers = append(w.pool.workers, w)
	default:
		r.pump(w.in)
	}
}

// absent stands for an instance that a BIND names and nobody knows: it may be on
// its way back, or gone.
func (r *Router) absent(id yr.ID, j *job) *instance {
	_, ended := r.ended.find(id.String())
	if r.recovery == nil || ended || r.instances[id] != nil { // or it is another tenant's
		return r.buried(id, j)
	}
	in := &instance{r: r, id: id, job: j, options: &wirepb.Options{}, class: "instance", lanes: make(map[yr.Prefix]*lane), ordered: true}
	in.set(yr.StateSuspend, "its worker is coming back after a restart of the node's daemon")
	r.instances[id] = in
	j.instances[in] = struct{}{}
	return in
}

// announce takes an object that a resuming session still holds.
func (s *Session) announce(id yr.ID, v *wire.Value) error {
	r := s.r
	n, err := s.holder.Claim(id)
	if err != nil {
		return s.holder.Retain(id, 1) // another session made it
	}
	if n.State != store.Pending {
		return r.announceCopy(n, v)
	}
	if v.Kind == wire.Placed {
		if err := r.opt.Store.Announce(v.Place); err != nil {
			lost := errorValue(yr.Wrap("object "+id.String(), yr.ObjectNotFound, err))
			v = &lost
		}
	}
	if err := r.names.Set(n, ownValue(v), v.Contains.List()); err != nil {
		return err
	}
	r.spill.Placed(n)
	r.serve(n)
	return nil
}

// announceCopy keeps the copy that a session reads, of an object that another node told of first.
func (r *Router) announceCopy(n *store.Name[waiter], v *wire.Value) error {
	if n.Value.Kind != store.Away || v.Kind != wire.Placed || r.opt.Store.Announce(v.Place) != nil {
		return nil //nolint:nilerr // the other node has the bytes
	}
	if err := r.names.Move(n, store.Value{Kind: store.Shared, Place: v.Place, Source: n.Value.Source}); err != nil {
		return err
	}
	r.spill.Placed(n)
	r.serve(n)
	return nil
}

// recoveryHost is the router's calls as agent/recovery sees them.
type recoveryHost struct{ r *Router }

func (h recoveryHost) Sent(task yr.ID) (*call, bool) {
	c := h.r.calls.Get(task)
	return c, c != nil && c.state != callRunning
}

func (h recoveryHost) Withdraw(c *call) {
	switch {
	case c.in != nil:
		c.in.withdraw(c)
	case c.state == callQueued:
		c.fn.pool.queue.Remove(c)
	}
}

func (h recoveryHost) Running(c *call, w *worker) {
	c.state, c.worker = callRunning, w
	if c.in != nil {
		c.in = c.in.real()
	}
	if c.held != nil {
		return // it was submitted, and holds its arguments
	}
	for i := range c.deps.Len() {
		if n := h.r.names.Get(c.deps.At(i)); n != nil {
			h.r.names.Hold(n)
			c.held = append(c.held, c.deps[i*yr.IDLen:(i+1)*yr.IDLen]...)
		}
	}
}

func (h recoveryHost) Taken(c *call, count uint64) {
	if c.items != nil {
		c.items.given, c.items.taken = count, count
	}
}

func (h recoveryHost) Item(c *call, index uint64, item outcome) {
	if c.items != nil {
		h.r.item(c, index, &item.values[0], item.maker)
	}
}

func (h recoveryHost) Ended(c *call, o outcome) { h.r.complete(c, o.values, o.maker) }

// recoveredResult takes a result whose delivery belongs to the daemon before.
func (r *Router) recoveredResult(w *worker, id yr.ID, values []wire.Value, s *Session) bool {
	if c := r.calls.Get(id); c != nil && c.state == callRunning && c.worker == w && c.delivery == 0 {
		r.complete(c, values, s)
		if w.resumed && len(r.resumedAt(w)) == 0 {
			w.resumed, w.idleSince, r.hungry = false, r.now, true
		}
		return true
	}
	if in := w.in; in != nil && in.worker == w && in.id == id && in.state == yr.StateCreating {
		r.constructed(in, values)
		return true
	}
	if r.recovery == nil {
		return false
	}
	r.recovery.Answered(id, outcome{cloneValues(values), s})
	return true
}

// resumedAt are the calls that a worker has run since before the restart, as
// deliveries that it started.
func (r *Router) resumedAt(w *worker) []dispatch.Task[*call] {
	var list []dispatch.Task[*call]
	for c := range r.calls.Values() {
		if c.state == callRunning && c.worker == w && c.delivery == 0 {
			list = append(list, dispatch.Task[*call]{Call: c})
		}
	}
	return list
}
