package pool

import (
	"cmp"
	"slices"
	"time"
)

// What a pool does next. No I/O.

const (
	// restTime is how long a worker is idle before its room is offered: the gaps between requests are shorter.
	restTime = 30 * time.Millisecond
	// A last worker whose start and first work took costly or more stays warmFactor times as long, up to mostWarm.
	costly, warmFactor, mostWarm = time.Second, 100, 5 * time.Minute
)

// Want is all that a workload says of the size of a pool.
type Want struct {
	Start, Stop int  // workers, now
	Min         int  // that stay although they are idle and others want their room
	Waits       bool // there is work that no worker has

	// After how long an idle worker ends, and the last one; 0: only by Stop.
	Idle, LastIdle time.Duration
}

// standing is how a worker is.
type standing struct {
	// Pins are what keeps it although nothing runs, such as sessions. They are the workload's to count.
	Pins int

	running   int
	idleSince time.Time
	cost      time.Duration // of its start, and of its first work
	notice    Notice
}

func (s *standing) idleFor(now time.Time) time.Duration {
	if s.running > 0 || s.Pins > 0 {
		return -1
	}
	return now.Sub(s.idleSince)
}

// step is what becomes of a worker that is ready.
type step uint8

const (
	keep   step = iota
	offer       // it stays until others want its room
	retire      // it ends when it has done what it has
)

// plan returns a step for each of the ready workers, and how many are to be starting.
// With replace, one whose node is drained serves until a new one is ready.
func plan(now time.Time, want Want, ready []*standing, starting int, replace bool) (steps []step, start int) {
	steps = make([]step, len(ready))
	left, moving := len(ready), 0
	for _, i := range leastMissed(ready) {
		s := ready[i]
		idle := s.idleFor(now)
		spare := left > want.Min && !want.Waits && idle >= restTime
		limit := want.Idle
		if left == 1 && limit > 0 {
			if limit = want.LastIdle; s.cost >= costly {
				limit = max(limit, min(warmFactor*s.cost, mostWarm))
			}
		}
		switch {
		case s.Pins > 0:
		case want.Stop > 0:
			steps[i] = retire
			want.Stop--
		case s.notice == Leaving && (!replace || spare && idle >= silence),
			spare && (s.notice == Wanted || limit > 0 && idle >= limit):
			steps[i] = retire
		case s.notice == Leaving:
			moving++
		case spare:
			steps[i] = offer
			want.Min++ // if it is taken, there is one less
		}
		if steps[i] == retire {
			left--
		}
	}
	return steps, max(want.Start, moving-starting)
}

// leastMissed orders workers: those that their nodes want gone, then those with least to do, then those that have rested longest.
func leastMissed(ready []*standing) []int {
	order := make([]int, len(ready))
	for i := range order {
		order[i] = i
	}
	slices.SortStableFunc(order, func(i, j int) int {
		a, b := ready[i], ready[j]
		return cmp.Or(cmp.Compare(b.notice, a.notice), cmp.Compare(a.running, b.running), a.idleSince.Compare(b.idleSince))
	})
	return order
}

// share is a pool as others in a full cluster see it.
type share struct {
	size, min int
	turns     bool // it gives its last worker to a pool that has none
}

// yields reports whether a pool gives a busy worker to one that has so many and finds no room.
func (s share) yields(needy int) bool {
	return s.size > s.min && (s.size > needy+1 || needy == 0 && s.turns)
}
