package route

// The program of a submitted job is a driver, and runs inside the reservation of the job's worker.

// setWaits takes a BLOCKED or an UNBLOCKED of such a program.
func (s *Session) setWaits(waits bool) {
	r := s.r
	r.loop.AfterRecovery(func() { // before that, the worker may not be back
		if s.caller.InWorker && s.caller.Waits != waits {
			s.caller.Waits = r.workers.ProgramWaits(s.runsIn, s.caller.Job.Tenant, waits) && waits
		}
	})
}
