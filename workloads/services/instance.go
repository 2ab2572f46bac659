package services

import (
	"context"
	"errors"
	"time"

	"yr/pkg/durable"
	"yr/sdk/go/yr"
	"yr/workloads/pool"
)

const (
	// placeTimeout is when a start that has not failed yet has surely found room.
	placeTimeout = 5 * time.Second
	// startAttempts are made when the process dies while it starts, as it does with its node.
	startAttempts = 3
)

// instance is a worker of a line, as a pool.Host.
type instance struct {
	pool.Member
	*host // nil while it starts
	p     *line
	job   *job
	term  durable.Revision
	apart bool // from the others of its function

	used     int         // slots, of requests and of sessions
	deadline *time.Timer // of a retired one
	broken   bool        // it is dead or stuck

	token   string    // of a web application, see Affinity
	visited time.Time // by the last request with an affinity; zero: they do not keep it
}

func (p *line) newInstance() *instance {
	v := p.v
	v.held[p.key.Label]++
	// A lone one is best where its queue is.
	return &instance{p: p, job: v.job, term: v.s.owners.Known(v.urn.Draft()).Term, apart: len(p.Ready)+len(p.Starting) > 0 || p.demand.Min > 1}
}

// Start implements pool.Host.
func (in *instance) Start(ctx context.Context) (pool.Process, error) {
	spec, err := in.job.spec(in.p.key, in.apart)
	if err != nil {
		return nil, err
	}
	spec.Term = in.term
	h := in.job.adopt(ctx, spec)
	for attempt := 1; h == nil; attempt++ {
		if h, err = in.job.load(ctx, spec, "start"); err != nil && (!errors.Is(err, Lost) || attempt == startAttempts) {
			return nil, err
		}
	}
	if in.host = h; !in.job.f.Service.OneShot {
		in.job.s.working.Go(func() { _ = in.job.publish(ctx, h, spec, in.job.f.Revision) }) // or it is replaced when its owner goes
	}
	return h.Worker, nil
}

// Started implements pool.Host.
func (in *instance) Started(err error) {
	p, d, s, now := in.p, &in.p.demand, in.job.s, time.Now()
	if d.Crowded = (time.Time{}); in.job == p.v.job {
		p.v.hasTrial = false
	}
	switch {
	case err == nil:
		if d.Failures = 0; in.Secret != "" {
			in.token = tokenOf(in.host)
			s.byToken[in.token] = in
		}
		d.Need(now, len(p.Ready))
		s.startsOf(p.v.urn).add(now.Sub(in.Born))
		p.dispatch(now)
	case errors.Is(err, yr.ResourceNotEnough):
		d.Crowded = now
	default:
		if !in.Born.Before(d.Failed) { // those that were started together count once
			d.Failures, d.Failed = d.Failures+1, now
		}
		s.startsOf(p.v.urn).failed++
		s.opt.Log.Warn().Str("function", in.job.f.URN).Err(err).Msg("an instance of a service did not start")
	}
	p.scale(now)
}

// Retired implements pool.Host.
func (in *instance) Retired() {
	p := in.p
	p.v.held[p.key.Label]--
	p.demand.Used -= in.used
	for _, pin := range p.pins {
		if pin.in == in && pin.running == 0 {
			pin.drop()
		}
	}
	if in.Running() > 0 { // connections to a web application have no timeout, and may never end
		in.deadline = time.AfterFunc(seconds(in.job.f.Service.Timeout+1), in.Abandon)
	}
}

// Gone implements pool.Host.
func (in *instance) Gone(why error) {
	if in.deadline != nil {
		in.deadline.Stop()
	}
	in.forgetAffinity()
	if errors.Is(why, yr.InstanceExited) || errors.Is(why, yr.Communication) {
		in.job.s.opt.Log.Warn().Str("function", in.job.f.URN).Err(why).Msg("an instance of a service has ended")
	}
	in.p.scale(time.Now())
}

func (in *instance) take(slots int) {
	if in.used += slots; !in.IsRetired() {
		in.p.demand.Used += slots
	}
}

// discard retires an instance that is dead or stuck, and frees the session that is stuck with it.
func (s *Services) discard(in *instance, stuck *pin) {
	s.mu.Lock()
	defer s.mu.Unlock()
	in.broken = true
	if in.Retire(); stuck != nil {
		stuck.drop()
	}
	in.p.scale(time.Now())
}
