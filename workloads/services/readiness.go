package services

// When health checks are sent, and what their results mean. An instance that is not ready gets no new requests.

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"yr/pkg/retry"
	core "yr/pkg/yr"
)

const (
	firstProbePause   = 100 * time.Millisecond // while an instance starts, the pause doubles up to probeInterval
	probeInterval     = time.Second
	slowProbeInterval = 10 * time.Second // for events and commands, which cost more
	// errorTimeout is how long loaded code may answer its first checks with errors, other than 503 for "not yet".
	errorTimeout = 10 * time.Second
	// failedProbes in a row make an instance unready. A single failure should not cost visitors their sessions.
	failedProbes = 2
)

// readiness holds the probes that have failed since an instance's last successful probe.
type readiness struct {
	failures int
	since    time.Time // of the first failure
	reason   error     // of the last failure
	timeouts int       // probes in a row that got no answer while requests ran; they are no failures
}

func (in *instance) isUnready() bool { return in.readiness.failures >= failedProbes }

// awaitReady waits until an instance that has just started passes its health check. ctx limits the start.
func (rev *revision) awaitReady(ctx context.Context, h *host) error {
	service := &rev.f.Service
	switch {
	case service.ReadyPath != "" && h.Interface == core.InterfaceEvent:
		return LoadFailed.Errorf("%s is a handler, which has no paths; replace readyPath with readyEvent", rev.f.URN)
	case service.ReadyEvent != "" && h.Interface != core.InterfaceEvent:
		return LoadFailed.Errorf("%s is a web application, which takes no events; replace readyEvent with readyPath", rev.f.URN)
	case !service.HasHealthCheck():
		return nil
	case service.ReadyPath != "" && service.Command != "" && !rev.needsPage():
		return nil // its host has waited for a status below 400, and can quote the command's output
	}
	pause, begun := retry.Backoff{Min: firstProbePause, Max: probeInterval}, time.Now()
	var reason error
	for {
		err := rev.probe(ctx, h)
		if err == nil {
			return nil
		}
		if reason == nil || ctx.Err() == nil {
			reason = err
		}
		hopeless := h.Err() != nil || errors.Is(err, Lost) || isErrorResponse(err) && time.Since(begun) >= errorTimeout
		if hopeless || !retry.Sleep(ctx, pause.Next()) {
			return InitFailed.Errorf("%s has failed its health check for %v: %v; see `yr logs %s`",
				rev.f.URN, time.Since(begun).Round(time.Second), reason, h.ID())
		}
	}
}

func isErrorResponse(err error) bool {
	if response, ok := errors.AsType[*statusError](err); ok {
		return response.status != http.StatusServiceUnavailable
	}
	_, fromHandler := errors.AsType[*Failure](err)
	return fromHandler || errors.Is(err, errRedirected)
}

// watchReadiness probes an instance until it ends.
func (in *instance) watchReadiness() {
	ctx, cancel := context.WithCancel(in.Ctx)
	defer cancel()
	defer context.AfterFunc(in.revision.s.ctx, cancel)()
	interval := slowProbeInterval
	if in.revision.f.Service.ReadyPath != "" {
		interval = probeInterval
	}
	for retry.Sleep(ctx, interval) {
		in.probeOnce(ctx)
	}
}

// probeOnce sends one health check. An event needs a free slot, so that a handler never exceeds its concurrency.
func (in *instance) probeOnce(ctx context.Context) {
	s, service := in.revision.s, &in.revision.f.Service
	slots := 0
	if service.ReadyEvent != "" {
		slots = 1
	}
	s.mu.Lock()
	if in.IsRetired() || in.used+slots > service.Concurrency || !in.Ref() {
		s.mu.Unlock()
		return
	}
	in.addUsed(slots)
	s.mu.Unlock()

	err := in.revision.probe(ctx, in.host)
	in.Unref()
	if errors.Is(err, Lost) && ctx.Err() == nil {
		s.discard(in, nil)
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	in.addUsed(-slots)
	if ctx.Err() == nil {
		in.recordProbe(err, time.Now())
		in.queue.dispatch(time.Now())
	}
}

// recordProbe applies the result of a probe. An instance that stays unready for as long as a start may take is replaced.
func (in *instance) recordProbe(err error, now time.Time) {
	state, f := &in.readiness, in.revision.f
	if err == nil {
		*state = readiness{}
		return
	}
	if errors.Is(err, context.DeadlineExceeded) && in.Running() > 0 {
		state.timeouts++
		return // a server with one thread cannot answer while it works, and its request has a timeout
	}
	state.timeouts = 0
	if state.failures == 0 {
		state.since = now
	}
	state.failures++
	state.reason = err
	if state.failures == failedProbes {
		in.revision.s.opt.Log.Warn().Str("function", f.URN).Str("instance", in.ID()).Err(err).Msg("an instance is no longer ready")
	}
	if !in.IsRetired() && now.Sub(state.since) >= seconds(f.Service.InitTimeout) {
		in.Retire()
	}
}

// firstUnready returns an instance that has started and is not ready now, or nil.
func (q *requestQueue) firstUnready() *instance {
	if i := slices.IndexFunc(q.Ready, (*instance).isUnready); i >= 0 {
		return q.Ready[i]
	}
	return nil
}

// describeUnready says why an instance is not ready, or returns "" if all are ready.
func (q *requestQueue) describeUnready() string {
	if in := q.firstUnready(); in != nil {
		return fmt.Sprintf("instance %s is not ready: %v", in.ID(), in.readiness.reason)
	}
	return ""
}
