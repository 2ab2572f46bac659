package route

import (
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

// endChildrenVariable is in the options of a worker whose instances and function calls end with its process.
// It is "1" for all of them, and "unused" for those that nothing else refers to.
const endChildrenVariable = "YR_WORKER_END_CHILDREN"

// ownChildrenVariable, with endChildrenVariable, lets the instances and calls of a detached worker outlive the job.
const ownChildrenVariable = "YR_WORKER_OWN_CHILDREN"

// detachChild applies ownChildrenVariable to the options of a function, or of an instance that ends with its handles.
func (s *Session) detachChild(o *wirepb.Options) {
	if s.worker == nil || !s.worker.Options.GetDetached() {
		return
	}
	env := s.worker.Options.GetEnvVars()
	o.Detached = o.GetDetached() || yr.IsOn(env[ownChildrenVariable]) && yr.IsOn(env[endChildrenVariable])
}

// childrenToEnd returns the value of endChildrenVariable if it applies. It must precede the worker's Disconnect, which
// takes the tasks of a process that has already exited.
func (s *Session) childrenToEnd() string {
	if s.worker == nil || s.r.loop.ShuttingDown() {
		return ""
	}
	if s.worker.Instance.IsZero() && s.worker.Tasks() == 0 { // idle workers of functions are stopped at any time
		return ""
	}
	return s.worker.Options.GetEnvVars()[endChildrenVariable]
}

// endChildren ends the work that a session has started. The session has released its references.
func (s *Session) endChildren(which string) {
	onlyUnused := which == "unused"
	if !yr.IsOn(which) && !onlyUnused {
		return
	}
	const reason = "the process that created it has ended"
	s.r.calls.AbortFunctionsOf(&s.caller, onlyUnused, reason)
	s.r.instances.KillCreatedBy(s.ID().Prefix(), onlyUnused, reason)
}
