package route

import (
	"cmp"
	"slices"
	"time"

	"yr/agent/groups"
	"yr/agent/recovery"
	"yr/agent/remote"
	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
	"yr/scheduler"
	"yr/store"
)

// Workers that this node runs for others. What their processes are given, and when, is decided
// by agent/remote; here are the frames to and from their owners, and the values in them.

// relay is what is particular about such a worker.
type relay struct {
	*remote.Relay[*store.Name[waiter]]
	owner    *neighbour // nil: it is gone
	number   uint32     // the worker's name on the link
	instance yr.ID      // zero: it runs stateless calls
	create   []byte
	options  *wirepb.Options
	bundle   groups.Bundle // of a resource group, that it runs in

	request *wirepb.Hire     // what it was asked for with, for an owner that forgets
	sent    recovery.Answers // its last results, likewise
	built   bool             // of an instance: its constructor has run
	wanted  bool             // after a restart of this node's daemon its owner asked for it, and was not answered yet
	joined  bool
}

// heldFrame is a frame of an owner that waits for values.
type heldFrame = remote.Frame[*store.Name[waiter]]

// relayedProcess is the process as agent/remote sees it.
type relayedProcess struct {
	r *Router
	w *worker
}

func (p relayedProcess) Fetch(source wire.Source, f *heldFrame) (*store.Name[waiter], int) {
	n := p.r.copyOf(source)
	p.r.names.Hold(n)
	return n, p.r.transfers.Want(n, waiter{frame: f})
}

func (p relayedProcess) Value(n *store.Name[waiter]) wire.Value {
	if n.State != store.Pending && n.Value.Kind != store.Away {
		return p.r.wireValue(n)
	}
	return errorValue(yr.E("argument "+n.ID.String(), yr.ObjectNotFound, "its bytes could not be brought to the node that runs the call"))
}

func (p relayedProcess) LetGo(n *store.Name[waiter]) { p.r.names.Unhold(n) }
func (p relayedProcess) Ending()                     { p.w.ending = "its instance was told to end" }

func (p relayedProcess) Send(add func(dst []byte) []byte) {
	if s := p.w.session; s != nil {
		s.queue(add)
	}
}

// valueHere is told that a value which a held frame waited for is here, or lost.
func (r *Router) valueHere(f *heldFrame, n *store.Name[waiter]) {
	f.Arrived(r.transfers.Want(n, waiter{frame: f}))
}

// workerRequest is a HIRE frame, and who sent it.
type workerRequest struct {
	from *neighbour
	hire *wirepb.Hire
}

// hire takes a HIRE frame.
func (n *neighbour) hire(m *wirepb.Hire) error {
	waits, err := n.startWorker(m)
	if waits != "" {
		n.r.requests.Wait(workerRequest{n, m}, n.r.now)
		n.waits(m.GetNumber(), waits)
	}
	return err
}

// serveRequests gives room to requests that wait for it. They come before this node's own
// queues, which would take whatever becomes free.
func (r *Router) serveRequests() {
	r.requests.Serve(r.now, func(q workerRequest) bool {
		waits, err := q.from.startWorker(q.hire)
		if err != nil {
			r.opt.Log.Error().Err(err).Msg("a request for a worker that waited could not be read any more")
		}
		return waits != ""
	}, func(q workerRequest) {
		q.from.refuse(q.hire.GetNumber(), yr.E("start worker", yr.ResourceNotEnough, "it has no room now"))
	})
}

