package workers

// Workers during an outage. Work that may run again fails over, and all other work waits for its node.

import (
	"slices"
	"time"

	"yr/agent/calls"
	"yr/agent/groups"
	"yr/agent/objects"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

// stallTimeout is how long a pool worker waits for an argument whose node does not respond.
const stallTimeout = time.Second

// Expendable reports whether an instance ends as soon as its node or its home is unreachable. Its creator replaces it.
func Expendable(o *wirepb.Options) bool {
	return yr.IsOn(o.GetEnvVars()["YR_WORKER_EXPENDABLE"]) && o.GetRecoverRetryTimes() == 0
}

// restartable reports whether the worker's instance restarts if the worker ends. Its owner and its host agree on that.
func (w *Worker) restartable() bool {
	return !w.Instance.IsZero() && w.Restarts < w.Options.GetRecoverRetryTimes()
}

// FailOver takes from unreachable peers the work that can run elsewhere.
func (t *Table) FailOver() {
	for _, w := range t.workers {
		switch p := w.process.(type) {
		case *remoteProcess:
			if p.host.Unreachable() && w.joined {
				p.failOver()
			}
		case *relayedProcess:
			outlivesHome := w.restartable() && w.Options.GetDetached() && !w.Options.GetEndWithHandles()
			if p.peer.Unreachable() && outlivesHome {
				w.Stop("the node that created it is unreachable, so the leader restarts it")
			} else if p.peer.Unreachable() && Expendable(w.Options) {
				w.Stop("the node that created it is unreachable")
			}
		}
	}
}

func (p *remoteProcess) failOver() {
	w := p.w
	replaceable := w.ending != "" || w.restartable() || Expendable(w.Options)
	if w.Instance.IsZero() && !replaceable {
		w.retiring = true
		replaceable = w.retryCalls()
	}
	if replaceable {
		reason := "node " + string(p.host.Node) + " is unreachable"
		w.Kill(reason) // takes effect if the node returns
		w.table.shared.Of(p.host).remote.Remove(p.number)
		p.exited(reason)
	}
}

// retryCalls queues again those of a pool worker's calls that have a retry left, and reports whether all had one.
func (w *Worker) retryCalls() (all bool) {
	list := w.unanswered()
	slices.Reverse(list) // each goes to the head of its queue
	return len(slices.DeleteFunc(list, func(c *calls.Call) bool { return !c.RunsOn(w) || c.Retry() })) == 0
}

// UsesBundle reports whether this node owns or runs a worker in a bundle.
func (t *Table) UsesBundle(b groups.Bundle) bool {
	for _, w := range t.workers {
		if w.Bundle == b && w.joined {
			return true
		}
	}
	return false
}

// WorkerTick returns the undelivered calls of a pool worker if the node of an argument does not respond. Their owner
// may need the worker's resources to reconstruct that argument.
func (p *relayedProcess) WorkerTick(w *Worker) {
	if !w.Instance.IsZero() || w.retiring || !w.recalledAt.IsZero() {
		return
	}
	for o, since := range p.awaited {
		w.TickIn(tickRunning)
		if w.table.opt.Objects.Stalled(o) && w.table.loop.Since(since) > stallTimeout {
			p.revoke(p.relay.Last())
			return
		}
	}
}

func (p *relayedProcess) await(o *objects.Object) {
	if p.awaited == nil {
		p.awaited = make(map[*objects.Object]time.Time)
	}
	p.awaited[o] = p.w.table.loop.Now()
	p.w.Changed()
}
