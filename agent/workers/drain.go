package workers

import (
	"fmt"
	"strings"

	"yr/agent/peers"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

// handover is the progress of a drained node in getting rid of one peer's workers.
type handover struct {
	requested, inFlight bool
	obstacles           map[uint32]string // why instances do not move, by the numbers of their workers
}

// Drain stops the idle pool workers on this node, or all workers if evict is set.
func (t *Table) Drain(evict bool) {
	for _, w := range t.workers {
		if w.Host() == nil && (evict || w.idle()) {
			w.endCode = yr.InstanceEvicted
			w.evacuate("its node is being drained")
		}
	}
}

// StopRelayed stops the workers that this node runs for peers.
func (t *Table) StopRelayed(reason string) {
	for _, w := range t.workers {
		if w.relayed() != nil {
			w.evacuate(reason)
		}
	}
}

// evacuate stops a worker because its node is leaving. An instance runs its shutdown hook, and saves its state if it
// can be restarted elsewhere.
func (w *Worker) evacuate(reason string) {
	if w.Instance.IsZero() || !w.Connected() || w.ending != "" {
		w.Stop(reason)
		return
	}
	w.evacuated = true
	w.Shutdown(reason, w.table.Grace(w.Options), w.Options.GetRecoverRetryTimes() > 0)
}

// RequestVacate asks a peer to give up the workers that this node runs for it.
func (t *Table) RequestVacate(peer *peers.Peer) {
	s := t.shared.Of(peer)
	if s.drain.inFlight || s.drain.requested && len(s.relayed) == 0 {
		return
	}
	s.drain.inFlight, s.drain.requested = true, true
	t.opt.Objects.HandOver(peer, &wirepb.HandOver{Workers: true}, func(m *wirepb.HandedOver) {
		s.drain.inFlight, s.drain.obstacles = false, m.GetWorkers()
	})
}

// CancelDrain forgets a peer's responses to RequestVacate.
func (t *Table) CancelDrain(peer *peers.Peer) { t.shared.Of(peer).drain.obstacles = nil }

// Vacate gives up the workers on a drained peer, and returns why instances do not move now.
func (t *Table) Vacate(host *peers.Peer) (obstacles map[uint32]string) {
	obstacles = make(map[uint32]string)
	for number, p := range t.shared.Of(host).remote.All() {
		switch instance, ok := p.w.owner.(InstanceOwner); {
		case p.w.ending != "" || t.loop.Recovering():
		case !ok:
			p.w.retiring = p.w.retiring || !p.w.idle() // the host stops the idle ones
		default:
			if obstacle := instance.Evacuate(p.w); obstacle != "" {
				obstacles[number] = strings.ToValidUTF8(obstacle, "?")
			}
		}
	}
	return obstacles
}

// DrainBlockers yields the workers that need this node, except those of instances whose home it is.
func (t *Table) DrainBlockers(yield func(yr.Remainder) bool) {
	pooled := 0
	for _, w := range t.workers {
		if w.Instance.IsZero() {
			pooled++
		} else if p := w.relayed(); p != nil && !yield(p.drainBlocker()) {
			return
		}
	}
	if pooled > 0 {
		yield(yr.Remainder{What: fmt.Sprintf("workers of functions (%d)", pooled)})
	}
}

func (p *relayedProcess) drainBlocker() yr.Remainder {
	blocker := yr.Remainder{What: "instance " + p.w.Instance.String() + " (" + ShortName(p.w.Class) + ")"}
	if p.peer != nil {
		blocker.Reason = p.w.table.shared.Of(p.peer).drain.obstacles[p.number]
	}
	return blocker
}
