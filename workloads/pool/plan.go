package pool

import (
	"cmp"
	"slices"
	"time"
)

// Scaling decisions of a pool. No I/O.

const (
	// minIdleTime is how long a worker must be idle before its resources are offered. Gaps between requests under load are shorter.
	minIdleTime = 30 * time.Millisecond
	// If the last worker's startCost is at least slowStart, the worker stays for warmFactor times that cost, up to maxWarmTime.
	slowStart, warmFactor, maxWarmTime = time.Second, 100, 5 * time.Minute
)

// Target is a workload's request for the size of a pool.
type Target struct {
	Start, Stop int  // workers to start or stop now
	Min         int  // workers to keep even if they are idle and other work needs their resources
	Backlog     bool // some work is waiting for a worker
	Lacking     int  // workers that the pool could use beyond the ready ones, however few it starts at a time

	// Idle timeouts for any worker and for the last one. With 0, only Stop ends workers.
	IdleTimeout, LastIdleTimeout time.Duration
}

// workerState is the part of a Member that plan reads.
type workerState struct {
	// Pins counts reasons to keep an idle worker, such as sessions. The workload maintains it.
	Pins int

	running   int
	idleSince time.Time
	startCost time.Duration // the time taken to start and to run the first piece of work
	status    Status
}

func (s *workerState) idleFor(now time.Time) time.Duration {
	if s.running > 0 || s.Pins > 0 {
		return -1
	}
	return now.Sub(s.idleSince)
}

// action is the decision about a ready worker.
type action uint8

const (
	keep   action = iota
	offer         // keep the worker until other work needs its resources
	retire        // stop the worker after its current work
)

// plan returns an action for each ready worker, and the number of workers to start. With replace, a worker on a draining node keeps serving
// until its replacement is ready.
func plan(now time.Time, target Target, ready []*workerState, starting int, replace bool) (actions []action, start int) {
	actions = make([]action, len(ready))
	left, moving := len(ready), 0
	for _, i := range evictionOrder(ready) {
		s := ready[i]
		idle := s.idleFor(now)
		spare := left > target.Min && !target.Backlog && idle >= minIdleTime
		limit := target.IdleTimeout
		if left == 1 && limit > 0 {
			limit = target.LastIdleTimeout
			if s.startCost >= slowStart {
				limit = max(limit, min(warmFactor*s.startCost, maxWarmTime))
			}
		}
		switch {
		case s.status == Evicted:
			actions[i] = retire
		case s.Pins > 0:
		case target.Stop > 0:
			actions[i] = retire
			target.Stop--
		case s.status == Draining && (!replace || spare && idle >= holderTimeout),
			s.status == OverShare && left > max(1, target.Min),
			spare && (s.status == Reclaiming || limit > 0 && idle >= limit):
			actions[i] = retire
		case s.status == Draining:
			moving++
		case spare:
			actions[i] = offer
			target.Min++ // an offered worker may be reclaimed, so it does not count towards the minimum
		}
		if actions[i] == retire {
			left--
		}
	}
	return actions, max(target.Start, moving-starting)
}

// evictionOrder returns the workers' indexes, most expendable first: by status, then by load, then by idle time.
func evictionOrder(ready []*workerState) []int {
	order := make([]int, len(ready))
	for i := range order {
		order[i] = i
	}
	slices.SortStableFunc(order, func(i, j int) int {
		a, b := ready[i], ready[j]
		return cmp.Or(cmp.Compare(b.status, a.status), cmp.Compare(a.running, b.running), a.idleSince.Compare(b.idleSince))
	})
	return order
}

// usage is what the Arbiter knows about a pool.
type usage struct {
	size, min  int
	yieldsLast bool // see Workload.YieldsLast
}

// yields reports whether the pool gives up a busy worker for a pool that has requester workers and finds no capacity.
func (s usage) yields(requester int) bool {
	return s.size > s.min && (s.size > requester+1 || requester == 0 && s.yieldsLast)
}