// startWorker starts a worker for another node, or refuses it. waits: for what, if there may be
// room in a moment.
func (n *neighbour) startWorker(m *wirepb.Hire) (waits string, err error) {
	r := n.r
	id, err := yr.ParseID(string(m.GetWorkerId()))
	if err != nil {
		return "", yr.Wrap("start worker", yr.ParamInvalid, err)
	}
	g, err := newRelay(n, m)
	if err != nil {
		return "", yr.Wrap("start worker", yr.ParamInvalid, err)
	}
	if n.relays[g.number] != nil {
		return "", yr.E("start worker", yr.ParamInvalid, "number %d is in use", g.number)
	}
	j := r.mirror(n, m.GetJob())
	w := &worker{id: id, job: j, relay: g, load: room(m.GetConcurrency()), bundle: g.bundle}
	g.Relay = remote.NewRelay(relayedProcess{r, w})
	err = yr.Wrap("start worker", yr.ScheduleCancelled, r.mayHost(j))
	if err == nil && !g.bundle.Group.IsZero() && !r.groups.Reserved(g.bundle) {
		n.refuse(g.number, yr.E("start worker", yr.ResourceNotEnough, "the bundle is not reserved there any more"))
		return "", nil
	}
	if err == nil {
		err = r.start(w, yr.Thousandths(m.GetNeed()), g.options, m.GetNote(), nil)
	}
	if yr.CodeOf(err) == yr.ResourceNotEnough && r.mayHost(j) == nil && r.fitsEmpty(yr.Thousandths(m.GetNeed()), g.bundle) {
		return yr.Reason(err), nil
	}
	n.started(w, err)
	return "", nil
}

// started tells the owner what became of its request.
func (n *neighbour) started(w *worker, err error) {
	r, g, j := n.r, w.relay, w.job
	r.took(w.id) // also if it is refused: then its room is free for the next one
	if err != nil {
		n.refuse(g.number, err)
		r.jobMayEnd(j)
		return
	}
	n.relays[g.number] = w
	if !g.options.GetDetached() {
		j.workers++
	}
}

// fitsEmpty reports whether this node could hold so much if nothing ran here.
func (r *Router) fitsEmpty(need yr.Resources, in groups.Bundle) bool {
	if !in.Group.IsZero() {
		need = scheduler.Reserved(need, in.Group.String(), in.Index)
	}
	for k, v := range need {
		if r.node.Capacity[k] < v {
			return false
		}
	}
	return true
}

func newRelay(n *neighbour, m *wirepb.Hire) (g *relay, err error) {
	g = &relay{owner: n, number: m.GetNumber(), create: m.GetCreate(), options: m.GetOptions(), request: m}
	if g.options == nil {
		g.options = &wirepb.Options{}
	}
	if g.bundle, err = groups.ReadBundle(m.GetGroup(), m.GetBundle()); err == nil && len(m.GetInstanceId()) > 0 {
		g.instance, err = yr.ParseID(string(m.GetInstanceId()))
	}
	return g, err
}

// took notes for the next report that the leader need not hold the room of a placement back
// any more: what is free here accounts for it.
func (r *Router) took(request yr.ID) {
	if r.opt.Cluster != nil && len(r.taken) < maxTaken && !request.IsZero() {
		r.taken = append(r.taken, request)
	}
}

// maxTaken bounds what is told in one report.
const maxTaken = 4096

// mayHost says why this node runs no workers for others now.
func (r *Router) mayHost(j *job) error {
	switch {
	case j.ended:
		return yr.E("job "+string(j.id), yr.ScheduleCancelled, "it has ended")
	case r.recovery != nil:
		return yr.E("node", yr.ResourceNotEnough, "node %s recovers from a restart of its daemon", r.opt.Node)
	case r.node.Cordoned:
		return yr.E("node", yr.ResourceNotEnough, "node %s is cordoned", r.opt.Node)
	}
	return nil
}

// refuse tells the owner why there will be no worker, and what this node has left.
func (n *neighbour) refuse(number uint32, cause error) {
	code := yr.CodeOf(cause)
	if code == yr.ResourceConfigError {
		code = yr.ResourceNotEnough // another node may hold it
	}
	m := &wirepb.Hired{
		Number: number, Available: n.r.free.Thousandths(),
		Status: &wirepb.Status{Code: int32(code), Message: "node " + string(n.r.opt.Node) + ": " + yr.Reason(cause)},
	}
	n.queue(func(dst []byte) []byte { return wire.AppendMessage(dst, wire.Hired, 0, m) })
}

