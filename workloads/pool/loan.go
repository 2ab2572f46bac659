package pool

// A pool on a full cluster gets a further worker from the reservations of waiting workers, if none of its own can go on.

import (
	"slices"
	"time"

	core "yr/pkg/yr"
)

// Loan lets a worker borrow the resources of the tenant's waiting workers, if the cluster is full. The zero value does not.
type Loan struct {
	Node core.Node // where those workers are
	// IsGuess says that nothing is known to wait for the new worker. The machine must then really have its memory free.
	IsGuess bool
}

// check runs on the lending node.
func (l Loan) check(memoryMB float64, freeMemory func() (uint64, bool)) error {
	if !l.IsGuess || freeMemory == nil {
		return nil
	}
	if free, ok := freeMemory(); ok && float64(free>>20) < memoryMB {
		return core.E("start a worker", core.ResourceNotEnough, "node %s has only %d MB of memory left", l.Node, free>>20)
	}
	return nil
}

// Waits reports whether the worker's node has said that all its work waits for other work.
func (m *Member) Waits() bool { return m.waits }

// setStatus takes a status from the worker's node.
func (m *Member) setStatus(status Status) {
	m.status, m.waits = status, status == Waiting
	if m.waits {
		m.status = Healthy
	}
}

// SinceProgress returns the time since the worker has started, or has last ended a piece of work.
func (m *Member) SinceProgress(now time.Time) time.Duration { return now.Sub(m.idleSince) }

// IsStalled reports whether the pool has found no room for a further worker, and all its workers are stuck.
func (p *Pool[H]) IsStalled(isStuck func(H) bool) bool {
	return p.OutOfCapacity() && len(p.Ready) > 0 && !slices.ContainsFunc(p.Ready, func(h H) bool { return !isStuck(h) })
}

// noteLenders updates which workers wait. The caller holds mu.
func (sv *supervisor) noteLenders() {
	if len(sv.workers) == 0 {
		return
	}
	lenders, changed := map[core.ID]bool{}, false
	for _, id := range sv.opt.Agent.Lenders() {
		lenders[id] = true
	}
	for _, w := range sv.workers {
		changed, w.waits = changed || w.waits != lenders[w.id], lenders[w.id]
	}
	if changed {
		sv.notify()
	}
}
