package pool

import (
	"cmp"
	"slices"
	"time"
)

// What a pool does next. No I/O.

const (
	// minIdleTime is how long a worker is idle before its room is offered: the gaps between requests are shorter.
	minIdleTime = 30 * time.Millisecond
	// A last worker whose start and first work took costly or more stays warmFactor times as long, up to mostWarm.
	slowStart, warmFactor, maxWarmTime = time.Second, 100, 5 * time.Minute
)

// Target is all that a workload says of the size of a pool.
type Target struct {
	Start, Stop int  // workers, now
	Min         int  // that stay although they are idle and others want their room
	Backlog     bool // there is work that no worker has

	// After how long an idle worker ends, and the last one; 0: only by Stop.
	IdleTimeout, LastIdleTimeout time.Duration
}

// workerState is how a worker is.
type workerState struct {
	// Pins are what keeps it although nothing runs, such as sessions. They are the workload's to count.
	Pins int

	running   int
	idleSince time.Time
	startCost time.Duration // of its start, and of its first work
	status    Status
}

func (s *workerState) idleFor(now time.Time) time.Duration {
	if s.running > 0 || s.Pins > 0 {
		return -1
	}
	return now.Sub(s.idleSince)
}

// action is what becomes of a worker that is ready.
type action uint8

const (
	keep   action = iota
	offer         // it stays until others want its room
	retire        // it ends when it has done what it has
)

// plan returns a step for each of the ready workers, and how many are to be starting.
// With replace, one whose node is drained serves until a new one is ready.
func plan(now time.Time, target Target, ready []*workerState, starting int, replace bool) (actions []action, start int) {
	actions = make([]action, len(ready))
	left, moving := len(ready), 0
	for _, i := range evictionOrder(ready) {
		s := ready[i]
		idle := s.idleFor(now)
		spare := left > target.Min && !target.Backlog && idle >= minIdleTime
		limit := target.IdleTimeout
		if left == 1 && limit > 0 {
			if limit = target.LastIdleTimeout; s.startCost >= slowStart {
				limit = max(limit, min(warmFactor*s.startCost, maxWarmTime))
			}
		}
		switch {
		case s.Pins > 0:
		case target.Stop > 0:
			actions[i] = retire
			target.Stop--
		case s.status == Draining && (!replace || spare && idle >= holderTimeout),
			spare && (s.status == Reclaiming || limit > 0 && idle >= limit):
			actions[i] = retire
		case s.status == Draining:
			moving++
		case spare:
			actions[i] = offer
			target.Min++ // if it is taken, there is one less
		}
		if actions[i] == retire {
			left--
		}
	}
	return actions, max(target.Start, moving-starting)
}

// evictionOrder orders workers: those that their nodes want gone, then those with least to do, then those that have rested longest.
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

// usage is a pool as others in a full cluster see it.
type usage struct {
	size, min  int
	yieldsLast bool // it gives its last worker to a pool that has none
}

// yields reports whether a pool gives a busy worker to one that has so many and finds no room.
func (s usage) yields(requester int) bool {
	return s.size > s.min && (s.size > requester+1 || requester == 0 && s.yieldsLast)
}
