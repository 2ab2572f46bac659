package services

import (
	"context"
	"errors"
	"slices"
	"time"

	"yr/sdk/go/yr"
)

const (
	// roomTimeout is how long a start waits for room before idle instances give theirs.
	roomTimeout = 200 * time.Millisecond
	// placeTimeout is when a start that has not failed yet has surely found room.
	placeTimeout = 5 * time.Second
	// startAttempts are made when the process dies while it starts, as it does with its node.
	startAttempts = 3
)

// instance is a process of a pool. It is starting, ready, or retired: then it ends when its requests have.
type instance struct {
	*host // nil while it starts
	p     *pool
	job   *job
	life  context.Context
	stop  context.CancelFunc

	used     int // slots, of requests and of sessions
	running  int // requests
	pins     int
	retired  bool
	deadline *time.Timer // of a retired one

	born, lastUsed time.Time
}

func (p *pool) start() {
	v := p.v
	if v.job == nil || !v.job.enter() {
		v.job = v.s.newJob(v.f)
	}
	ctx, stop := context.WithCancel(v.s.life)
	in := &instance{p: p, job: v.job, life: ctx, stop: stop, born: time.Now()}
	spread := len(p.ready)+len(p.starting) > 0 // the first one is best where its queue is
	p.starting = append(p.starting, in)
	v.held[p.key.Label]++
	v.s.working.Go(func() { in.live(ctx, spread) })
}

// live is the whole life of an instance.
func (in *instance) live(ctx context.Context, spread bool) {
	s := in.p.v.s
	defer in.job.leave()
	defer in.stop()
	h, err := in.job.start(ctx, in.p.key, spread)
	for attempt := 1; errors.Is(err, Lost) && attempt < startAttempts; attempt++ {
		h, err = in.job.start(ctx, in.p.key, spread)
	}
	s.mu.Lock()
	in.started(h, err, time.Now())
	s.mu.Unlock()
	if err != nil {
		return
	}
	select {
	case <-ctx.Done():
		h.end()
	case <-h.Done():
		s.opt.Log.Warn().Str("function", in.job.f.URN).Err(h.Err()).Msg("an instance of a service has ended")
		s.discard(in, nil)
	}
}

func (in *instance) started(h *host, err error, now time.Time) {
	if in.retired {
		return
	}
	p, d, s := in.p, &in.p.demand, in.p.v.s
	p.failure, d.Crowded = err, time.Time{}
	switch {
	case err == nil:
		in.host, in.lastUsed, d.Failures, p.taken = h, now, 0, 0
		p.starting, p.ready = without(p.starting, in), append(p.ready, in)
		d.Need(now, len(p.ready))
		s.startsOf(p.v.urn).add(now.Sub(in.born))
		p.dispatch(now)
	case errors.Is(err, yr.ResourceNotEnough):
		in.retire()
		d.Crowded = now
		if len(p.starting) == 0 && (len(p.queue) > 0 || len(p.ready) < d.Min) {
			p.takeRoom()
		}
	default:
		in.retire()
		if !in.born.Before(d.Failed) { // those that were started together count once
			d.Failures, d.Failed = d.Failures+1, now
		}
		s.startsOf(p.v.urn).failed++
		s.opt.Log.Warn().Str("function", in.job.f.URN).Err(err).Msg("an instance of a service did not start")
	}
	p.scale(now)
}

func (in *instance) take(slots int) {
	if in.used += slots; !in.retired {
		in.p.demand.Used += slots
	}
}

// retire has an instance take no more requests, and ends it if it runs none. It may be called again.
func (in *instance) retire() {
	if p := in.p; !in.retired {
		in.retired = true
		p.ready, p.starting = without(p.ready, in), without(p.starting, in)
		p.v.held[p.key.Label]--
		p.demand.Used -= in.used
		for _, pin := range p.pins {
			if pin.in == in && pin.running == 0 {
				pin.drop()
			}
		}
		// Connections to a web application have no timeout, and may never end.
		in.deadline = time.AfterFunc(seconds(in.job.f.Service.Timeout+1), in.stop)
	}
	if in.running == 0 {
		in.deadline.Stop()
		in.stop()
	}
}

// discard retires an instance that is dead or stuck, and frees the session that is stuck with it.
func (s *Services) discard(in *instance, stuck *pin) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if in.retire(); stuck != nil {
		stuck.drop()
	}
	in.p.scale(time.Now())
}

func without(list []*instance, in *instance) []*instance {
	return slices.DeleteFunc(list, func(other *instance) bool { return other == in })
}
