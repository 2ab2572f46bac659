// Package remote is about workers that run on another node than the one that gives them work.
//
// A node that is full does not send its calls away: it asks another one for a worker. That node,
// the worker's host, finds the room and starts the process. What the process does is decided by
// the node that asked, the worker's owner, as for any worker of its own; between them the host
// relays frames. So there is one queue for a pool and one mailbox for an instance, wherever their
// workers are.
//
// Workers and Choose are for owners: their workers on another node, and which node has room.
// Requests and Relay are for hosts: who waits for room, and what each process was given.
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

// patience is how long a node that refused a worker is believed to be full if nothing is
// heard of it.
const patience = 2 * time.Second

// Workers are those that one other node runs for this one, under the numbers that both know
// them by, and what is known of the room that is left there. The zero Workers are none.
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

// Len is how many there are.
func (s *Workers[W]) Len() int { return len(s.list) }

// Add notes that a worker is being asked for, and returns its number.
func (s *Workers[W]) Add(w W, need yr.Resources, now time.Time) (number uint32) {
	s.Resume(s.last+1, w, need, now)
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

// Refused is told that the node had no room for a worker after all, and what it had left.
func (s *Workers[W]) Refused(left yr.Resources, now time.Time) { s.left, s.leftAt = left, now }

// Room corrects what the node was last heard to have by what happened since: workers were
// asked for, or it refused one. false: it has none.
func (s *Workers[W]) Room(available yr.Resources, heard, now time.Time) (yr.Resources, bool) {
	if s.leftAt.After(heard) {
		switch {
		case now.Sub(s.leftAt) > patience:
			return available, true
		case s.left == nil:
			return nil, false
		}
		available = s.left
	}
	available = available.Clone()
	for _, l := range s.list {
		if l.since.After(heard) && !l.since.Before(s.leftAt) {
			available.Sub(l.need)
		}
	}
	return available, true
}

// Choose places a request on one of the nodes. It takes the better one of the first two that
// have room: who asks all of them sends everybody to the same one.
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

// Requests are those of other nodes for workers that wait a moment for room: idle workers are
// leaving, or somebody is about to be done. R is what this node knows of a request.
type Requests[R any] struct {
	list []pending[R]
}

type pending[R any] struct {
	request R
	until   time.Time
}

// requestPatience is short: the owner may find room on another node.
const requestPatience = 300 * time.Millisecond

// Len is how many wait.
func (q *Requests[R]) Len() int { return len(q.list) }

// Wait has a request wait for room.
func (q *Requests[R]) Wait(request R, now time.Time) {
	q.list = append(q.list, pending[R]{request, now.Add(requestPatience)})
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
