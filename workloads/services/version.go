package services

import (
	"time"

	"yr/pkg/functions"
	core "yr/pkg/yr"
	"yr/workloads/pool"
)

// version is the state of a function version that has instances or requests.
type version struct {
	s              *Services
	urn            core.URN
	f              *core.Function // the current definition
	revision       *revision      // of f
	ownedElsewhere bool           // another node has become the owner
	hasTrial       bool           // Check has left an instance, which is adopted although no request waits

	queues        map[PoolKey]*requestQueue
	instanceCount map[string]int // instances that are ready or starting, by label

	queued, queuedBytes int
	running             map[*Request]struct{}
}

// version returns the state of u, creating it if necessary. f is the definition that the caller has seen.
func (s *Services) version(u core.URN, f *core.Function) (*version, error) {
	if s.closed {
		return nil, errStopping
	}
	v := s.versions[u]
	if v != nil && v.f == f {
		return v, nil
	}
	if v == nil {
		v = &version{s: s, urn: u, f: f, revision: s.newRevision(f), queues: map[PoolKey]*requestQueue{}, instanceCount: map[string]int{}, running: map[*Request]struct{}{}}
		s.versions[u] = v
		signal(s.wake)
	}
	return v, v.refresh()
}

// refresh applies the registry's current definition. Instances of an earlier revision finish their requests, and waiting requests stay
// queued.
func (v *version) refresh() error {
	f := v.s.opt.Registry.Get(v.urn)
	if f == nil {
		err := functions.NoFunction.Errorf("%s was deleted", v.urn)
		v.close(err, (*instance).Retire)
		delete(v.s.started, v.urn)
		return err
	}
	changed := f.Revision != v.f.Revision
	v.f = f
	if changed {
		v.revision, v.hasTrial = v.s.newRevision(f), f.Service.Interface != ""
		for _, q := range v.queues {
			q.reset((*instance).Retire)
		}
	}
	return nil
}

func (v *version) close(cause error, dispose func(*instance)) {
	for _, q := range v.queues {
		q.rejectAll(cause)
		q.reset(dispose)
	}
	delete(v.s.versions, v.urn)
}

// bounds returns the instance limits that all pools with a label share.
func (v *version) bounds(label string) (b core.Bounds, ok bool) {
	if b, ok = v.f.Reserved[label]; !ok && label == "" {
		b, ok = v.f.Service.Instances, true
	}
	if v.ownedElsewhere {
		b.Min = 0
	}
	return b, ok
}

// retireSpare retires an instance above its pool's minimum, so that another pool with the label can start one. It prefers an idle instance,
// and takes a busy one only from a pool that has several.
func (v *version) retireSpare(label string) bool {
	var found *instance
	for _, q := range v.queues {
		if in, ok := q.Spare(); ok && q.key.Label == label && (in.used == 0 || len(q.Ready) > 1) && (found == nil || in.used < found.used) {
			found = in
		}
	}
	if found != nil {
		found.Retire()
	}
	return found != nil
}

func (v *version) queueFor(key PoolKey) *requestQueue {
	q := v.queues[key]
	if q == nil {
		q = &requestQueue{v: v, key: key, pins: map[string]*pin{}}
		q.Pool = pool.NewPool(&v.s.workload, q.newInstance)
		q.demand.Concurrency = v.f.Service.Concurrency
		v.queues[key] = q
	}
	return q
}

func (v *version) reconcile(now time.Time) {
	if v.refresh() != nil {
		return
	}
	if owner := v.s.owners.Cached(v.urn.Draft()).Node; owner != "" {
		v.ownedElsewhere = owner != v.s.opt.Member.Node
	}
	warm := func(label string) {
		if b, _ := v.bounds(label); b.Min > 0 || v.hasTrial && label == "" {
			v.queueFor(PoolKey{Label: label})
		}
	}
	warm("")
	for label := range v.f.Reserved {
		warm(label)
	}
	for key, q := range v.queues {
		q.expirePins(now)
		q.expireAffinity(now)
		q.dispatch(now)
		q.expireQueue(now)
		if v.ownedElsewhere && len(q.waiting) == 0 {
			q.reset((*instance).Release)
		}
		q.scale(now)
		if q.unused(now) {
			delete(v.queues, key)
		}
	}
	if len(v.queues)+len(v.running) == 0 {
		delete(v.s.versions, v.urn)
	}
}

func seconds(n int) time.Duration { return time.Duration(n) * time.Second }
