// Package remote tracks workers that one node leases from another.
//
// A full node keeps its calls and leases a worker. The worker's host reserves resources, starts the process and relays frames. The
// worker's owner dispatches to it as to a local worker. So a pool has one queue and an instance has one mailbox, wherever their
// workers run.
//
// Owners use Workers and Choose. Hosts use Requests and Relay.
//
// It is called under the router's lock and does no I/O.
package remote

import (
	"iter"
	"slices"
	"time"

	"yr/pkg/yr"
	"yr/scheduler"
)

// refusalTTL is how long a node counts as full after refusing a worker, unless a newer report arrives.
const refusalTTL = 2 * time.Second

// Workers tracks the workers leased from one node, by number, and that node's free resources. The zero value is empty.
type Workers[W any] struct {
	list map[uint32]entry[W]
	last uint32

	left   yr.Resources // what the node had left when it refused a worker; nil: it did not say
	leftAt time.Time
}

// entry is one worker.
type entry[W any] struct {
	worker W
	need   yr.Resources
	since  time.Time
}

// Len returns the number of workers.
func (s *Workers[W]) Len() int { return len(s.list) }

// Add notes that a worker is being asked for, and returns its number.
func (s *Workers[W]) Add(w W, need yr.Resources, now time.Time) (number uint32) {
	for taken := true; taken || s.last == 0; _, taken = s.list[s.last] { // the numbers wrap around
		s.last++
	}
	s.Resume(s.last, w, need, now)
	return s.last
}

// Resume notes a worker that has its number already, since before a restart of this node.
func (s *Workers[W]) Resume(number uint32, w W, need yr.Resources, now time.Time) {
	if s.list == nil {
		s.list = make(map[uint32]entry[W])
	}
	s.list[number] = entry[W]{w, need, now}
	s.last = max(s.last, number)
}

// Get is the worker with a number; zero if there is none (any more).
//
// hot: once per result that comes from another node.
func (s *Workers[W]) Get(number uint32) W { return s.list[number].worker }

// Remove forgets a worker that has ended.
func (s *Workers[W]) Remove(number uint32) { delete(s.list, number) }

// All are the workers, by number.
func (s *Workers[W]) All() iter.Seq2[uint32, W] {
	return func(yield func(uint32, W) bool) {
		for number, l := range s.list {
			if !yield(number, l.worker) {
				return
			}
		}
	}
}

// Refused records that the node refused a worker, and the free resources that it reported.
func (s *Workers[W]) Refused(left yr.Resources, now time.Time) { s.left, s.leftAt = left, now }

// Available adjusts the node's last reported free resources for later leases and refusals. It returns false if the node is full.
func (s *Workers[W]) Available(available yr.Resources, reportedAt, now time.Time) (yr.Resources, bool) {
	if s.leftAt.After(reportedAt) {
		switch {
		case now.Sub(s.leftAt) > refusalTTL:
			return available, true
		case s.left == nil:
			return nil, false
		}
		available = s.left
	}
	available = available.Clone()
	for _, l := range s.list {
		if l.since.After(reportedAt) && !l.since.Before(s.leftAt) {
			available.Sub(l.need)
		}
	}
	return available, true
}

// Choose places a request on the better of the first two nodes that fit. Comparing all nodes would send every owner to the same
// node.
func Choose(request scheduler.Request, nodes iter.Seq[scheduler.Node]) (plan scheduler.Plan, ok bool) {
	var state scheduler.State
	for n := range nodes {
		one := scheduler.State{Nodes: []scheduler.Node{n}}
		if scheduler.Place(&one, request).Verdict != scheduler.Placed {
			continue
		}
		if state.Nodes = append(state.Nodes, n); len(state.Nodes) == 2 {
			break
		}
	}
	if len(state.Nodes) == 0 {
		return plan, false
	}
	plan = scheduler.Place(&state, request)
	return plan, plan.Verdict == scheduler.Placed
}

// Requests queues other nodes' lease requests briefly, while resources are about to be freed. R is a request.
type Requests[R any] struct {
	list []pending[R]
}

type pending[R any] struct {
	request R
	until   time.Time
}

// requestTimeout is short, because the owner can try another node.
const requestTimeout = 300 * time.Millisecond

// Len returns the number of queued requests.
func (q *Requests[R]) Len() int { return len(q.list) }

// Wait queues a request.
func (q *Requests[R]) Wait(request R, now time.Time) {
	q.list = append(q.list, pending[R]{request, now.Add(requestTimeout)})
}

// Serve tries each request again, in the order in which they came. try reports whether it still
// waits; refuse is called for one that has waited long enough.
func (q *Requests[R]) Serve(now time.Time, try func(R) (waits bool), refuse func(R)) {
	list := q.list
	q.list = nil
	for _, p := range list {
		switch {
		case !now.Before(p.until):
			refuse(p.request)
		case try(p.request):
			q.list = append(q.list, p)
		}
	}
}

// Withdraw takes out the requests that match, and returns how many those were.
func (q *Requests[R]) Withdraw(match func(R) bool) int {
	before := len(q.list)
	q.list = slices.DeleteFunc(q.list, func(p pending[R]) bool { return match(p.request) })
	return before - len(q.list)
}
