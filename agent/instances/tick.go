package instances

import (
	"time"

	"yr/agent/loop"
	"yr/pkg/yr"
)

// An instance that waits for a change which nothing reports to it is visited each recheckInterval, or less often
// on a node with very many instances.
const recheckInterval, recheckPerInstance = 50 * time.Millisecond, 20 * time.Microsecond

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
		in.tickIn(max(recheckInterval, time.Duration(len(t.instances))*recheckPerInstance, in.untilNextTimeout()))
	}
	if t.timers.DueBy(t.loop.Now().Add(loop.TickIdle)) {
		t.loop.KeepPace()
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
	if in.enqueued && !in.scheduleBy.IsZero() {
		delay = min(delay, in.scheduleBy.Sub(now))
	}
	if !in.recoverBy.IsZero() {
		delay = min(delay, in.recoverBy.Sub(now))
	}
	if limit := float64(in.options.GetIdleTimeoutS()); limit > 0 && in.state == yr.StateRunning && in.worker != nil {
		if left := limit - in.worker.IdleFor().Seconds(); left < delay.Seconds() {
			return time.Duration(left * float64(time.Second))
		}
	}
	return delay
}
