package route

import (
	"slices"
	"time"

	"yr/agent/dispatch"
	"yr/agent/groups"
	"yr/agent/recovery"
	"yr/agent/remote"
	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
	"yr/scheduler"
	"yr/store"
)

// What two nodes do when the daemon of one of them was restarted. Its processes
// and its memory survived, its knowledge did not; the other tells it what they
// share, as drivers and workers do on the node itself: workers that either runs for the other,
// references and where the bytes are, instances bound and calls under way. Until
// then nothing is said to it that it could not understand.
//
// If it does not ask to be told (it was down for too long, or started afresh),
// what they shared is lost.

// suspend keeps everything that concerns n as it is until it says whether it
// remembers its processes.
func (n *neighbour) suspend() {
	n.r.data.Restarted(n.node)
	n.limbo, n.untold = true, false
	n.link.met, n.link.early = false, nil // for its former life; what is queued from now on waits
	for _, w := range n.workers.All() {
		w.joined = false
	}
	for _, w := range n.relays {
		w.relay.OwnerRestarted()
	}
	n.r.requests.Withdraw(func(q workerRequest) bool { return q.from == n })
	n.forgetCopies()
	n.drain = neighbourDrain{}
	requests := n.requests
	n.requests = make(map[uint64]func(wire.Header, []byte, error))
	for _, answer := range requests {
		answer(wire.Header{}, nil, yr.E("node "+string(n.node), yr.Communication, "the daemon of node %s was restarted; try again", n.node))
	}
}

// rejoin tells the restarted daemon of n everything that it had to do with this node.
func (n *neighbour) rejoin() {
	r := n.r
	n.limbo = false
	held := n.link.early
	n.link.early = nil
	n.meet()

	n.tellJobs()
	n.r.groups.Rejoin(n.node)
	for _, w := range n.relays {
		n.tellKept(w)
	}
	for _, w := range n.workers.All() {
		if w.joined {
			continue // its new daemon has told of it
		}
		m := &wirepb.WantedWorker{Number: w.number, WorkerId: w.id[:]}
		n.queue(func(dst []byte) []byte { return wire.AppendMessage(dst, wire.Wanted, 0, m) })
	}
	n.askAgain()
	n.tellHeld() // after it has heard which bytes are in its own memory
	n.bindAgain()
	for _, j := range r.jobs {
		if _, ok := j.nodes[n]; ok && j.ended {
			m := &wirepb.JobEnd{Job: string(j.id), Reason: "its job has ended"}
			n.queue(func(dst []byte) []byte { return wire.AppendMessage(dst, wire.JobEnd, 0, m) })
		}
	}
	n.queue(func(dst []byte) []byte { return append(wire.AppendEmpty(dst, wire.Reunited, 0), held...) })
}

// tellRecovered is for two daemons that were restarted at about the same time. Neither can ask for
// the workers that the other runs for it, so each tells of them when its own processes are back.
func (n *neighbour) tellRecovered() {
	n.untold = false
	var unclaimed []*worker
	for _, w := range n.relays {
		if !w.relay.joined {
			w.relay.joined = true
			unclaimed = append(unclaimed, w)
		}
	}
	if n.limbo {
		n.rejoin()
		return
	}
	n.tellJobs()
	for _, w := range unclaimed {
		n.tellKept(w)
	}
	n.tellHeld()
	n.queue(func(dst []byte) []byte { return wire.AppendEmpty(dst, wire.Reunited, 0) })
}

// tellJobs tells n of its jobs that this node does something for.
func (n *neighbour) tellJobs() {
	for _, j := range n.r.jobs {
		if j.home == n {
			info := n.r.info(j)
			n.queue(func(dst []byte) []byte { return wire.AppendMessage(dst, wire.JobKept, 0, info) })
		}
	}
}

// tellKept tells of a worker that this node runs for n, and its last results.
func (n *neighbour) tellKept(w *worker) {
	g := w.relay
	m := &wirepb.KeptWorker{Hire: g.request, Joined: g.joined, Pid: int64(w.pid), Last: g.Last(), Running: g.running(), InstanceState: uint32(yr.StateRunning)}
	if !g.instance.IsZero() && !g.built {
		m.InstanceState = uint32(yr.StateCreating)
	}
	n.queue(func(dst []byte) []byte { return wire.AppendMessage(dst, wire.Kept, 0, m) })
	for _, frame := range g.sent.All() {
		n.queue(func(dst []byte) []byte {
			return wire.AppendRelay(dst, wire.FromWorker, g.number, 0, func(dst []byte) []byte { return append(dst, frame...) })
		})
	}
}

