package calls

import "yr/pkg/yr"

// AbortFunctionsOf fails the unfinished function calls of a session, and stops those that are running.
func (t *Table) AbortFunctionsOf(s *Caller, reason string) {
	if s.unfinished == 0 {
		return
	}
	for _, c := range t.byJob.of(s.Job) {
		if c.caller == s && c.stateless && c.state != Ended {
			c.abort(yr.E("call "+c.Name(), yr.ScheduleCancelled, "%s", reason))
		}
	}
}
