package instances

import "yr/pkg/yr"

// KillCreatedBy kills the instances that a session has created, except detached ones. An idle instance gets to run its
// shutdown hook.
func (t *Table) KillCreatedBy(session yr.Prefix, reason string) {
	for id, in := range t.instances {
		if id.Prefix() != session || in.options.GetDetached() || in.stopping() {
			continue
		}
		if in.worker != nil && in.worker.Tasks() > 0 {
			in.worker.Kill(reason)
		}
		in.terminate(yr.InstanceExited, reason)
	}
}
