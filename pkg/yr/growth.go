package yr

// "A machine is starting" as a state that every wait for resources can read.

import (
	"errors"
	"sync/atomic"
	"time"
)

// JoinGrace is how long work keeps waiting after it last heard that a machine is starting. It covers the time from the
// machine's first report to the placement of the work, and a change of the leader.
const JoinGrace = 30 * time.Second

// Growth says what node pools can do for work that has no room. The leader decides it.
type Growth struct {
	Possible bool // a pool's nodes can hold the work
	Required bool // and none of the present nodes can
	Allowed  bool // such a pool is below its maximum, and is not paused
	Starting bool // such a pool is starting a machine, or will as soon as another has ended
}

// WithGrowth records what the pools can do about the error, and returns the error.
func (e *Error) WithGrowth(g Growth) *Error {
	e.Growth = g
	return e
}

// GrowthOf returns the first Growth in the chain of err.
func GrowthOf(err error) Growth {
	for e := (*Error)(nil); errors.As(err, &e); err = e.Err {
		if e.Growth != (Growth{}) {
			return e.Growth
		}
	}
	return Growth{}
}

// LacksNode reports whether a start has failed because no present node could hold the work even if it were empty.
func LacksNode(err error) bool { return GrowthOf(err).Required || errors.Is(err, ResourceConfigError) }

// MachineWait remembers whether a machine is starting for some work. Default timeouts do not end such work; the pool's
// start timeout bounds the wait. The zero value is ready, and it is safe for concurrent use.
type MachineWait struct{ heardAt atomic.Pointer[time.Time] }

// Observe takes the result of an attempt to place the work.
func (w *MachineWait) Observe(g Growth) {
	if g.Starting {
		w.heardAt.Store(new(time.Now()))
	}
}

// Starting reports whether a machine is starting, or has joined less than JoinGrace ago.
func (w *MachineWait) Starting() bool {
	heardAt := w.heardAt.Load()
	return heardAt != nil && time.Since(*heardAt) < JoinGrace
}

// Began reports whether a machine was ever starting for the work.
func (w *MachineWait) Began() bool { return w.heardAt.Load() != nil }
