package services

// Says whether a service is degraded. The texts quote nothing that the service's code has said, which may be a secret.

import (
	"fmt"
	"net/http"
	"sync"
	"time"

	core "yr/pkg/yr"
)

const (
	problemMinutes = 5 // how long a failed request or a crash counts
	// A service is degraded by at least minFailedRequests that are at least minFailedPercent of all, or by minCrashes.
	minFailedRequests, minFailedPercent = 3, 5
	minCrashes                          = 2
)

type outcomes struct{ requests, failed, crashes int }

func (o *outcomes) add(more outcomes) {
	o.requests += more.requests
	o.failed += more.failed
	o.crashes += more.crashes
}

// recentOutcomes counts what has happened to the newest revision of a version in each of the last minutes.
type recentOutcomes struct {
	mu       sync.Mutex
	revision string
	minutes  [problemMinutes]struct {
		number int64 // since 1970
		outcomes
	}
}

// RecordStatus counts a finished request.
//
// hot: once per request.
func (s *Services) RecordStatus(r *Request, status int, now time.Time) {
	o := outcomes{requests: 1}
	if status >= http.StatusInternalServerError {
		o.failed = 1
	}
	s.recordOutcome(r.URN, r.Function.Revision, o, now)
}

func (s *Services) recordOutcome(u core.URN, revision string, o outcomes, now time.Time) {
	found, ok := s.outcomes.Load(u)
	if !ok {
		found, _ = s.outcomes.LoadOrStore(u, new(recentOutcomes))
	}
	recent := found.(*recentOutcomes)
	recent.mu.Lock()
	defer recent.mu.Unlock()
	if revision < recent.revision {
		return
	}
	if revision > recent.revision {
		recent.revision = revision
		clear(recent.minutes[:])
	}
	number := now.Unix() / 60
	minute := &recent.minutes[number%problemMinutes]
	if minute.number != number {
		minute.number, minute.outcomes = number, outcomes{}
	}
	minute.add(o)
}

func (r *recentOutcomes) sum(revision string, now time.Time) (total outcomes) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, minute := range r.minutes {
		if revision == r.revision && now.Unix()/60-minute.number < problemMinutes {
			total.add(minute.outcomes)
		}
	}
	return total
}

func (o *outcomes) problem() string {
	switch {
	case o.crashes >= minCrashes:
		return fmt.Sprintf("%d instances have crashed in the last %d minutes", o.crashes, problemMinutes)
	case o.failed >= minFailedRequests && 100*o.failed >= minFailedPercent*o.requests:
		return fmt.Sprintf("%d of %d requests have failed in the last %d minutes", o.failed, o.requests, problemMinutes)
	}
	return ""
}

func (q *requestQueue) problem() string {
	lacksInstances := len(q.Ready) < max(1, q.demand.Min)
	switch {
	case lacksInstances && q.OutOfCapacity():
		return "no node has room for its instances"
	case lacksInstances && q.Failure != nil:
		return "its instances do not start"
	case q.firstUnready() != nil:
		return "an instance fails its health check"
	}
	return q.describeStuck(time.Now())
}

// Problems says what is wrong with each degraded service that this node runs or has run lately, by URN.
func (s *Services) Problems() map[string]string {
	problems := map[string]string{}
	for u, recent := range s.outcomes.Range {
		f := s.opt.Registry.Get(u.(core.URN))
		if f == nil {
			s.outcomes.Delete(u)
		} else if total := recent.(*recentOutcomes).sum(f.Revision, time.Now()); total.problem() != "" {
			problems[f.URN] = total.problem()
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, v := range s.versions {
		for _, q := range v.queues {
			if problem := q.problem(); problem != "" {
				problems[v.f.URN] = problem
			}
		}
	}
	return problems
}
