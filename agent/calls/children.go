package calls

import (
	"slices"

	"yr/pkg/yr"
)

// AbortFunctionsOf fails the unfinished function calls of an ended session, and stops those that are running.
func (t *Table) AbortFunctionsOf(s *Caller, onlyUnused bool, reason string) {
	if s.unfinished == 0 {
		return
	}
	// An aborted call releases its arguments, which may leave earlier calls unused. Those come later in the list.
	for _, c := range t.byJob.of(s.Job) {
		if c.caller == s && c.stateless && c.state != Ended && (!onlyUnused || !c.isUsed()) {
			c.abort(yr.E("call "+c.Name(), yr.ScheduleCancelled, "%s", reason))
		}
	}
}

// isUsed reports whether the caller is still there, or anything refers to a result.
func (c *Call) isUsed() bool {
	for k := range int(c.returns) {
		if c.table.objects.Get(c.ID.Return(k)) != nil {
			return true
		}
	}
	return c.caller == nil || !c.caller.gone
}

// AllUnusedOf reports whether an ended session has made all the calls, and nothing refers to their results.
func (s *Set) AllUnusedOf(session yr.Prefix) bool {
	return !slices.ContainsFunc(s.calls, func(c *Call) bool { return c.ID.Prefix() != session || c.isUsed() })
}
