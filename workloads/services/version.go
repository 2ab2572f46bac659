package services

import (
	"time"

	"yr/pkg/functions"
	core "yr/pkg/yr"
	"yr/workloads/pool"
)

// version is a version of a function while it has instances or requests.
type version struct {
	s        *Services
	urn      core.URN
	f        *core.Function // as it is now
	job      *job           // of that revision
	foreign  bool           // another node has become the owner
	hasTrial bool           // Check has left an instance, which is adopted although no request waits

	lines map[Pool]*line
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
		v = &version{s: s, urn: u, f: f, job: s.newJob(f), lines: map[Pool]*line{}, held: map[string]int{}, running: map[*Request]struct{}{}}
		s.versions[u] = v
		signal(s.wake)
	}
	return v, v.follow()
}

// follow takes over what the registry says. Instances of an earlier revision finish what they run; the queue stays.
func (v *version) follow() error {
	f := v.s.opt.Registry.Get(v.urn)
	if f == nil {
		err := functions.NoFunction.Errorf("%s was deleted", v.urn)
		v.end(err, (*instance).Retire)
		delete(v.s.started, v.urn)
		return err
	}
	changed := f.Revision != v.f.Revision
	if v.f = f; changed {
		v.job, v.hasTrial = v.s.newJob(f), f.Service.Interface != ""
		for _, p := range v.lines {
			p.reset((*instance).Retire)
		}
	}
	return nil
}

func (v *version) end(why error, letGo func(*instance)) {
	for _, p := range v.lines {
		p.refuse(why)
		p.reset(letGo)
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

// makeWay retires an instance above its line's minimum, so that another line with the label may have one: an
// idle one, or else one of a line that has several.
func (v *version) makeWay(label string) bool {
	var found *instance
	for _, p := range v.lines {
		if in, ok := p.Spare(); ok && p.key.Label == label && (in.used == 0 || len(p.Ready) > 1) && (found == nil || in.used < found.used) {
			found = in
		}
	}
	if found != nil {
		found.Retire()
	}
	return found != nil
}

func (v *version) line(key Pool) *line {
	p := v.lines[key]
	if p == nil {
		p = &line{v: v, key: key, pins: map[string]*pin{}, byKey: map[string]*instance{}}
		p.Pool = pool.NewPool(&v.s.kind, p.newInstance)
		p.demand.Concurrency = v.f.Service.Concurrency
		v.lines[key] = p
	}
	return p
}

func (v *version) tend(now time.Time) {
	if v.follow() != nil {
		return
	}
	if owner := v.s.owners.Known(v.urn.Draft()).Node; owner != "" {
		v.foreign = owner != v.s.opt.Member.Node
	}
	warm := func(label string) {
		if b, _ := v.bounds(label); b.Min > 0 || v.hasTrial && label == "" {
			v.line(Pool{Label: label})
		}
	}
	warm("")
	for label := range v.f.Reserved {
		warm(label)
	}
	for key, p := range v.lines {
		p.expirePins(now)
		p.expireVisits(now)
		p.dispatch(now)
		if p.expireQueue(now); v.foreign && len(p.queue) == 0 {
			p.reset((*instance).Release)
		}
		if p.scale(now); p.unused(now) {
			delete(v.lines, key)
		}
	}
	if len(v.lines)+len(v.running) == 0 {
		delete(v.s.versions, v.urn)
	}
}

func seconds(n int) time.Duration { return time.Duration(n) * time.Second }
