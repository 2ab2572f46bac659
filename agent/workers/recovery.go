package workers

import (
	"cmp"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"yr/agent/calls"
	"yr/agent/capacity"
	"yr/agent/groups"
	"yr/agent/jobs"
	"yr/agent/launch"
	"yr/agent/peers"
	"yr/agent/remote"
	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

// Workers survive a restart of their own daemon and of their owner's. This file rebuilds them from what they and the
// peers report.

// survivor is a process of an earlier daemon that has not reconnected.
type survivor struct {
	pid    int
	wanted yr.Node // by this peer, under number
	number uint32
}

// Instances rebuilds the instances of recovered workers.
type Instances interface {
	HasWorker(instance yr.ID) bool
	Recover(w *Worker, create *wirepb.Create, stage Stage) InstanceOwner
}

// Stage is how far a recovered worker has come with its instance.
type Stage int

// The stages. The result of an Unconstructed worker's constructor may still be among the results that it repeats.
const (
	Unconstructed Stage = iota
	Constructing
	Constructed
)

// description is a WorkerAssignment, or a peer's request for a worker.
type description interface {
	GetOptions() *wirepb.Options
	GetInstanceId() []byte
	GetCreate() []byte
	GetRestarts() uint32
	GetGroup() []byte
	GetBundle() uint32
}

// describedWorker returns a worker without an owner, and the CREATE of its instance if it has one.
func (t *Table) describedWorker(j *jobs.Job, id []byte, m description, need yr.Resources) (w *Worker, create *wirepb.Create, err error) {
	o, queue := cmp.Or(m.GetOptions(), &wirepb.Options{}), ""
	if len(m.GetInstanceId()) == 0 {
		queue = keyOf(j, o).options
	}
	w = t.NewWorker(nil, j, capacity.NewClaim(j.Owner(o, queue), o))
	w.Need = need
	var errs [4]error
	w.ID, errs[0] = yr.ParseID(string(id))
	w.Bundle, errs[1] = groups.ReadBundle(m.GetGroup(), m.GetBundle())
	if len(m.GetInstanceId()) > 0 {
		create = &wirepb.Create{}
		w.Instance, errs[2] = yr.ParseID(string(m.GetInstanceId()))
		errs[3] = proto.Unmarshal(m.GetCreate(), create)
		w.Class, w.Create, w.Restarts = create.GetName(), m.GetCreate(), m.GetRestarts()
	}
	return w, create, cmp.Or(errs[:]...)
}

func parseIDs(list [][]byte) (ids []yr.ID) {
	for _, raw := range list {
		if id, err := yr.ParseID(string(raw)); err == nil {
			ids = append(ids, id)
		}
	}
	return ids
}

// BeginRecovery names the processes that have survived the previous daemon.
func (t *Table) BeginRecovery(survivors []launch.Survivor) {
	t.survivors = make(map[yr.ID]*survivor)
	for _, s := range survivors {
		t.survivors[s.Worker] = &survivor{pid: s.PID}
	}
	t.firstDefined = uint32(t.loop.Now().Unix()&0x7ff) << 20 // workers remember the previous daemon's numbers
	if t.opt.Log != nil {
		t.unreported = t.opt.Log.Workers()
	}
	if t.opt.InstanceLog != nil {
		t.expected = t.opt.InstanceLog.Workers()
	}
}

// Awaited is the number of survivors that have not reconnected.
func (t *Table) Awaited() int { return len(t.survivors) }

// LacksBundles reports whether a recovered worker runs in a bundle that has not been reserved again.
func (t *Table) LacksBundles() bool {
	for _, w := range t.workers {
		if t.lacksBundle(w) {
			return true
		}
	}
	return false
}

func (t *Table) lacksBundle(w *Worker) bool {
	return w.Host() == nil && w.InGroup() && !t.opt.Capacity.Groups().Known(w.Bundle)
}

// EndRecovery stops the workers that have not reconnected or that nobody owns. It returns, for each job, a worker that
// may have had calls and did not report them.
func (t *Table) EndRecovery() (lost map[yr.Job]yr.ID) {
	for id := range t.survivors {
		t.opt.Launcher.Kill(id)
		t.abandonSurvivor(id)
	}
	for _, w := range t.workers {
		if p := w.relayed(); p != nil && !p.claimed {
			w.Stop("nobody wanted it any more after a restart of the node's daemon")
		} else if t.lacksBundle(w) {
			w.Stop("nobody knew its resource group any more after a restart of the node's daemon")
		}
	}
	lost = make(map[yr.Job]yr.ID)
	for worker, job := range t.unreported {
		t.loop.Log.Warn().Stringer("worker", worker).Str("job", string(job)).Msg("a worker was lost during the restart")
		lost[job] = worker
		t.opt.Log.Remove(worker, job)
	}
	for worker, job := range t.expected {
		t.opt.InstanceLog.Remove(worker, job)
	}
	t.unreported, t.expected = nil, nil
	for _, p := range t.pools {
		p.wake()
	}
	return lost
}

func (t *Table) abandonSurvivor(id yr.ID) {
	s := t.survivors[id]
	delete(t.survivors, id)
	if s != nil && t.opt.Peers.Get(s.wanted) != nil {
		t.reportLost(t.opt.Peers.Get(s.wanted), s.number)
	}
}

func (t *Table) reportLost(peer *peers.Peer, number uint32) {
	peer.Send(wire.Gone, 0, &wirepb.Gone{Number: number, Text: "it did not survive a crash of the daemon of node " + string(t.loop.Node)})
}

// Resume returns the worker of a process that continues a session, and rebuilds it if the daemon was restarted.
func (t *Table) Resume(session yr.ID, h *wirepb.Hello, instances Instances) (*Worker, error) {
	id, err := yr.ParseID(string(h.GetWorkerId()))
	if err != nil {
		return nil, yr.Wrap("resume", yr.ParamInvalid, err)
	}
	if p := t.localProcess(id); p != nil && p.w.ending == "" { // only the connection broke
		if p.session != session {
			return nil, yr.E("resume", yr.Unauthorized, "worker %s is another session", id)
		}
		return p.w, nil
	}
	s, state, a := t.survivors[id], h.GetWorker(), &wirepb.WorkerAssignment{}
	if s == nil {
		return nil, errUnwanted("resume", id)
	}
	if err := proto.Unmarshal(state.GetAssignment(), a); err != nil {
		return nil, yr.Wrap("resume", yr.ParamInvalid, err)
	}
	j := t.opt.Jobs.Ensure(&wirepb.JobInfo{
		Job: a.GetJob(), Tenant: a.GetTenant(), Namespace: a.GetNamespace(), CodePaths: a.GetCodePaths(), Language: h.GetLanguage(), Interpreter: h.GetInterpreter(),
		Priority: a.GetPriority(), EnvVars: jobs.WithEdition(nil, h.GetEdition()),
	})
	w, create, err := t.describedWorker(j, id[:], a, capacity.NeedOf(a.GetOptions()))
	if err != nil {
		return nil, yr.Wrap("resume", yr.ParamInvalid, err)
	}
	if instances.HasWorker(w.Instance) {
		return nil, yr.E("resume", yr.ParamInvalid, "instance %s is hosted by another worker", w.Instance)
	}
	delete(t.survivors, id)
	w.pid, w.joined = s.pid, true
	t.opt.Capacity.Restore(&w.Claim, a)
	if a.GetHirer() == "" {
		t.recoverOwned(w, create, state, instances)
	} else {
		t.recoverRelayed(w, a, state, s.wanted != "")
	}
	return w, nil
}

// recoverOwned gives a recovered worker to its pool or instance, and reports the calls that it runs.
func (t *Table) recoverOwned(w *Worker, create *wirepb.Create, state *wirepb.WorkerState, instances Instances) {
	running := parseIDs(state.GetRunning())
	w.load.Last = state.GetLastDelivery()
	t.add(w)
	switch {
	case create == nil:
		p := t.newPool(w.Job, w.Options).activate()
		w.owner = p
		if w.joined {
			p.WorkerResumed(w)
		} else {
			p.WorkerPlaced(w)
		}
	case state.GetInstanceState() == uint32(yr.StateRunning):
		w.owner = instances.Recover(w, create, Constructed)
	case slices.Contains(running, w.Instance):
		w.constructor = w.load.Last
		w.owner = instances.Recover(w, create, Constructing)
	default:
		w.owner = instances.Recover(w, create, Unconstructed)
	}
	delete(t.unreported, w.ID)
	for _, id := range parseIDs(state.GetFinished()) {
		t.opt.Calls.ReportFinished(id)
	}
	for _, id := range running {
		t.opt.Calls.ReportRunning(id, w)
	}
}

func (t *Table) recoverRelayed(w *Worker, a *wirepb.WorkerAssignment, state *wirepb.WorkerState, wanted bool) {
	peer := t.opt.Peers.Connect(yr.Node(a.GetHirer()))
	if tag, err := yr.ParseTag(a.GetHirerTag()); err == nil && w.Job.Home() == nil {
		t.opt.Peers.ConnectTagged(peer.Node, tag)
	}
	w.Job.AssumeHome(peer)
	p := w.relayFor(peer, w.request(a.GetHire()))
	p.relay = remote.ResumeRelay(relayHost{w}, parseIDs(state.GetRunning()), state.GetLastDelivery())
	p.finished = parseIDs(state.GetFinished())
	p.constructed, p.wanted = state.GetInstanceState() == uint32(yr.StateRunning), wanted
	t.add(w)
	t.shared.Of(peer).relayed[p.number] = p
}

// Announced is called when a resumed worker has repeated its last results.
func (w *Worker) Announced() {
	switch owner := w.owner.(type) {
	case InstanceOwner:
		owner.WorkerAnnounced()
	case *relayedProcess:
		owner.reportResumed()
	}
}

// HandleWanted takes a peer's request for a worker that the previous daemon ran for it.
func (t *Table) HandleWanted(peer *peers.Peer, m *wirepb.WantedWorker) error {
	id, err := yr.ParseID(string(m.GetWorkerId()))
	switch w, s := t.workers[id], t.survivors[id]; {
	case err != nil:
		return yr.Wrap("wanted worker", yr.ParamInvalid, err)
	case w != nil && w.relayed() != nil:
		p := w.relayed()
		p.peer, p.wanted, t.shared.Of(peer).relayed[m.GetNumber()] = peer, true, p
		p.reportResumed()
	case s != nil:
		s.wanted, s.number = peer.Node, m.GetNumber()
	default:
		t.reportLost(peer, m.GetNumber())
	}
	return nil
}

// reportResumed responds to HandleWanted once the worker has repeated its last results.
func (p *relayedProcess) reportResumed() {
	if p.wanted && p.peer != nil && p.client != nil && !p.client.Resuming {
		p.claimed, p.wanted = true, false
		p.notify(wire.Resumed, &wirepb.ResumedWorker{Number: p.number, Started: p.relay.Last(), Running: p.running()})
	}
}

func (p *relayedProcess) running() (ids [][]byte) {
	for id := range p.relay.Running() {
		ids = append(ids, id[:])
	}
	return ids
}

// HandleKept takes a worker that a peer has run for the previous daemon.
func (t *Table) HandleKept(host *peers.Peer, m *wirepb.KeptWorker, instances Instances) error {
	request := m.GetHire()
	id, _ := yr.ParseID(string(request.GetWorkerId()))
	if t.workers[id] != nil {
		return nil // the peer's previous daemon has reported it
	}
	_, isExpected := t.expected[id]
	delete(t.expected, id)
	wasGivenUp := len(request.GetInstanceId()) > 0 && t.opt.InstanceLog != nil && !isExpected
	if wasGivenUp || !t.loop.Recovering() {
		host.Send(wire.Dismiss, 0, &wirepb.Dismiss{Number: request.GetNumber(), Reason: "the node that it ran for has forgotten it"})
		return nil
	}
	w, create, err := t.describedWorker(t.opt.Jobs.Recover(host, request.GetJob()), request.GetWorkerId(), request, yr.Thousandths(request.GetNeed()))
	if err != nil {
		return yr.Wrap("kept worker", yr.ParamInvalid, err)
	}
	p := &remoteProcess{w: w, host: host, number: request.GetNumber(), up: m.GetJoined()}
	w.process, w.joined, w.pid = p, p.up, int(m.GetPid())
	t.remotes++
	t.shared.Of(host).remote.Resume(p.number, p, w.Need, t.loop.Now())
	t.recoverOwned(w, create, &wirepb.WorkerState{
		Running: m.GetRunning(), Finished: m.GetFinished(), LastDelivery: m.GetLast(), InstanceState: m.GetInstanceState(),
	}, instances)
	return nil
}

// PeerSuspended pauses the workers that are shared with a peer whose daemon was restarted.
func (t *Table) PeerSuspended(peer *peers.Peer) {
	s := t.shared.Of(peer)
	for _, p := range s.remote.All() {
		p.up, p.w.paused = false, pauses{} // the request may be lost, and an isolated node repeats it
		p.w.Changed()
	}
	for _, p := range s.relayed {
		p.relay.OwnerRestarted()
		p.w.Changed()
		if p.w.paused.byOwner { // the new daemon does not know whether the instance was recreated
			p.w.Stop(isolatedReason)
		}
	}
	s.drain = handover{}
	t.requests.withdraw(peer)
}

// Resync reports the shared workers to a restarted peer. The arguments are those of peers.Options.Resync. If both
// daemons were restarted, neither can ask for its workers, so each reports those that it runs for the other.
func (t *Table) Resync(peer *peers.Peer, suspended, recovered bool) {
	s := t.shared.Of(peer)
	for _, p := range s.relayed {
		if !suspended && !p.claimed { // the peer has ignored the frames of a worker that it did not know yet
			p.relay.OwnerRestarted()
			p.w.Changed()
		}
		if suspended || !p.claimed {
			p.claimed = p.claimed || recovered
			p.reportKept()
			if p.w.retiring { // the peer's calls would be in doubt if this daemon crashed before the worker's exit
				p.forwardNow(wire.AppendU64(nil, wire.Yield, p.relay.Last(), int(wire.YieldRetiring)))
			}
		}
	}
	for number, p := range s.ended {
		if p.w.Job.Ended() {
			delete(s.ended, number)
		} else if suspended { // the peer's previous daemon may not have read the last results and the exit
			p.reportKept()
			p.reportEnded()
		}
	}
	for _, p := range s.remote.All() {
		if suspended && !p.up { // otherwise the new daemon has reported it
			peer.Send(wire.Wanted, 0, &wirepb.WantedWorker{Number: p.number, WorkerId: p.w.ID[:]})
		}
	}
}

func (p *relayedProcess) reportKept() {
	m := &wirepb.KeptWorker{Hire: p.request, Joined: p.claimed, Pid: int64(p.w.pid), Last: p.relay.Last(), Running: p.running(), InstanceState: uint32(yr.StateRunning)}
	if !p.w.Instance.IsZero() && !p.constructed {
		m.InstanceState = uint32(yr.StateCreating)
	}
	for _, id := range p.finished {
		m.Finished = append(m.Finished, id[:])
	}
	p.peer.Send(wire.Kept, 0, m)
	for _, frame := range p.sent.All {
		p.forwardNow(frame)
	}
}

// HandleResumed takes a remote worker that has survived the restart of its host's daemon. Frames to it may have been lost.
func (t *Table) HandleResumed(host *peers.Peer, m *wirepb.ResumedWorker) {
	p := t.shared.Of(host).remote.Get(m.GetNumber())
	if p == nil || p.up { // the response is for this node's previous daemon
		return
	}
	switch w := p.w; {
	case w.killAt.After(t.loop.Now()):
		w.Shutdown(w.ending, w.killAt.Sub(t.loop.Now()), false)
	case w.ending != "":
		p.stop(false)
	case !w.joined:
		p.up = true
		w.connect()
	default:
		p.up, w.recalledAt, w.blockedAt = true, time.Time{}, time.Time{}
		clear(w.defined)
		w.reconcile(parseIDs(m.GetRunning()), m.GetStarted())
		w.resendTaken()
		w.owner.WorkerResumed(w)
	}
}

// reconcile takes back the calls that a resumed worker neither runs nor has answered.
func (w *Worker) reconcile(running []yr.ID, started uint64) {
	runs := func(c *calls.Call) bool { return slices.Contains(running, c.ID) }
	unstarted := slices.DeleteFunc(w.adoptedCalls(), runs)
	w.adopted = slices.DeleteFunc(w.adopted, func(c *calls.Call) bool { return !runs(c) })
	for _, task := range w.load.Tasks() {
		c := task.Call
		if c != nil && runs(c) || c == nil && slices.Contains(running, w.Instance) {
			continue
		}
		w.load.Take(task.Number)
		w.countInGroup(c, -1)
		switch {
		case c == nil:
			w.constructor = 0
		case task.Number <= started: // its result is lost
			w.failLost(c, Exit{Text: "the daemon of node " + string(w.Host().Node) + " was restarted"})
		default:
			unstarted = append(unstarted, c)
		}
	}
	w.load.Begins(w.table.loop.Now())
	w.Changed()
	w.Requeue(unstarted)
}