// tellHeld tells n of the references that it has here, and where its own objects'
// bytes are.
func (n *neighbour) tellHeld() {
	n.peer.holder.Each(func(name *store.Name[waiter], _ uint32) bool {
		if name.State != store.Pending {
			v := withContains(n.r.valueFor(n, name), name)
			n.queue(func(dst []byte) []byte { return wire.AppendObject(dst, wire.ObjectType, 0, name.ID, &v) })
		}
		return true
	})
}

// askAgain asks n for every reference that this node had there, and tells it where
// in its memory the bytes of this node's objects are.
func (n *neighbour) askAgain() {
	r := n.r
	for _, id := range r.references.At(n) {
		name := r.names.Get(id)
		if name == nil || name.State != store.Ready || name.Value.Source == nil || name.Value.Source.Node != n.node || name.Value.Source.Place.Length == 0 {
			continue
		}
		v := withContains(wire.Value{Kind: wire.Placed, Place: name.Value.Source.Place}, name)
		n.queue(func(dst []byte) []byte { return wire.AppendObject(dst, wire.PutType, wire.Announce, id, &v) })
	}
	r.references.AskAgain(n)
}

// bindAgain binds the instances that live on n, and sends their calls again, in order.
func (n *neighbour) bindAgain() {
	for _, in := range n.instances {
		m := &wirepb.Bind{Number: in.remote.number, InstanceId: in.id[:]}
		n.queue(func(dst []byte) []byte { return wire.AppendMessage(dst, wire.Bind, 0, m) })
	}
	calls := make([]*call, 0, len(n.calls))
	for _, c := range n.calls {
		calls = append(calls, c)
	}
	sortCalls(calls)
	for _, c := range calls {
		n.r.forward(c, true)
	}
}

// sortCalls puts calls of each caller into the order in which they were made.
func sortCalls(calls []*call) {
	slices.SortFunc(calls, func(a, b *call) int { return slices.Compare(a.id[:], b.id[:]) })
}

// resend sends a forwarded call again, on behalf of a caller that was restarted.
func (n *neighbour) resend(c *call) { n.r.forward(c, true) }

// sayAgain sends what a node was sent of a call before it was restarted: its result, and
// its items.
func (s *Session) sayAgain(call yr.ID) (found bool) {
	for _, frame := range s.node.sent.Of(call) {
		s.queue(func(dst []byte) []byte { return append(dst, frame...) })
		found = true
	}
	return found
}

// The restarted side.

// remember leaves a mark that this node has to do with n, for a restarted daemon.
func (r *Router) remember(n *neighbour) {
	if r.opt.Remember != nil {
		r.opt.Remember(n.node)
	}
}

// callBack connects to the nodes that a restarted daemon waits for: they may be pausing between
// attempts of their own, or have been restarted too.
func (r *Router) callBack() {
	if r.recovery == nil || r.alone() {
		return
	}
	for _, node := range r.recovery.Missing().Nodes {
		r.opt.Cluster.Link(node)
	}
}

// rejoined is told that a node has said everything, or has nothing to say.
func (r *Router) rejoined(n *neighbour) {
	if rec := r.recovery; rec != nil {
		rec.NodeBack(n.node)
		r.soon()
	}
}

// announced takes a PUT frame of a node: where in this node's memory the bytes are
// of an object that this node keeps for it.
func (n *neighbour) announced(flags uint8, body []byte) error {
	if flags&wire.Announce == 0 || n.r.recovery == nil {
		return nil
	}
	return n.peer.put(flags, body)
}

// borrowedBefore takes a reference that this node had at another one before the restart.
func (r *Router) borrowedBefore(n *neighbour, id yr.ID, v *wire.Value) error {
	name := r.names.Expect(id)
	if err := r.recovery.holder.Retain(id, 1); err != nil {
		return err
	}
	r.references.Kept(n, id)
	if name.State != store.Pending {
		return nil
	}
	if err := r.names.Set(name, r.located(n, v), v.Contains.List()); err != nil {
		return err
	}
	r.serve(name)
	return nil
}

// jobKept takes a job of this node that another one does something for.
func (n *neighbour) jobKept(m *wirepb.JobInfo) error {
	r := n.r
	if r.recovery == nil {
		return nil
	}
	j := r.ownJob(m)
	j.involve(n)
	return nil
}

// ownJob is the job of this node that another one speaks of.
func (r *Router) ownJob(m *wirepb.JobInfo) *job {
	if j := r.jobs[yr.Job(m.GetJob())]; j != nil {
		return j
	}
	return r.jobOf(m)
}

