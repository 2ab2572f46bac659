package workers

import (
	"cmp"
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"

	"yr/agent/calls"
	"yr/agent/dispatch"
	"yr/agent/jobs"
	"yr/agent/objects"
	"yr/agent/peers"
	"yr/agent/remote"
	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
	"yr/store"
)

// relayedProcess is a process that this node runs for a peer. It stands in for the worker's Owner and its Frames, and
// passes events on to that peer. This node only fetches arguments, holds results and accounts for the resources.
type relayedProcess struct {
	localProcess
	relay    *remote.Relay[*objects.Object]
	peer     *peers.Peer // nil once it is lost
	number   uint32
	request  *wirepb.Hire // kept for the peer's next daemon, like sent
	sent     calls.Replay
	finished []yr.ID                       // the last calls, of which sent may have dropped the results
	awaited  map[*objects.Object]time.Time // arguments that are being fetched, and since when
	gone     *wirepb.Gone                  // the report of its exit, or nil

	claimed     bool // the peer knows that the worker is connected
	constructed bool
	wanted      bool // after this daemon's restart, the peer has asked for the worker and has no response yet
	dismissed   bool // the peer has asked for its end
	withdrawn   bool // it is to stop when the peer has done so
}

// withdrawalTimeout is how long a withdrawn worker keeps its resources while its owner's node does not respond.
const withdrawalTimeout = time.Second

// stop first withdraws an idle pool worker from the peer. If this daemon crashed while the worker exits, the peer could
// not know that the calls which it has sent meanwhile never began.
func (p *relayedProcess) stop(graceful bool) {
	w, l := p.w, p.w.table.loop
	mayGetCalls := p.peer != nil && p.claimed && !p.dismissed && !w.Job.Ended() && !l.ShuttingDown()
	if p.withdrawn = graceful && w.idle() && mayGetCalls && p.connected(); !p.withdrawn {
		p.localProcess.stop(graceful)
		return
	}
	if !w.retiring {
		p.revoke(p.relay.Last())
	}
	l.After(withdrawalTimeout, p.endWithdrawal)
}

func (p *relayedProcess) endWithdrawal() {
	if p.withdrawn && p.w.ticks.inTable {
		p.withdrawn = false
		p.localProcess.stop(true)
	}
}

func (w *Worker) relayFor(peer *peers.Peer, m *wirepb.Hire) *relayedProcess {
	p := &relayedProcess{localProcess: localProcess{w: w}, peer: peer, number: m.GetNumber(), request: m}
	p.relay = remote.NewRelay(relayHost{w})
	w.process, w.frames, w.owner, w.Assigned = p, p, p, true
	if peer != nil {
		w.Peer = peer.Node
	}
	return p
}

// requests is the requests of peers that wait briefly for resources.
type requests struct {
	table *Table
	queue remote.Requests[request]
}

type request struct {
	peer    *peers.Peer
	message *wirepb.Hire
}

func (q *requests) serve() {
	t := q.table
	q.queue.Serve(t.loop.Now(), func(r request) bool {
		waits, _ := t.startFor(r.peer, r.message) // HandleStart has validated it
		return waits != ""
	}, func(r request) {
		t.refuse(r.peer, r.message.GetNumber(), yr.E("start worker", yr.ResourceNotEnough, "it has no room now"))
	})
}

func (q *requests) withdraw(p *peers.Peer) {
	q.queue.Withdraw(func(r request) bool { return r.peer == p })
}

// HandleStart takes a peer's request for a worker.
func (t *Table) HandleStart(peer *peers.Peer, m *wirepb.Hire) error {
	waits, err := t.startFor(peer, m)
	if waits != "" {
		t.requests.queue.Wait(request{peer, m}, t.loop.Now())
		t.opt.Capacity.Changed() // each worker that becomes idle is offered anew
		peer.Send(wire.Hired, 0, &wirepb.Hired{Number: m.GetNumber(), Waits: waits})
	}
	return yr.Wrap("start worker", yr.ParamInvalid, err)
}

