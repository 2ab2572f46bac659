package pools

// Requests to providers. Each runs in a goroutine with a timeout, so a provider that hangs delays no other pool.

import (
	"context"
	"fmt"
	"time"

	"yr/master/pools/provider"
	"yr/pkg/certs"
	"yr/pkg/config"
	"yr/pkg/credential"
	"yr/pkg/retry"
	"yr/pkg/yr"
)

const (
	// maxRequests bounds the concurrent requests to the provider of one pool.
	maxRequests = 32
	// A failed request is repeated after firstBackoff, which doubles up to lastBackoff.
	firstBackoff, lastBackoff = 2 * time.Second, 5 * time.Minute
	// Machines are listed every quickList while one is starting, stopping or lost, and otherwise every slowList.
	quickList, slowList = 3 * time.Second, 30 * time.Second
	// listDelay is how long a provider may take to list a machine that it has accepted.
	listDelay = 30 * time.Second
	// stopAgainAfter is how long a stopped machine may stay listed before the request is repeated.
	stopAgainAfter = time.Minute
)

// pool is a pool's settings and the state of its provider.
type pool struct {
	*config.Pool
	provider provider.Provider
	slots    chan struct{} // has an element for each request in flight

	failures     int       // of starts, in a row
	failedAt     time.Time // of the last of those
	startProblem string
	startingAt   time.Time // when a machine was last seen starting

	listing      bool
	listedAt     time.Time // when the last list ended
	listFailures int
	listError    error
	foreign      []yr.Node // listed machines of other clusters
}

// backingOff reports whether the pool pauses after a failed start. It then requests all that it lacks: a single trial
// machine would be of no use to a resource group.
func (p *pool) backingOff() bool {
	return p.failures > 0 && time.Since(p.failedAt) < retry.Delay(firstBackoff, lastBackoff, p.failures)
}

// request runs call in the background, and then done in the term's goroutine.
func (t *term) request(ctx context.Context, p *pool, call func(context.Context, provider.Provider) error, done func(error)) {
	timeout, source := p.ProviderTimeout, p.provider // a change may replace them meanwhile
	t.requests.Go(func() {
		select {
		case p.slots <- struct{}{}:
		case <-ctx.Done():
			return
		}
		attempt, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		err := call(attempt, source)
		<-p.slots
		if err != nil && attempt.Err() != nil {
			err = fmt.Errorf("the provider did not respond within %v (provider_timeout_seconds): %w", timeout, err)
		}
		select {
		case t.results <- func() { done(err) }:
		case <-ctx.Done():
		}
	})
}

func (t *term) start(ctx context.Context, p *pool, m *machine) {
	token := t.cluster.Token()
	var authority certs.Pin
	if t.cluster.TLSFromToken {
		authority = certs.PinOf(token)
	}
	signed := credential.Credential{
		Node: m.name, Masters: t.cluster.Masters(), TLS: t.cluster.TLS, Resources: p.Resources, Labels: p.Labels,
		DrainTimeout: p.DrainTimeout, PreemptionCommand: p.PreemptionCommand, Authority: authority,
	}.Sign(token)
	m.unsent, m.busy = false, true
	call := func(ctx context.Context, source provider.Provider) error { return source.Start(ctx, m.name, signed) }
	t.request(ctx, p, call, func(err error) {
		m.busy, m.listedBy = false, time.Now().Add(listDelay)
		if err != nil && m.State == starting {
			t.failStart(p, m, err.Error())
		}
	})
}

// failStart gives a machine up. It is stopped in any case, because a request that has failed may have had an effect.
func (t *term) failStart(p *pool, m *machine, reason string) {
	if m.status != "" {
		reason += " (last status: " + m.status + ")"
	}
	if p.failures == 0 || m.changedAt.After(p.failedAt) { // machines that were requested together count once
		p.failures, p.failedAt = p.failures+1, time.Now()
	}
	p.startProblem = fmt.Sprintf("machine %s did not start: %s", m.name, reason)
	t.opt.Log.Warn().Str("pool", p.Name).Int("failures", p.failures).Msg(p.startProblem)
	t.change(m, stopping, reason)
}

func (t *term) stop(ctx context.Context, p *pool, m *machine) {
	m.unsent, m.busy = false, true
	call := func(ctx context.Context, source provider.Provider) error { return source.Stop(ctx, m.name) }
	t.request(ctx, p, call, func(err error) {
		m.busy, m.stopError, m.listedBy, m.stopAt = false, err, time.Now(), time.Now().Add(stopAgainAfter)
		if err == nil {
			if p.ListInterval == 0 {
				p.listedAt = time.Time{}
			}
			return
		}
		m.stopFailures++
		m.stopAt = time.Now().Add(retry.Delay(firstBackoff, lastBackoff, m.stopFailures))
		t.opt.Log.Warn().Err(err).Str("pool", p.Name).Str("machine", string(m.name)).Msg("a machine could not be stopped")
	})
}

// list asks for the pool's machines if that is due.
func (t *term) list(ctx context.Context, p *pool) {
	if p.listing || time.Since(p.listedAt) < max(t.listInterval(p), p.ListInterval) {
		return
	}
	var listed map[yr.Node]provider.Machine
	call := func(ctx context.Context, source provider.Provider) (err error) {
		listed, err = source.List(ctx)
		return err
	}
	began := time.Now()
	p.listing = true
	t.request(ctx, p, call, func(err error) {
		p.listing, p.listedAt, p.listError = false, time.Now(), err
		if err != nil {
			p.listFailures++
			t.opt.Log.Warn().Err(err).Str("pool", p.Name).Msg("the machines could not be listed")
			return
		}
		p.listFailures = 0
		t.adoptUnknown(p, listed)
		t.applyList(p, listed, began)
	})
}

func (t *term) listInterval(p *pool) time.Duration {
	if p.listFailures > 0 {
		return retry.Delay(firstBackoff, lastBackoff, p.listFailures)
	}
	for _, m := range t.machines {
		if m.Pool == p.Name && (m.State == starting || m.State == stopping || t.usage[m.name].Status == yr.NodeLost || t.usage[m.name].Silent) {
			return quickList
		}
	}
	return slowList
}

// adoptUnknown has the listed machines of this cluster stopped that have no record.
func (t *term) adoptUnknown(p *pool, listed map[yr.Node]provider.Machine) {
	p.foreign = nil
	for name := range listed {
		switch parts := machineName.FindStringSubmatch(string(name)); {
		case t.machines[name] != nil, parts == nil, parts[1] != p.Name:
		case parts[2] != t.clusterTag():
			p.foreign = append(p.foreign, name)
		default:
			t.machines[name] = newMachine(name, record{Pool: p.Name})
			t.change(t.machines[name], stopping, "it appeared after its request was given up")
		}
	}
}

func (t *term) applyList(p *pool, listed map[yr.Node]provider.Machine, began time.Time) {
	for _, m := range t.machines {
		if m.Pool != p.Name || m.unsent || m.busy {
			continue
		}
		found, exists := listed[m.name]
		m.absent = !exists && !began.Before(m.listedBy)
		if exists {
			m.status, m.ended, m.listedBy = found.Status, found.Ended, began
			if found.Queued {
				m.queuedFor = time.Since(m.changedAt)
			}
		}
	}
}