// kept takes a worker that another node runs for this one.
func (n *neighbour) kept(m *wirepb.KeptWorker) error {
	r, h := n.r, m.GetHire()
	id, err := yr.ParseID(string(h.GetWorkerId()))
	if err != nil {
		return yr.Wrap("kept worker", yr.ParamInvalid, err)
	}
	if r.workers[id] != nil {
		return nil // the node's daemon before has told of it
	}
	if r.recovery == nil {
		d := &wirepb.Dismiss{Number: h.GetNumber(), Reason: "the node that it ran for has forgotten it"}
		n.queue(func(dst []byte) []byte { return wire.AppendMessage(dst, wire.Dismiss, 0, d) })
		return nil
	}
	j := r.ownJob(h.GetJob())
	if j.home == nil && h.GetJob().GetHome() != r.opt.Tag.String() {
		if tag, err := yr.ParseTag(h.GetJob().GetHome()); err == nil {
			j.home = r.tagged[tag]
		}
	}
	j.involve(n)
	w := &worker{
		id: id, job: j, host: n, number: h.GetNumber(), need: yr.Thousandths(h.GetNeed()), joined: m.GetJoined(),
		everJoined: m.GetJoined(), pid: int(m.GetPid()), load: dispatch.Load[*call]{Room: max(1, int(h.GetConcurrency())), Last: m.GetLast()},
		defined: make(map[uint32]bool), born: r.now, idleSince: r.now,
	}
	if w.bundle, err = groups.ReadBundle(h.GetGroup(), h.GetBundle()); err != nil {
		return yr.Wrap("kept worker", yr.ParamInvalid, err)
	}
	w.plan = scheduler.Plan{}
	n.workers.Resume(w.number, w, w.need, r.now)
	r.workers[id] = w
	state := &wirepb.WorkerState{Running: m.GetRunning(), LastDelivery: m.GetLast(), InstanceState: m.GetInstanceState()}
	a := &wirepb.WorkerAssignment{Options: h.GetOptions(), InstanceId: h.GetInstanceId(), Create: h.GetCreate(), Restarts: h.GetRestarts()}
	if len(h.GetInstanceId()) == 0 {
		p, err := r.poolOf(j, h.GetOptions())
		if err != nil {
			return err
		}
		w.pool = p
		j.workers++
		if w.joined {
			p.workers = append(p.workers, w)
			r.logWorker(w) // it may have connected while this daemon was down
		} else {
			p.starting++
		}
		r.claimRunning(w, state)
		return nil
	}
	hosted, create, err := readInstance(a)
	if err != nil {
		return yr.Wrap("kept worker", yr.ParamInvalid, err)
	}
	r.resumeInstance(w, hosted, a, create, state)
	w.in.need = w.need
	return nil
}

// wanted takes a worker that this node ran for another one: it may be back already.
func (n *neighbour) wanted(m *wirepb.WantedWorker) error {
	r := n.r
	id, err := yr.ParseID(string(m.GetWorkerId()))
	if err != nil {
		return yr.Wrap("wanted worker", yr.ParamInvalid, err)
	}
	if w := r.workers[id]; w != nil && w.relay != nil {
		w.relay.owner, w.relay.wanted = n, true
		n.relays[m.GetNumber()] = w
		r.relayReturned(w)
		return nil
	}
	if rec := r.recovery; rec != nil {
		if rec.Want(id, recovery.Owner{Node: n.node, Number: m.GetNumber()}) {
			return nil
		}
	}
	n.relayLost(m.GetNumber())
	return nil
}

// relayLost tells an owner that its worker did not come back.
func (n *neighbour) relayLost(number uint32) {
	gone := &wirepb.Gone{Number: number, Text: "it did not survive a crash of the daemon of node " + string(n.r.opt.Node)}
	n.queue(func(dst []byte) []byte { return wire.AppendMessage(dst, wire.Gone, 0, gone) })
}