// startFor starts or refuses a peer's worker, or returns what it waits for. An error means that the request is malformed.
func (t *Table) startFor(peer *peers.Peer, m *wirepb.Hire) (waits string, err error) {
	if t.shared.Of(peer).relayed[m.GetNumber()] != nil {
		return "", fmt.Errorf("number %d is in use", m.GetNumber())
	}
	w, _, err := t.describedWorker(t.opt.Jobs.Mirror(peer, m.GetJob()), m.GetWorkerId(), m, yr.Thousandths(m.GetNeed()))
	if err != nil {
		return "", err
	}
	p := w.relayFor(peer, m)
	refusal := yr.Wrap("start worker", yr.ScheduleCancelled, t.MayHost(w.Job, w.Options.GetDetached()))
	switch {
	case refusal != nil:
	case w.InGroup() && !t.opt.Capacity.Groups().Reserved(w.Bundle):
		refusal = yr.E("start worker", yr.ResourceNotEnough, "the bundle is not reserved there any more")
	default:
		refusal = t.start(w, nil)
		if yr.CodeOf(refusal) == yr.ResourceNotEnough && t.opt.Capacity.FitsEmptyNode(&w.Claim) {
			return yr.Reason(refusal), nil
		}
	}
	t.opt.Capacity.Confirm(w.ID) // also after a refusal, which frees the leader's reservation
	if refusal == nil {
		t.shared.Of(peer).relayed[p.number] = p
	} else {
		p.WorkerRefused(w, refusal)
		w.Job.TryFinish()
	}
	return "", nil
}

// MayHost returns why this node takes no work of a job from peers now, or nil.
func (t *Table) MayHost(j *jobs.Job, detached bool) error {
	switch {
	case j.Ended() && !detached:
		return yr.E("job "+string(j.ID), yr.ScheduleCancelled, "it has ended")
	case t.loop.Recovering():
		return yr.E("node", yr.ResourceNotEnough, "node %s recovers from a restart of its daemon", t.loop.Node)
	case t.opt.Capacity.Cordoned():
		return yr.E("node", yr.ResourceNotEnough, "node %s is cordoned", t.loop.Node)
	}
	return nil
}

func (t *Table) refuse(peer *peers.Peer, number uint32, cause error) {
	code := yr.CodeOf(cause)
	if code == yr.ResourceConfigError {
		code = yr.ResourceNotEnough // another node may be large enough
	}
	peer.Send(wire.Hired, 0, &wirepb.Hired{
		Number: number, Available: t.opt.Capacity.Free().Thousandths(),
		Status: &wirepb.Status{Code: int32(code), Message: "node " + string(t.loop.Node) + ": " + yr.Reason(cause)},
	})
}

// HandleStop stops a peer's worker, or withdraws the request for it.
func (t *Table) HandleStop(peer *peers.Peer, m *wirepb.Dismiss) {
	if t.requests.queue.Withdraw(func(r request) bool { return r.peer == peer && r.message.GetNumber() == m.GetNumber() }) > 0 {
		t.refuse(peer, m.GetNumber(), yr.E("start worker", yr.ScheduleCancelled, "%s", m.GetReason()))
	}
	p := t.shared.Of(peer).relayed[m.GetNumber()]
	if p == nil {
		return
	}
	p.dismissed = true
	switch {
	case p.withdrawn:
		p.endWithdrawal()
	case p.w.ending != "" && p.w.killAt.IsZero() && !m.GetGraceful(): // the grace period that the peer has timed is over
		p.stop(false)
	default:
		p.w.stop(m.GetReason(), m.GetGraceful() || p.w.idle())
	}
}

// Relay passes a frame from a peer to its worker. depth is the nesting of the call in a TASK.
//
// hot: once per call from another node.
func (t *Table) Relay(peer *peers.Peer, number uint32, h wire.Header, body []byte, depth int) error {
	p := t.shared.Of(peer).relayed[number]
	if p == nil || p.client == nil || p.w.ending != "" {
		return nil // the peer will learn of its exit
	}
	switch {
	case p.w.retiring && (h.Type == wire.TaskType || h.Type == wire.Yielded):
		return nil
	case h.Type == wire.Cancel:
		p.announceCancel()
	case h.Type == wire.Recall:
		p.w.recalledAt = t.loop.Now()
	}
	p.w.Changed()
	return p.relay.Frame(h, body, depth)
}

// notify sends the peer a message, in order with the worker's own frames.
func (p *relayedProcess) notify(t wire.Type, m proto.Message) {
	p.w.table.opt.Objects.AfterBorrows(func() {
		if p.peer != nil {
			p.peer.Send(t, 0, m)
		}
	})
}

