package instances

import (
	"maps"
	"slices"

	"yr/agent/calls"
	"yr/pkg/yr"
)

// Concurrency groups. The worker has one slot for each call that any group may run, and each TASK names its group.
// The mailbox gives each group its own lanes, and never sends the worker more calls of a group than its limit.
// The default group has the empty name.

func (in *Instance) hasGroups() bool { return len(in.options.GetConcurrencyGroups()) > 0 }

// assignGroup gives a call the group of its method, unless the caller has chosen a group.
func (in *Instance) assignGroup(c *calls.Call) {
	c.Grouped = in.hasGroups()
	if c.Group == "" && c.Grouped {
		c.Group = in.options.GetMethodGroups()[string(c.Method)]
	}
}

// knowsGroup is true of any name while the options are unknown, after a restart of the daemon. The calls are submitted
// again when the worker has reported the options.
func (in *Instance) knowsGroup(name string) bool {
	return name == "" || in.options == nil || in.options.GetConcurrencyGroups()[name] > 0
}

func (in *Instance) failUnknownGroup(c *calls.Call) {
	names := slices.Sorted(maps.Keys(in.options.GetConcurrencyGroups()))
	names = slices.DeleteFunc(names, func(name string) bool { return name == "" })
	c.Failf(yr.ParamInvalid, "the instance has no concurrency group %q, only %q; add it to concurrency_groups", c.Group, names)
}

// groupHasRoom reports whether the instance's worker may get one more call of a group.
//
// hot: once per call.
func (in *Instance) groupHasRoom(name string) bool {
	return !in.hasGroups() || in.worker.TasksOfGroup(name) < max(1, int(in.options.GetConcurrencyGroups()[name]))
}
