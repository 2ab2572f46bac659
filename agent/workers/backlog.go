package workers

// How much work waits behind a demand, which the leader sizes node pools by.

import (
	"time"

	"yr/agent/capacity"
)

// minWorkPerWorker is the queued work that makes a further worker worth a place on a new node.
const minWorkPerWorker = time.Second

// Backlog implements capacity.Backlogger.
func (d *Demand) Backlog() capacity.Backlog {
	if requester, ok := d.requester.(capacity.Backlogger); ok {
		return requester.Backlog()
	}
	return capacity.Backlog{}
}

// MachineStarting reports whether a machine that could hold the worker is starting.
func (d *Demand) MachineStarting() bool { return d.ticket.MachineStarting() }

// Backlog implements capacity.Backlogger. Unlike WantsWorkers, it is not bounded by how many workers may start at once.
func (p *pool) Backlog() capacity.Backlog {
	if wanted, _ := p.WantsWorkers(); wanted == 0 {
		return capacity.Backlog{}
	}
	first := p.queue.Peek()
	if first == nil {
		_, first = p.locality.overdueCalls()
	}
	f, concurrency := functionOf(first), max(1, int(p.claim.Options.GetConcurrency()))
	workers := (p.queued() + concurrency - 1) / concurrency
	if f.duration.Estimate > 0 && f.duration.Estimate < minWorkPerWorker && !p.stalled() {
		workers = int(time.Duration(workers) * f.duration.Estimate / minWorkPerWorker)
		if len(p.workers) == 0 {
			workers = max(1, workers)
		}
	}
	left, _, _ := p.limit()
	return capacity.Backlog{Kind: "call", Name: f.name, Workers: max(0, min(workers-len(p.starting), left)), Waiting: p.queued()}
}

// stalled reports whether the pool's workers have taken no call for so long that a short estimate must be wrong.
func (p *pool) stalled() bool {
	if p.progressed || len(p.workers) == 0 {
		p.progressed, p.progressAt = false, p.table.loop.Now()
	}
	return p.table.loop.Since(p.progressAt) > minWorkPerWorker
}