// resumeRelay rebuilds a worker that runs for another node from what it says.
func (r *Router) resumeRelay(s *Session, id yr.ID, pid int, j *job, a *wirepb.WorkerAssignment, state *wirepb.WorkerState) (*worker, error) {
	n := r.neighbour(yr.Node(a.GetHirer()))
	if tag, err := yr.ParseTag(a.GetHirerTag()); err == nil && j.home == nil {
		r.tagged[tag], n.tag = n, tag
	}
	if j.home == nil && len(j.nodes) == 0 && !r.isDriven(j) {
		j.home = n
	}
	g, _ := newRelay(n, &wirepb.Hire{
		Number: a.GetHire(), WorkerId: slices.Clone(id[:]), Job: r.info(j), Options: a.GetOptions(), Create: a.GetCreate(),
		InstanceId: a.GetInstanceId(), Concurrency: a.GetConcurrency(), Need: needOf(a.GetOptions()).Thousandths(), Note: "resumed",
		Restarts: a.GetRestarts(),
		Group:    a.GetGroup(), Bundle: a.GetBundle(),
	}) // its id was read before
	g.built = yr.InstanceState(state.GetInstanceState()) == yr.StateRunning //nolint:gosec // a small number
	var running []yr.ID
	for _, raw := range state.GetRunning() {
		if task, err := yr.ParseID(string(raw)); err == nil {
			running = append(running, task)
		}
	}
	w := &worker{
		id: id, home: s.id, job: j, relay: g, pid: pid, load: room(a.GetConcurrency()),
		defined: make(map[uint32]bool), everJoined: true, born: r.now,
	}
	g.Relay = remote.ResumeRelay(relayedProcess{r, w}, running, state.GetLastDelivery())
	if err := r.retake(w, a); err != nil {
		return nil, err
	}
	r.workers[id] = w
	n.relays[g.number] = w
	if !g.options.GetDetached() {
		j.workers++
	}
	if by, ok := r.recovery.WantedBy(id); ok {
		g.owner, g.wanted = r.neighbour(by.Node), true
	}
	r.recovery.WorkerBack(id)
	return w, nil
}

func (r *Router) isDriven(j *job) bool {
	for _, s := range r.sessions {
		if s.job == j && s.role != yr.RoleWorker {
			return true
		}
	}
	return false
}

// relayReturned tells the owner that its worker is back and what it is doing, once
// the worker has sent its last results again and the owner has asked for it.
func (r *Router) relayReturned(w *worker) {
	g := w.relay
	if w.session == nil || w.session.announcing || g.owner == nil || !g.wanted {
		return // told once, and not before it was asked: what comes later is no news
	}
	g.joined, g.wanted = true, false
	m := &wirepb.ResumedWorker{Number: g.number, Started: g.Last(), Running: g.running()}
	r.toOwner(g, func(dst []byte) []byte { return wire.AppendMessage(dst, wire.Resumed, 0, m) })
}

// toOwner sends the owner a frame of this node's own, in order with what the
// worker sent.
func (r *Router) toOwner(g *relay, add func(dst []byte) []byte) {
	r.references.WhenAnswered(func() {
		if g.owner != nil {
			g.owner.queue(add)
		}
	})
}

// resumed takes the news that a remote worker has survived the restart of its
// node's daemon: what it neither runs nor has answered, it never got.
func (n *neighbour) resumed(m *wirepb.ResumedWorker) error {
	r, w := n.r, n.workers.Get(m.GetNumber())
	if w == nil || w.joined { // it answers a question of this node's daemon before
		return nil
	}
	running := make(map[string]bool, len(m.GetRunning()))
	for _, id := range m.GetRunning() {
		running[string(id)] = true
	}
	if w.ending != "" { // the word may have been lost with the daemon
		r.endAgain(w)
		return nil
	}
	if !w.everJoined {
		r.joined(w)
		return nil
	}
	w.joined = true
	clear(w.defined) // so may the last definitions
	w.recalled, w.blockedAt = false, time.Time{}
	back := slices.DeleteFunc(r.resumedAt(w), func(t dispatch.Task[*call]) bool { return running[t.Call.id.String()] })
	slices.SortFunc(back, func(a, b dispatch.Task[*call]) int { return slices.Compare(a.Call.id[:], b.Call.id[:]) })
	w.resumed = w.resumed && len(back) < len(r.resumedAt(w))
	for _, t := range w.load.Tasks() {
		c := t.Call
		if c != nil && running[c.id.String()] || c == nil && w.in != nil && running[w.in.id.String()] {
			continue
		}
		w.load.Take(t.Number)
		switch {
		case c == nil: // a constructor that never arrived: build it anew
			w.in.ctorNo = 0
		case t.Number <= m.GetStarted(): // it ran, and its answer is lost
			r.lost(w, c, true, "the daemon of node "+string(n.node)+" was restarted")
		default:
			back = append(back, t)
		}
	}
	r.requeueAll(w, back)
	switch {
	case w.pool != nil:
		r.dispatch(w.pool)
	case w.in != nil && w.in.state == yr.StateCreating && w.in.ctorNo == 0 && w.in.ctor != nil:
		r.construct(w.in)
	case w.in != nil:
		r.pump(w.in)
	}
	return nil
}

// endAgain tells a remote worker once more to end; an instance keeps what is left of its grace.
func (r *Router) endAgain(w *worker) {
	if in := w.in; in != nil && in.killAt.After(r.now) {
		r.shutDown(w, w.ending, in.killAt.Sub(r.now), false)
		return
	}
	r.dismissRemote(w, false)
}
