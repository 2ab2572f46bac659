package instances

import (
	"time"

	"yr/pkg/yr"
)

// recheckInterval is how often an instance is visited while it waits for a change that nothing reports to it.
const recheckInterval = 50 * time.Millisecond

// Tick applies the timeouts of the instances that have changed their state, or whose timer is due.
func (t *Table) Tick() {
	for _, in := range t.timers.TakeDue(t.loop.Now()) {
		if t.instances[in.id] != in { // it has ended together with another one
			continue
		}
		in.renewSavedState()
		in.checkTimeouts()
		in.endIfUnreachable()
		if in.record != nil { // it leaves the queue while the node is isolated
			in.demand.Raise()
		}
		in.tickIn(max(recheckInterval, in.untilNextTimeout()))
	}
}

func (in *Instance) tickIn(delay time.Duration) {
	if t := in.table; t.instances[in.id] == in {
		t.timers.Set(&in.timer, in, t.loop.Now().Add(delay))
	}
}

func (in *Instance) untilNextTimeout() time.Duration {
	now := in.table.loop.Now()
	if in.table.loop.Recovering() || in.record != nil && in.state == yr.StateScheduling {
		return 0
	}
	delay := in.renewAt.Sub(now)
	for _, deadline := range []time.Time{in.scheduleBy, in.recoverBy} {
		if !deadline.IsZero() {
			delay = min(delay, deadline.Sub(now))
		}
	}
	if limit := float64(in.options.GetIdleTimeoutS()); limit > 0 && in.state == yr.StateRunning {
		if left := limit - in.worker.IdleFor().Seconds(); left < delay.Seconds() {
			return time.Duration(left * float64(time.Second))
		}
	}
	return delay
}