// forward passes a frame of the worker on. It waits for pending borrows, because the frame may make the peer release objects.
func (p *relayedProcess) forward(frame []byte) {
	p.w.table.opt.Objects.AfterBorrows(func() { p.forwardNow(frame) })
}

func (p *relayedProcess) forwardNow(frame []byte) {
	if p.peer != nil {
		p.peer.Queue(func(dst []byte) []byte {
			return wire.AppendRelay(dst, wire.FromWorker, p.number, 0, func(dst []byte) []byte { return append(dst, frame...) })
		})
	}
}

// A relayedProcess implements Frames.

func (p *relayedProcess) tasks() int { return p.relay.Len() }

func (p *relayedProcess) EndOfResults(int) {
	if p.w.retiring && p.w.idle() {
		p.w.Stop("other work gets its share")
	}
}

// revoke retires the worker in its name. The process knows nothing of this, so it must never get another call.
func (p *relayedProcess) revoke(after uint64) {
	p.w.retiring = true
	p.Yielded(after, wire.YieldRetiring)
}

func (p *relayedProcess) current() *calls.Call {
	for id, depth := range p.relay.Running() {
		return calls.Foreign(id, depth)
	}
	return nil
}

// hot: once per call from another node.
func (p *relayedProcess) Result(delivery uint64, id yr.ID, values []wire.Value, maker *objects.Client) {
	t := p.w.table
	arguments, known := p.relay.Answered(delivery, id)
	p.w.Changed()
	defer p.relay.LetGo(arguments)
	if !known || p.peer == nil {
		t.opt.Objects.Discard(maker, id, values...)
		return
	}
	p.constructed = p.constructed || id == p.w.Instance
	if p.w.idleTimeout == 0 && p.w.Instance.IsZero() { // the length of its slice follows from it
		p.w.idleTimeout = p.w.chooseIdleTimeout()
	}
	if p.w.recalledAt.IsZero() && p.w.Instance.IsZero() && t.opt.Capacity.Yield(&p.w.Claim) {
		p.revoke(p.relay.Last())
	}
	if p.tasks() == 0 {
		p.w.idleSince = t.loop.Now()
		p.w.offerIdle()
	}
	for k := range values {
		t.opt.Objects.KeepFor(p.peer, maker, id.Return(k), &values[k])
	}
	p.finished = append(p.finished[max(0, len(p.finished)-dispatch.MaxAhead):], id)
	frame := wire.AppendResult(nil, delivery, id, values)
	p.sent.Add(id, frame)
	p.forward(frame)
}

func (p *relayedProcess) Item(delivery uint64, id yr.ID, index uint64, v *wire.Value, maker *objects.Client) {
	if p.peer == nil || !p.relay.Has(delivery) {
		p.w.table.opt.Objects.Discard(maker, calls.ItemID(id, index), *v)
		return
	}
	p.w.table.opt.Objects.KeepFor(p.peer, maker, calls.ItemID(id, index), v)
	frame := wire.AppendItem(nil, delivery, id, index, v)
	p.sent.Add(id, frame)
	p.forward(frame)
}

func (p *relayedProcess) Blocked(after uint64) {
	if p.w.block(after) {
		p.relay.Stopped(after)
	}
	p.forward(wire.AppendU64(nil, wire.Blocked, after, -1))
	p.w.table.wakeIfContended()
}

func (p *relayedProcess) Unblocked() {
	p.w.unblock()
	p.forward(wire.AppendEmpty(nil, wire.Unblocked, 0))
}

func (p *relayedProcess) Yielded(after uint64, reason uint8) {
	p.w.recalledAt, p.w.fencedAt = time.Time{}, time.Time{}
	p.relay.Stopped(after)
	p.w.Changed()
	p.forward(wire.AppendU64(nil, wire.Yield, after, int(reason)))
}

// A relayedProcess implements Owner.

func (p *relayedProcess) WorkerResumed(*Worker)                      {}
func (p *relayedProcess) WorkerAnswered(*Worker, int, time.Duration) {}
func (p *relayedProcess) WorkerRefused(w *Worker, cause error) {
	w.table.refuse(p.peer, p.number, cause)
}

func (p *relayedProcess) WorkerWaits(reason string) {
	if p.peer != nil {
		p.peer.Send(wire.Hired, 0, &wirepb.Hired{Number: p.number, Waits: reason})
	}
}

