package route

// endChildrenVariable is "1" in the options of a worker whose instances and function calls end with its process.
const endChildrenVariable = "YR_WORKER_END_CHILDREN"

// endChildren ends the work that an ended session has started, if its worker has asked for that.
func (s *Session) endChildren() {
	if s.worker == nil || s.r.loop.ShuttingDown() || s.worker.Options.GetEnvVars()[endChildrenVariable] != "1" {
		return
	}
	const reason = "the process that created it has ended"
	s.r.calls.AbortFunctionsOf(&s.caller, reason)
	s.r.instances.KillCreatedBy(s.ID().Prefix(), reason)
}
