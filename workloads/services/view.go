package services

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"yr/pkg/functions"
	core "yr/pkg/yr"
)

// maxFailures is how many failed requests a node remembers.
const maxFailures = 1000

// Views shows the services that this node runs.
func (s *Services) Views() (views []core.ServiceView) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, v := range s.versions {
		view := v.f.AtRest()
		view.Node, view.Running, view.Queued = s.opt.Member.Node, len(v.running), v.queued
		for _, q := range v.queues {
			view.Instances += len(q.Ready)
			view.Starting += len(q.Starting)
			if len(q.Ready) > 0 {
				view.Interface = q.Ready[0].Interface
			}
			if stuck := q.describeStuck(time.Now()); stuck != "" {
				view.Reason = stuck
			} else if q.Failure != nil {
				view.Reason = q.Failure.Error()
			} else if unready := q.describeUnready(); unready != "" {
				view.Reason = unready
			}
		}
		view.Reason = functions.WithNamesOf(v.f, view.Reason)
		view.Failures = s.failuresOf(v.urn)
		views = append(views, view)
	}
	seen := map[core.URN]bool{}
	for _, failed := range s.failed { // a failing service often has no instance
		u := failed.urn
		if seen[u] || s.versions[u] != nil || time.Since(failed.at) > failureTTL {
			continue
		}
		seen[u] = true
		if f := s.opt.Registry.Get(u); f != nil && s.owners.Cached(u.Draft()).Node == s.opt.Member.Node {
			view := f.AtRest()
			view.Failures = s.failuresOf(u)
			views = append(views, view)
		}
	}
	return views
}

// shownFailures is how many failed requests a service's view lists.
const shownFailures = 5

func (s *Services) failuresOf(u core.URN) (list []core.ServiceFailure) {
	for _, f := range slices.Backward(s.failed) {
		if f.urn != u || errors.Is(f.err, CallerGone) || errors.Is(f.err, BadRequest) {
			continue
		}
		shown := core.ServiceFailure{Request: f.id, At: f.at, Message: functions.WithNamesOf(s.opt.Registry.Get(u), f.err.Error())}
		if failure, ok := errors.AsType[*Failure](f.err); ok {
			shown.Traceback = failure.Traceback
		}
		list = append(list, shown)
		if len(list) == shownFailures {
			break
		}
	}
	return list
}

type failedRequest struct {
	urn                 core.URN
	id, trace, instance string
	at                  time.Time
	err                 error
}

// RecordFailure remembers why a request failed. instance is empty if the request never reached one.
func (s *Services) RecordFailure(r *Request, instance string, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.failed = append(s.failed[max(0, len(s.failed)-maxFailures+1):], failedRequest{r.URN, r.ID, r.Trace, instance, time.Now(), err})
}

// Why explains a request that waits, runs or has failed, by its id or its trace; or a
// service, by its URN or as SERVICE/FUNCTION.
func (s *Services) Why(id string) (e core.Explanation, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	e = core.Explanation{ID: id, Kind: "request"}
	for _, v := range s.versions {
		if v.explainRequest(&e) {
			e.Reason = functions.WithNamesOf(v.f, e.Reason)
			return e, true
		}
		if id == v.f.URN || id == v.f.AtRest().Name {
			v.explain(&e)
		}
	}
	for _, f := range slices.Backward(s.failed) {
		if f.id != id && f.trace != id {
			continue
		}
		e.State, e.Reason = "failed", functions.WithNamesOf(s.opt.Registry.Get(f.urn), f.err.Error())
		e.Trail = []string{fmt.Sprintf("it ended %v ago", age(f.at))}
		if f.instance != "" {
			e.Trail = append(e.Trail, "`yr logs "+f.instance+"` shows what its instance has printed")
		}
		if failure, ok := errors.AsType[*Failure](f.err); ok && failure.Traceback != "" {
			e.Trail = append(e.Trail, strings.Split(strings.TrimSpace(failure.Traceback), "\n")...)
		}
		break
	}
	return e, e.State != ""
}

func (v *version) explainRequest(e *core.Explanation) bool {
	matches := func(r *Request) bool { return r.ID == e.ID || r.Trace == e.ID }
	for _, q := range v.queues {
		if at := slices.IndexFunc(q.waiting, matches); at >= 0 {
			r, waitReason := q.waiting[at], q.waitReason()
			if pin := q.pins[r.Session.ID]; pin != nil {
				waitReason = fmt.Sprintf("its session runs %d requests, which is all that it may", pin.running)
			}
			e.State, e.Reason = "queued", fmt.Sprintf("it has waited %v for %s, as number %d of %d: %s", age(r.since), v.urn, at+1, len(q.waiting), waitReason)
			return true
		}
	}
	for r := range v.running {
		if matches(r) {
			e.State, e.Reason = "running", fmt.Sprintf("%s has had it for %v, in instance %s on node %s", v.urn, age(r.since), r.in.ID(), r.in.Node)
			return true
		}
	}
	return false
}

func (v *version) explain(e *core.Explanation) {
	e.Kind, e.State, e.Reason = "service", "active", "this node has its queue"
	e.Trail = append(e.Trail, fmt.Sprintf("%s: %d requests run, %d wait", v.urn, len(v.running), v.queued))
	for _, q := range v.queues {
		if len(q.waiting) > 0 || q.Failure != nil || q.firstUnready() != nil {
			e.Trail = append(e.Trail, q.waitReason())
		}
		for _, in := range q.Ready {
			e.Trail = append(e.Trail, fmt.Sprintf("instance %s on node %s runs %d", in.ID(), in.Node, in.Running()))
		}
	}
	for i, line := range e.Trail {
		e.Trail[i] = functions.WithNamesOf(v.f, line)
	}
}

func age(t time.Time) time.Duration { return time.Since(t).Round(time.Millisecond) }
