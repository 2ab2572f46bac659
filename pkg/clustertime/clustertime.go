// Package clustertime is the time by which keys expire and ended tasks are deleted.
//
// It begins at the wall clock of a cluster's first leader, and then advances with monotonic clocks only, to which
// it adds the suspensions of the machine. Each response to a heartbeat carries the leader's reading, and a new leader
// continues with its own. Where nobody can measure how long a cluster was stopped, the stop does not count: a wall clock
// that is ahead would delete data.
package clustertime

import (
	"sync/atomic"
	"time"

	"yr/pkg/suspend"
)

// Clock is a daemon's reading of the cluster time. It is safe for concurrent use. Parameters named now, sent and
// received are results of time.Now, whose wall clock never advances the cluster time.
type Clock struct {
	Wall      func() time.Time // read while no leader has told the time; nil: time.Now
	Uptime    func() Uptime    // nil: it is unknown
	Suspended suspend.Counter  // nil: the machine is never suspended

	base        atomic.Pointer[reading] // nil while no leader has told the time
	mayBeBehind atomic.Bool             // from Lead until Settle or Follow
	lastLag     atomic.Pointer[Lag]
}

// Lag says that a leader has met a node with a later time when its own could no longer jump ahead.
type Lag struct {
	By      time.Duration // keys from before the leader's start live that much longer
	Noticed time.Time     // a result of time.Now
}

// reading is the cluster time at one moment of this process.
type reading struct {
	cluster, at time.Time
	suspended   time.Duration // in total, until at
}

// Uptime is a reading of a machine's monotonic clock, which outlives its daemons.
type Uptime struct {
	Boot    string        `json:"boot"` // differs between machines, and after each reboot; empty if unknown
	Elapsed time.Duration `json:"elapsed_ns"`
	// SinceBoot also counts suspensions. It is 0 in a checkpoint of 0.5.0.
	SinceBoot time.Duration `json:"since_boot_ns,omitempty"`
}

// since returns the time from an earlier reading of the same boot.
func (u Uptime) since(earlier Uptime) time.Duration {
	if earlier.SinceBoot == 0 {
		return u.Elapsed - earlier.Elapsed
	}
	return u.SinceBoot - earlier.SinceBoot
}

// Checkpoint is what a leader stores for a successor that has never been told the time.
type Checkpoint struct {
	Micros int64 `json:"time_us"` // 0: there is no checkpoint
	Uptime
}

// Now returns the cluster time.
func (c *Clock) Now() time.Time { return c.At(time.Now()) }

// At is Now for a caller that has read the clock already.
//
// hot: every request for keys.
func (c *Clock) At(now time.Time) time.Time {
	switch base := c.base.Load(); {
	case base != nil:
		return base.cluster.Add(now.Sub(base.at) + c.SuspendedAt(now) - base.suspended)
	case c.Wall != nil:
		return c.Wall().Round(0)
	}
	return now.Round(0)
}

// Micros returns the cluster time for a message, or 0 if no leader has told it.
func (c *Clock) Micros(now time.Time) int64 {
	if c.base.Load() == nil {
		return 0
	}
	return c.At(now).UnixMicro()
}

// Follow takes a reading that the leader has made between sent and received. The clock changes only as far as that
// proves it wrong, so a slow response does no harm. A leader of version 0.4 sends 0.
func (c *Clock) Follow(micros int64, sent, received time.Time) {
	if micros == 0 {
		return
	}
	c.Settle()
	took := received.Sub(sent) + c.SuspendedAt(received) - c.SuspendedAt(sent)
	own, earliest := c.At(received), time.UnixMicro(micros)
	latest := earliest.Add(took + time.Microsecond) // the reading is rounded down
	switch isFirst := c.base.Load() == nil; {
	case own.Before(earliest), isFirst && own.After(latest):
		c.set(earliest, received)
	case own.After(latest):
		c.set(latest, received)
	case isFirst:
		c.set(own, received)
	}
}

// Lead makes this clock the cluster's. It reports whether it has resumed at the checkpoint without knowing its age.
// A node that has kept running then has a later time; see CatchUp. That also holds in a later term, until Settle.
func (c *Clock) Lead(last Checkpoint, now time.Time) (mayBeBehind bool) {
	if c.base.Load() != nil {
		return c.mayBeBehind.Load()
	}
	resumed, up := time.UnixMicro(last.Micros), c.uptime()
	switch {
	case last.Micros == 0:
		resumed = c.At(now)
	case up.Boot != "" && up.Boot == last.Boot && up.Elapsed >= last.Elapsed:
		resumed = resumed.Add(up.since(last.Uptime))
	default:
		mayBeBehind = true
	}
	c.set(resumed, now)
	c.mayBeBehind.Store(mayBeBehind)
	return mayBeBehind
}

// Settle records that the time is in use, and so must no longer jump ahead.
func (c *Clock) Settle() { c.mayBeBehind.Store(false) }

// agreement is how far apart two readings may be and still count as the same time.
const agreement = 100 * time.Millisecond

// CatchUp advances a leader's clock to a node's reading, and reports whether the two did not count as the same time.
func (c *Clock) CatchUp(micros int64, now time.Time) bool {
	ahead := time.UnixMicro(micros).Sub(c.At(now))
	if ahead > 0 {
		c.set(time.UnixMicro(micros), now)
	}
	return ahead > agreement
}

// leastLag is above the drift of a node that was cut off for an hour.
const leastLag = 2 * time.Second

// NoteLag is CatchUp for a leader whose time is final. It returns the lag that a node's reading shows, or 0.
func (c *Clock) NoteLag(micros int64, now time.Time) time.Duration {
	ahead := time.UnixMicro(micros).Sub(c.At(now))
	if ahead < leastLag {
		return 0
	}
	c.lastLag.Store(&Lag{By: ahead, Noticed: now})
	return ahead
}

// LastLag returns the latest lag that NoteLag has found, or nil.
func (c *Clock) LastLag() *Lag { return c.lastLag.Load() }

// Checkpoint returns what a leader stores.
func (c *Clock) Checkpoint(now time.Time) Checkpoint { return Checkpoint{c.Micros(now), c.uptime()} }

func (c *Clock) set(cluster, at time.Time) { c.base.Store(&reading{cluster, at, c.SuspendedAt(at)}) }

// SuspendedAt is the suspend.Counter of this clock's machine.
func (c *Clock) SuspendedAt(now time.Time) time.Duration {
	if c.Suspended == nil {
		return 0
	}
	return c.Suspended(now)
}

func (c *Clock) uptime() Uptime {
	if c.Uptime == nil {
		return Uptime{}
	}
	return c.Uptime()
}