func (p *relayedProcess) WorkerConnected(w *Worker) {
	p.claimed = true
	if p.peer != nil {
		p.peer.Send(wire.Hired, 0, &wirepb.Hired{Number: p.number, Pid: int64(w.pid), Status: wire.StatusOf(nil)})
	}
}

func (p *relayedProcess) WorkerExited(w *Worker, e Exit) {
	t := w.table
	if !e.known { // without a progress page, it is still certain that later calls never reached the process
		e.started = p.relay.Last()
	}
	wasIdle := w.idle()
	p.relay.End()
	if p.peer == nil {
		return
	}
	delete(t.shared.Of(p.peer).relayed, p.number)
	if !e.Connected {
		p.WorkerRefused(w, yr.E("start worker", cmp.Or(e.Code, yr.WorkerLost),
			"worker %s ended before it could connect: %s; see %s/runtime-%s.err on node %s", w.ID, e.Text, t.opt.LogDir, w.ID, t.loop.Node))
		return
	}
	p.gone = &wirepb.Gone{
		Number: p.number, Text: e.Text + " (node " + string(t.loop.Node) + ")", Started: e.started, Known: true,
		Code: int32(e.Code), Detail: uint32(e.Detail), Moves: e.Evacuated,
	}
	if wasIdle && p.claimed && !p.dismissed {
		t.shared.Of(p.peer).ended[p.number] = p
		t.opt.Objects.AfterBorrows(p.reportEnded)
		return
	}
	p.notify(wire.Gone, p.gone)
}

// reportEnded reports the exit of an idle pool worker, and asks the peer to confirm it. Until then the worker may be in
// the peer's Log, and a crash of the peer's daemon would leave its job's calls in doubt.
func (p *relayedProcess) reportEnded() {
	p.peer.Send(wire.Gone, 0, p.gone)
	p.peer.SendEmpty(wire.Ping, uint64(p.number))
}

// HandlePong takes a peer's confirmation that it has read the exit of the worker whose number is corr.
func (t *Table) HandlePong(peer *peers.Peer, corr uint64) {
	delete(t.shared.Of(peer).ended, uint32(corr)) //nolint:gosec // see reportEnded
}

// relayHost implements remote.Process.
type relayHost struct{ w *Worker }

func (h relayHost) LetGo(o *objects.Object)             { h.w.table.opt.Objects.Unhold(o) }
func (h relayHost) Ending()                             { h.w.markEnding("its instance was told to end") }
func (h relayHost) Send(encode func(dst []byte) []byte) { h.w.send(0, encode) }

func (h relayHost) Fetch(source wire.Source, frame *remote.Frame[*objects.Object]) (*objects.Object, int) {
	table := h.w.table.opt.Objects
	o := table.Cached(h.w.relayed().peer, source)
	table.Assign(o, h.w.Job.Tenant)
	table.Hold(o)
	if table.Use(o) {
		return o, 0
	}
	table.Hold(o) // the frame may be dropped before its turn
	h.w.table.fetchesOf(h.w.Job.Tenant).add(frame, source.Size, func(done func()) {
		h.w.relayed().await(o)
		var arrived objects.Callback
		arrived = func(err error) {
			if err != nil || table.Fetch(o, arrived) == 0 { // the value comes first, and then the bytes
				delete(h.w.relayed().awaited, o)
				if o.State == store.Failed && o.Value.Code == yr.Communication {
					h.w.table.loop.After(heartbeat, frame.Arrived)
				} else {
					frame.Arrived()
				}
				done()
			}
		}
		arrived(nil)
		table.Unhold(o)
	})
	return o, 1
}

func (h relayHost) Refusal(values []wire.Value) *wire.Value {
	sizes := make(map[yr.ID]uint64)
	for i := range values {
		if v := &values[i]; v.Kind == wire.Away {
			sizes[v.Source().ID] = v.Source().Size
		}
	}
	if err := h.w.table.opt.Objects.CheckArguments(sizes); err != nil {
		return new(objects.ErrorValue(err))
	}
	return nil
}

func (h relayHost) Value(o *objects.Object, call yr.ID) wire.Value {
	if o.State == store.Pending || o.Value.Kind == store.Away {
		return objects.ErrorValue(yr.E("argument "+o.ID.String(), yr.ObjectNotFound, "its bytes could not be brought to the node that runs the call"))
	}
	return h.w.table.opt.Objects.Argument(o, call, nil)
}
