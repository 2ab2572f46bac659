package instances

// An instance that waits for a node of a pool.

import (
	"time"

	"yr/agent/capacity"
	"yr/agent/workers"
	"yr/pkg/yr"
)

// defaultScheduleTimeout is what all SDKs send unless the user chooses another timeout.
const defaultScheduleTimeout = 30 * time.Second

// Backlog implements capacity.Backlogger.
func (o owner) Backlog() capacity.Backlog {
	if yr.IsSandboxClass(o.in.class) {
		return capacity.Backlog{Kind: "sandbox", Workers: 1, Waiting: 1}
	}
	return capacity.Backlog{Kind: "instance", Name: workers.ShortName(o.in.class), Workers: 1, Waiting: 1}
}

// scheduleTimedOut reports whether the instance has waited for too long. Most machines take longer to start than the
// default timeout, so that one does not run while a node is starting.
func (in *Instance) scheduleTimedOut(now time.Time) bool {
	if in.scheduleBy.IsZero() || !now.After(in.scheduleBy) {
		return false
	}
	isDefault := in.options.GetScheduleTimeoutMs() == defaultScheduleTimeout.Milliseconds()
	return !isDefault || !in.demand.MachineStarting()
}
