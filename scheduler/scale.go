package scheduler

import (
	"time"

	"yr/pkg/retry"
	"yr/pkg/yr"
)

const (
	// queueWindow is how long a queue may stand before it is more than a burst.
	queueWindow = 100 * time.Millisecond
	// firstStep is how many instances of a small pool may be starting at once; a larger one may double.
	firstStep = 16
	// noCapacityBackoff is left between starts in a full cluster, by a pool that can do without them.
	noCapacityBackoff = time.Second

	firstBackoff, lastBackoff = time.Second, 5 * time.Minute
)

// Scale decides how many instances a pool of a service starts or stops now.
func Scale(now time.Time, d *yr.Demand) yr.Scaling {
	if surplus := d.Ready - stillNeeded(now, d); surplus > 0 {
		return yr.Scaling{Stop: surplus}
	}
	if d.Failures > 0 && now.Sub(d.Failed) < backoff(d.Failures) {
		return yr.Scaling{Refuse: d.Wanted > 0 && d.Ready+d.Starting == 0}
	}
	step := max(firstStep, d.Ready)
	switch starving := d.Ready == 0 && d.Wanted > 0; {
	case !starving && now.Sub(d.NoCapacityAt) < noCapacityBackoff:
		step = 0
	case d.Failures > 0 || !d.NoCapacityAt.IsZero():
		step = 1 // finds out for all
	}
	more := min(max(lacking(now, d), d.Min-d.Ready), d.Max-d.Ready, step)
	return yr.Scaling{Start: max(0, more-d.Starting)}
}

// lacking is how many more instances the queue needs. What the ready ones work off
// within the window needs none, unless the queue never empties.
func lacking(now time.Time, d *yr.Demand) int {
	if d.Wanted == 0 {
		return 0
	}
	if d.Duration > 0 && now.Sub(d.QueuedSince) < queueWindow {
		each := d.Concurrency * int(queueWindow/d.Duration) // requests of one instance in the window
		if each > 0 {
			return max(0, instancesFor(d.Wanted, each)-d.Ready)
		}
	}
	return instancesFor(d.Wanted, d.Concurrency)
}

// stillNeeded is how many instances were needed at some moment of the idle time, within the bounds.
func stillNeeded(now time.Time, d *yr.Demand) int {
	if d.Wanted > 0 {
		return d.Max
	}
	n := len(d.Needed)
	for n > 0 && now.Sub(d.Needed[n-1]) >= d.IdleTime {
		n--
	}
	return min(max(n, instancesFor(d.Used, d.Concurrency), d.Min), d.Max)
}

// backoff is how long nothing is started after so many failures: 1 s, 4 s, 16 s, up to 5 minutes.
func backoff(failures int) time.Duration {
	return retry.Delay(firstBackoff, lastBackoff, 2*failures-1)
}

func instancesFor(slots, each int) int { return (slots + each - 1) / each }
