package workers

import (
	"strings"
	"time"

	"yr/agent/loop"
	"yr/agent/peers"
	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

// requestTimeout is how long a peer may be silent before the request for a worker goes to another node.
const requestTimeout = 2 * time.Second

// remoteProcess is a process that a peer runs for this node. On that peer it is a relayedProcess.
type remoteProcess struct {
	w      *Worker
	host   *peers.Peer
	number uint32
	up     bool
	gone   *wirepb.Gone

	admitting int          // results that wait until the references in them are borrowed
	deferred  *wirepb.Gone // the exit, which must not overtake those results
}

func (p *remoteProcess) local() (*localProcess, *peers.Peer) { return nil, p.host }
func (p *remoteProcess) output() (*loop.Output, uint32)      { return p.host.Output, p.number }
func (p *remoteProcess) connected() bool                     { return p.up }
func (p *remoteProcess) progress() (uint64, bool)            { return p.gone.GetStarted(), p.gone.GetKnown() }

func (p *remoteProcess) stop(graceful bool) {
	p.host.Send(wire.Dismiss, 0, &wirepb.Dismiss{Number: p.number, Reason: strings.ToValidUTF8(p.w.ending, "?"), Graceful: graceful})
}

func (p *remoteProcess) watch() {
	if !p.w.joined && min(p.w.table.loop.Since(p.w.Born), p.host.SilentFor()) > requestTimeout {
		p.refused(yr.E("start worker", yr.ResourceNotEnough, "node %s does not answer", p.host.Node), nil)
	}
}

func (t *Table) requestRemote(host *peers.Peer, w *Worker) {
	p := &remoteProcess{w: w, host: host}
	w.process, p.number = p, t.shared.Of(host).remote.Add(p, w.Need, t.loop.Now())
	t.remotes++
	if w.inInstanceLog() {
		t.opt.InstanceLog.Add(w.ID, w.Job.ID)
	}
	w.Job.Involve(host)
	host.Send(wire.Hire, 0, w.request(p.number))
}

func (w *Worker) inInstanceLog() bool {
	return w.table.opt.InstanceLog != nil && w.isRemote() && !w.Instance.IsZero()
}

// request describes a worker to the node that runs it.
func (w *Worker) request(number uint32) *wirepb.Hire {
	a := w.Assignment()
	return &wirepb.Hire{
		Number: number, WorkerId: w.ID[:], Job: w.Job.Info(), Options: w.Options, Need: w.Need.Thousandths(), Note: w.note(),
		Concurrency: a.GetConcurrency(), Group: a.GetGroup(), Bundle: a.GetBundle(), InstanceId: a.GetInstanceId(), Create: w.Create, Restarts: w.Restarts,
	}
}

// HandleStarted takes a peer's response to the request for a worker.
func (t *Table) HandleStarted(host *peers.Peer, m *wirepb.Hired) {
	switch p, code := t.shared.Of(host).remote.Get(m.GetNumber()), yr.Code(m.GetStatus().GetCode()); {
	case p == nil:
		if code == yr.OK {
			host.Send(wire.Dismiss, 0, &wirepb.Dismiss{Number: m.GetNumber(), Reason: "it came too late"})
		}
	case m.GetWaits() != "":
		p.w.Waits(m.GetWaits() + " (on node " + string(host.Node) + ")")
	case code != yr.OK:
		p.refused(yr.E("start worker", code, "%s", m.GetStatus().GetMessage()), yr.Thousandths(m.GetAvailable()))
	case p.w.ending == "":
		p.up, p.w.pid = true, int(m.GetPid())
		p.w.connect()
	}
}

// refused removes a worker that its host did not start. That node is not asked again until it reports more than available.
func (p *remoteProcess) refused(cause error, available yr.Resources) {
	w, t := p.w, p.w.table
	onHost := &t.shared.Of(p.host).remote
	onHost.Remove(p.number)
	t.remove(w)
	if w.InGroup() {
		t.opt.Capacity.Groups().Full(w.Bundle)
	} else {
		onHost.Refused(available, t.loop.Now())
	}
	w.owner.WorkerRefused(w, cause)
	w.Job.TryFinish()
	t.opt.Capacity.Changed()
}

// HandleGone takes the exit of a remote worker.
func (t *Table) HandleGone(host *peers.Peer, m *wirepb.Gone) {
	switch p := t.shared.Of(host).remote.Get(m.GetNumber()); {
	case p == nil:
	case p.admitting > 0:
		p.deferred = m
	case !p.w.joined: // the host's daemon crashed during the start, which does not count as a failed start
		p.refused(yr.E("start worker", yr.ResourceNotEnough, "%s", m.GetText()), nil)
	default:
		t.shared.Of(host).remote.Remove(p.number)
		p.gone, p.w.endCode, p.w.evacuated = m, yr.Code(m.GetCode()), m.GetMoves()
		p.exited(m.GetText())
	}
}

func (p *remoteProcess) exited(text string) {
	p.up = false
	p.w.exited(Exit{Text: text, Detail: yr.Detail(p.gone.GetDetail() & 0x7f)})
}

// Remote returns the worker that a peer runs under a number, or nil.
//
// hot: once per result from another node.
func (t *Table) Remote(host *peers.Peer, number uint32) *Worker {
	if p := t.shared.Of(host).remote.Get(number); p != nil {
		return p.w
	}
	return nil
}

// HandleRemoteResult takes a result of a remote worker, once the references in it are borrowed.
//
// hot: once per result from another node.
func (w *Worker) HandleRemoteResult(delivery uint64, id yr.ID, values []wire.Value) {
	t, p := w.table, w.process.(*remoteProcess) //nolint:forcetypeassert // Remote has returned the worker
	p.admitting++
	t.opt.Objects.Admit(values, func(values []wire.Value) {
		p.admitting--
		maker := t.opt.Objects.PeerClient(w.Host())
		if t.workers[w.ID] != w {
			t.opt.Objects.Discard(maker, id, values...)
			return
		}
		w.frames.Result(delivery, id, values, maker)
		w.frames.EndOfResults(1)
		if p.deferred != nil {
			t.HandleGone(p.host, p.deferred)
		}
	})
}