// relayJoined tells the owner that its worker is there.
func (r *Router) relayJoined(w *worker) {
	g := w.relay
	g.joined = true
	if g.owner == nil {
		return
	}
	m := &wirepb.Hired{Number: g.number, Pid: int64(w.pid), Status: wire.StatusOf(nil)}
	g.owner.queue(func(dst []byte) []byte { return wire.AppendMessage(dst, wire.Hired, 0, m) })
}

// waits tells the owner what its worker waits for.
func (n *neighbour) waits(number uint32, why string) {
	if n != nil {
		m := &wirepb.Hired{Number: number, Waits: why}
		n.queue(func(dst []byte) []byte { return wire.AppendMessage(dst, wire.Hired, 0, m) })
	}
}

// dismiss takes a DISMISS frame.
func (n *neighbour) dismiss(m *wirepb.Dismiss) error {
	if n.r.requests.Withdraw(func(q workerRequest) bool { return q.from == n && q.hire.GetNumber() == m.GetNumber() }) > 0 {
		n.refuse(m.GetNumber(), yr.E("start worker", yr.ScheduleCancelled, "%s", m.GetReason()))
	}
	if w := n.relays[m.GetNumber()]; w != nil {
		n.r.stopWorker(w, m.GetReason(), m.GetGraceful() || w.relay.idle())
	}
	return nil
}

// relay takes a RELAY frame: for a process here, or from a remote worker.
//
// hot: once per task and once per result that cross nodes.
func (n *neighbour) relay(flags uint8, body []byte) error {
	number, depth, frames, err := wire.DecodeRelay(body)
	if err != nil {
		return err
	}
	if flags&wire.FromWorker != 0 {
		return n.fromWorker(number, frames)
	}
	w := n.relays[number]
	if w == nil || w.session == nil || w.ending != "" {
		return nil // it has ended, and its owner is being told
	}
	h, inner, _, err := wire.Next(frames)
	if err != nil {
		return err
	}
	return w.relay.Frame(h, inner, int(depth))
}

// current is the task that the process runs, as far as order tells.
func (g *relay) current() *call {
	for id, depth := range g.Running() {
		return &call{id: id, depth: depth}
	}
	return nil
}

// running are the tasks that the process has, as they are told to its owner.
func (g *relay) running() (ids [][]byte) {
	for id := range g.Running() {
		ids = append(ids, slices.Clone(id[:]))
	}
	return ids
}

// tasks is how many the worker has, whoever gave them to it.
func (w *worker) tasks() int {
	if w.relay != nil {
		return w.relay.Len()
	}
	return w.load.Len()
}

// passOn passes a frame of the worker on to its owner, once every reference that this node
// has asked for until now is really held: the owner may drop what kept them alive.
func (r *Router) passOn(w *worker, inner func(dst []byte) []byte) {
	g := w.relay
	r.references.WhenAnswered(func() {
		if g.owner != nil {
			g.owner.queue(func(dst []byte) []byte { return wire.AppendRelay(dst, wire.FromWorker, g.number, 0, inner) })
		}
	})
}

// relayResult passes on what a task returned. Values in shared memory, and what
// they refer to, stay here, held for the owner until it releases them.
//
// hot: once per task that came from another node.
func (r *Router) relayResult(w *worker, number uint64, id yr.ID, values []wire.Value) {
	g := w.relay
	held, known := g.Answered(number, id)
	defer g.LetGo(held)
	if !known || g.owner == nil {
		r.discard(id, values, w.session)
		return
	}
	if id == g.instance {
		g.built = true
	}
	if g.Len() == 0 {
		w.idleSince = r.now
		r.hungry = r.hungry || r.starved()
	}
	for k := range values {
		r.keepFor(g.owner, id.Return(k), w.session, &values[k])
	}
	frame := wire.AppendResult(nil, number, id, values)
	g.sent.Add(id, frame)
	r.passOn(w, func(dst []byte) []byte { return append(dst, frame...) })
}

