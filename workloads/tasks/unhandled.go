package tasks

import "fmt"

// The warning of an invocation that has ended with events of send_or_start which no other invocation takes over.

const unhandledEvents = "UnhandledEvents:"

// WarnOfUnhandledEvents adds the warning, which replaces the last one if the list is full.
func (v *Invocation) WarnOfUnhandledEvents(count int, name, reason string) {
	remedy := "`yr tasks retry ID` continues the task with them."
	if v.State == Succeeded {
		remedy = "`yr tasks show ID` lists them. Send them again to a task that waits for them."
	}
	v.dropWarnings(unhandledEvents)
	v.Warnings = v.Warnings[:min(len(v.Warnings), MaxWarnings-1)]
	v.Warn(fmt.Sprintf("%s the task has left %d of the events of send_or_start, such as %q. No new run gets them, because %s. %s",
		unhandledEvents, count, name, reason, remedy))
}

// reopenUnhandledEvents removes the warning, and has the controller examine the events again at the next end.
func (v *Invocation) reopenUnhandledEvents() {
	before := len(v.Warnings)
	v.dropWarnings(unhandledEvents)
	v.Awaited = v.Awaited || len(v.Warnings) < before
}
