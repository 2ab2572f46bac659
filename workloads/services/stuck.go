package services

// Recognizes web applications whose threads are all stuck, and frees the threads of responses that nobody reads.

import (
	"fmt"
	"time"

	core "yr/pkg/yr"
)

const (
	// stuckAfter is how long an instance may be unable to take a request before it counts as stuck.
	stuckAfter = 15 * time.Second
	// abandonedCheckInterval is how often an abandoned event stream checks whether other requests need its thread.
	abandonedCheckInterval = 2 * time.Second
)

// Responding notes that the application has begun a response.
//
// hot: once per request.
func (a *App) Responding() { a.in.responses.Add(1) }

// describeStuck says that no instance can take a request, or returns "".
func (q *requestQueue) describeStuck(now time.Time) string {
	if len(q.Ready) == 0 || !core.IsWebApp(q.Ready[0].Interface) {
		return ""
	}
	held := map[*instance]int{}     // slots, by requests older than stuckAfter
	givenUp := map[*instance]bool{} // the visitor of such a request has left, and no response has begun since it came
	for r := range q.v.running {
		if r.caller == nil || now.Sub(r.since) < stuckAfter {
			continue
		}
		held[r.in]++
		if r.caller.Err() != nil && r.responsesBefore == r.in.responses.Load() {
			givenUp[r.in] = true
		}
	}
	getsNoMoreInstances := len(q.Ready) >= q.demand.Max || q.Failure != nil || q.OutOfCapacity()
	for _, in := range q.Ready {
		isFull := held[in] >= q.demand.Concurrency && getsNoMoreInstances
		// A command or an ASGI application may have fewer threads than slots. One slow request says nothing about them.
		ignoresVisitors := givenUp[in] && held[in] > 1 && in.Interface != core.InterfaceWSGI
		ignoresChecks := time.Duration(in.readiness.timeouts)*probeTimeout >= stuckAfter
		if !isFull && !ignoresVisitors && !ignoresChecks {
			return ""
		}
	}
	return fmt.Sprintf("all its threads or slots have been stuck in requests for over %v", stuckAfter)
}

// FinishResponse waits for the application to finish a response whose visitor has gone, and replaces an instance that
// does not recover. Python cannot stop a thread, so only that frees a WSGI response that waits for its next piece.
func (a *App) FinishResponse(request string, isEventStream bool, limit time.Duration) {
	var recovered bool
	switch {
	case a.in.Interface != core.InterfaceWSGI:
		recovered = a.Finish(request, limit) || a.Finish("", livenessTimeout)
	case isEventStream && limit > stuckAfter:
		recovered = a.Finish(request, stuckAfter) || a.finishUnlessNeeded(request, limit-stuckAfter)
	default:
		recovered = a.Finish(request, limit)
	}
	if !recovered {
		a.s.opt.Log.Warn().Str("function", a.in.revision.f.URN).Str("instance", a.Instance).
			Msg("an instance is replaced, because it does not end a response whose visitor has left")
		a.s.discard(a.in, nil)
	}
}

// livenessTimeout is the time that an application's event loop gets to respond.
const livenessTimeout = 10 * time.Second

// finishUnlessNeeded is like Finish, but gives up when requests wait and abandoned streams hold half of the threads.
func (a *App) finishUnlessNeeded(request string, limit time.Duration) bool {
	in := a.in
	in.abandonedStreams.Add(1)
	defer in.abandonedStreams.Add(-1)
	for began := time.Now(); time.Since(began) < limit; {
		a.s.mu.Lock()
		holdHalf := 2*int(in.abandonedStreams.Load()) >= in.revision.f.Service.Concurrency
		isNeeded := in.broken || holdHalf && len(in.queue.waiting) > 0
		a.s.mu.Unlock()
		if isNeeded {
			return false
		}
		if a.Finish(request, abandonedCheckInterval) {
			return true
		}
	}
	return false
}
