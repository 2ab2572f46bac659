package workers

// A node that does not reach a leader cannot tell whether it is cut off, or whether there is no leader. In the first
// case its restartable instances are recreated elsewhere, and must not run here. In the second case they must keep
// their state. So their processes are paused until a leader responds.

import (
	"yr/agent/peers"
	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
)

const isolatedReason = "its node has lost touch with the cluster, which may make it anew elsewhere"

// pauses says which nodes have paused a worker. It runs when neither has.
type pauses struct {
	byThisNode bool
	byOwner    bool // only for a worker that this node runs for a peer
}

func (p pauses) any() bool { return p.byThisNode || p.byOwner }

// Pause halts the worker until EndPauses. A worker that has not connected has no state, and is stopped.
func (w *Worker) Pause() {
	if w.paused.byThisNode || w.ending != "" {
		return
	}
	if !w.joined {
		w.Stop(isolatedReason)
		return
	}
	w.paused.byThisNode = true
	w.applyPauses()
}

// PauseOrphans pauses the instances of peers that an isolated node cannot reach, if those peers may restart them.
func (t *Table) PauseOrphans() {
	for _, w := range t.workers {
		if p := w.relayed(); p != nil && p.peer != nil && p.peer.Silent() && w.restartable() {
			w.Pause()
		}
	}
}

// EndPauses runs when a leader responds again. It stops the paused workers if they may have been replaced.
func (t *Table) EndPauses(mayBeReplaced bool) {
	for _, w := range t.workers {
		switch {
		case !w.paused.byThisNode || w.ending != "":
		case mayBeReplaced:
			w.Stop(isolatedReason)
		default:
			w.paused.byThisNode = false
			w.applyPauses()
		}
	}
}

// HandlePause takes a peer's request to pause or continue its worker.
func (t *Table) HandlePause(peer *peers.Peer, m *wirepb.Dismiss) {
	if p := t.shared.Of(peer).relayed[m.GetNumber()]; p != nil && p.w.ending == "" {
		p.w.paused.byOwner = m.GetAction() == wirepb.Dismiss_PAUSE
		p.w.applyPauses()
	}
}

func (w *Worker) applyPauses() {
	if p, isRemote := w.process.(*remoteProcess); isRemote {
		action := wirepb.Dismiss_CONTINUE
		if w.paused.any() {
			action = wirepb.Dismiss_PAUSE
		}
		p.host.Send(wire.Dismiss, 0, &wirepb.Dismiss{Number: p.number, Reason: isolatedReason, Action: action})
	} else if !w.table.opt.Launcher.SetPaused(w.ID, w.paused.any()) {
		w.Stop(isolatedReason)
	}
}

// killIfPaused is called for a worker that is to end. A paused process could not use its grace period.
func (w *Worker) killIfPaused() {
	if p, _ := w.process.local(); p != nil && w.paused.any() {
		w.table.opt.Launcher.Kill(w.ID)
	}
}
