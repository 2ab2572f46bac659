package route

import (
	"slices"
	"time"

	"yr/pkg/yr"
)

const (
	// noticeableWait keeps work that is merely starting out of a summary.
	noticeableWait = 2 * time.Second
	// maxSummarized bounds the calls that a summary looks at while it holds the lock.
	maxSummarized = 10_000
)

// Summary counts instances and calls without copying them, and names a few that wait or have failed.
func (r *Router) Summary() yr.Summary {
	r.mu.Lock()
	defer r.mu.Unlock()
	s := yr.Summary{Instances: map[string]int{}, Calls: r.calls.Len()}
	before := r.opt.Now().Add(-noticeableWait)
	for _, in := range r.instances {
		state := in.state.String()
		s.Instances[state]++
		if isWaiting(in.state) && in.since.Before(before) && s.Admits(in.since) {
			s.AddWaiting(yr.Issue{Kind: "instance", ID: in.id.String(), Name: in.class, State: state, Reason: in.reason, Since: in.since})
		}
	}
	seen := 0
	for c := range r.calls.Values() {
		if seen++; seen > maxSummarized {
			break
		}
		if c.state != callRunning && c.since.Before(before) && s.Admits(c.since) {
			s.AddWaiting(yr.Issue{Kind: "call", ID: c.id.String(), Name: c.name(), State: c.state.String(), Reason: r.reason(c), Since: c.since})
		}
	}
	for _, id := range slices.Backward(r.ended.order) {
		e := r.ended.byID[id]
		if e.retried {
			continue
		}
		if e.Kind == "instance" {
			s.Instances[e.State]++
		}
		if e.State != yr.StateExited.String() {
			s.AddFailed(yr.Issue{Kind: e.Kind, ID: e.ID, State: e.State, Reason: e.Reason})
		}
	}
	return s
}

func isWaiting(s yr.InstanceState) bool {
	return s == yr.StateNew || s == yr.StateScheduling || s == yr.StateCreating || s == yr.StateFailed || s == yr.StateSubHealth
}
