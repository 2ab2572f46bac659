package instances

import "yr/pkg/yr"

// outlivesCreator is false for a detached instance that ends with its handles. Such a child outlives only its job.
func (in *Instance) outlivesCreator() bool {
	return in.options.GetDetached() && !in.options.GetEndWithHandles()
}

// KillCreatedBy kills the instances that an ended session has created, except detached ones. With onlyUnused, those
// stay that have a handle or a call that anything waits for. An idle instance gets to run its shutdown hook.
func (t *Table) KillCreatedBy(session yr.Prefix, onlyUnused bool, reason string) {
	for id, in := range t.instances {
		if id.Prefix() != session || in.outlivesCreator() || in.stopping() {
			continue
		}
		if onlyUnused && (in.mayHaveHandle() || !in.queue.all.AllUnusedOf(session) || t.loop.Recovering()) {
			continue
		}
		if in.worker != nil && in.worker.Tasks() > 0 {
			in.worker.Kill(reason)
		}
		in.terminate(yr.InstanceExited, reason)
	}
}
