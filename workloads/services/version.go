package services

import (
	"time"

	"yr/pkg/functions"
	core "yr/pkg/yr"
)

// version is a version of a function while it has instances or requests.
type version struct {
	s       *Services
	urn     core.URN
	f       *core.Function // as it is now
	job     *job           // of that revision; nil: it has no instance
	foreign bool           // another node has become the owner

	pools map[Pool]*pool
	held  map[string]int // instances that are ready or starting, by label

	queued, queuedBytes int
	running             map[*Request]struct{}
}

// version returns what there is of u, of which the caller has seen f.
func (s *Services) version(u core.URN, f *core.Function) (*version, error) {
	if s.closed {
		return nil, errStopping
	}
	v := s.versions[u]
	if v != nil && v.f == f {
		return v, nil
	}
	if v == nil {
		v = &version{s: s, urn: u, f: f, pools: map[Pool]*pool{}, held: map[string]int{}, running: map[*Request]struct{}{}}
		s.versions[u] = v
		select {
		case s.wake <- struct{}{}:
		default:
		}
	}
	return v, v.follow()
}

// follow takes over what the registry says. Instances of an earlier revision finish what they run; the queue stays.
func (v *version) follow() error {
	f := v.s.opt.Registry.Get(v.urn)
	if f == nil {
		err := functions.NoFunction.Errorf("%s was deleted", v.urn)
		v.end(err)
		delete(v.s.started, v.urn)
		return err
	}
	changed := f.Revision != v.f.Revision
	if v.f = f; changed {
		v.job = nil
		for _, p := range v.pools {
			p.reset()
		}
	}
	return nil
}

func (v *version) end(why error) {
	for _, p := range v.pools {
		p.refuse(why)
		p.reset()
	}
	delete(v.s.versions, v.urn)
}

// bounds are those of all pools with a label together.
func (v *version) bounds(label string) (b core.Bounds, ok bool) {
	if b, ok = v.f.Reserved[label]; !ok && label == "" {
		b, ok = v.f.Service.Instances, true
	}
	if v.foreign {
		b.Min = 0
	}
	return b, ok
}

func (v *version) pool(key Pool) *pool {
	p := v.pools[key]
	if p == nil {
		p = &pool{v: v, key: key, pins: map[string]*pin{}}
		p.demand.Concurrency = v.f.Service.Concurrency
		v.pools[key] = p
	}
	return p
}

func (v *version) tend(now time.Time) {
	if v.follow() != nil {
		return
	}
	warm := func(label string) {
		if b, _ := v.bounds(label); b.Min > 0 {
			v.pool(Pool{Label: label})
		}
	}
	warm("")
	for label := range v.f.Reserved {
		warm(label)
	}
	for key, p := range v.pools {
		p.expirePins(now)
		p.dispatch(now)
		p.expireQueue(now)
		if p.scale(now); p.unused(now) {
			delete(v.pools, key)
		}
	}
	if len(v.pools)+len(v.running) == 0 {
		delete(v.s.versions, v.urn)
	}
}

func seconds(n int) time.Duration { return time.Duration(n) * time.Second }