// keepFor publishes a value under its name on behalf of another node, and makes
// of it what that node is told.
func (r *Router) keepFor(n *neighbour, id yr.ID, maker *Session, v *wire.Value) {
	if v.Kind != wire.Placed && v.Contains.Len() == 0 {
		return
	}
	name := r.names.Expect(id)
	if name.State != store.Pending { // the same task ran here before, and its first result is still held
		if v.Kind == wire.Placed && v.Place != name.Value.Place {
			r.discard(id, []wire.Value{*v}, maker)
		}
		if r.recovery != nil { // a reader has told of it first
			r.holdFor(n, name)
		}
		*v = withContains(r.valueFor(n, name), name)
		return
	}
	r.names.Hold(name)
	if err := r.set(name, maker.id, v); err != nil {
		*v = errorValue(err)
		_ = r.set(name, yr.ID{}, v)
	}
	r.holdFor(n, name)
	*v = withContains(r.valueFor(n, name), name)
	r.names.Unhold(name)
}

// holdFor gives a node a reference, unless it has asked a restarted daemon for that one already.
func (r *Router) holdFor(n *neighbour, name *store.Name[waiter]) {
	if r.recovery != nil && n.peer.holder.References(name) > 0 {
		return
	}
	if err := n.peer.holder.Retain(name.ID, 1); err != nil {
		r.opt.Log.Error().Err(err).Msg("a value could not be kept for another node")
	}
}

// relayBlocked, relayUnblocked and relayYielded do here what concerns this node's
// CPU, and tell the owner, which decides about the tasks.
func (r *Router) relayBlocked(w *worker, after uint64) {
	w.blockedAt = r.now
	w.noYield = after == wire.NoYield
	if !w.noYield {
		w.relay.Stopped(after)
	}
	r.passOn(w, func(dst []byte) []byte { return wire.AppendU64(dst, wire.Blocked, after, -1) })
	if r.starved() {
		r.soon()
	}
}

func (r *Router) relayUnblocked(w *worker) {
	r.unblocked(w)
	r.passOn(w, func(dst []byte) []byte { return wire.AppendEmpty(dst, wire.Unblocked, 0) })
}

func (r *Router) relayYielded(w *worker, after uint64, reason uint8) {
	w.relay.Stopped(after)
	r.passOn(w, func(dst []byte) []byte { return wire.AppendU64(dst, wire.Yield, after, int(reason)) })
}

// tickRelay does what time brings about for such a worker.
func (r *Router) tickRelay(w *worker) time.Duration {
	g := w.relay
	switch {
	case w.session == nil:
		if w.everJoined && w.exit == nil && r.now.Sub(w.leftAt) > hangUp {
			r.endWorker(w, "it closed its connection")
		}
		return tickBusy
	case g.owner == nil:
		r.endWorker(w, "the node that it worked for is gone")
	case !w.blockedAt.IsZero():
		if w.cpuLent == 0 && r.now.Sub(w.blockedAt) >= blockedPatience {
			r.lend(w)
		}
		return tickBusy
	}
	return tickIdle
}

// relayGone buries the worker and tells its owner how far it had come.
func (r *Router) relayGone(w *worker, text string, started uint64, known bool) {
	g := w.relay
	if !known { // without a progress page it is still certain that later tasks never reached the worker
		started, known = g.Last(), true
	}
	g.End()
	if !g.options.GetDetached() {
		w.job.workers--
	}
	if n := g.owner; n != nil {
		delete(n.relays, g.number)
		if !w.everJoined {
			n.refuse(g.number, yr.E("start worker", cmp.Or(w.endCode, yr.WorkerLost), "worker %s ended before it could connect: %s; see %s/runtime-%s.err on node %s", w.id, text, r.opt.LogDir, w.id, r.opt.Node))
		} else {
			m := &wirepb.Gone{Number: g.number, Text: text + " (node " + string(r.opt.Node) + ")", Started: started, Known: known, Code: int32(w.endCode), Moves: w.moves, Detail: uint32(w.exitDetail())}
			r.references.WhenAnswered(func() {
				n.queue(func(dst []byte) []byte { return wire.AppendMessage(dst, wire.Gone, 0, m) })
			})
		}
	}
	r.jobMayEnd(w.job)
	r.hungry = true
}
