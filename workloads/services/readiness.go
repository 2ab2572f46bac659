package services

// Keeps checking the ready path of a command after its start. An instance that is not ready gets no new requests.

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"

	"yr/pkg/httpclient"
	"yr/pkg/retry"
)

const (
	probeInterval = time.Second
	probeTimeout  = 5 * time.Second
	probeBody     = 64 << 10 // the most bytes that are read of a response
	// failedProbes in a row make an instance unready. A single failure should not cost visitors their sessions.
	failedProbes = 2
)

// readiness holds the probes that have failed since an instance's last successful probe.
type readiness struct {
	failures int
	since    time.Time // of the first failure
	reason   error     // of the last failure
}

func (in *instance) isUnready() bool { return in.readiness.failures >= failedProbes }

// watchReadiness probes an instance until it ends.
func (in *instance) watchReadiness() {
	s := in.revision.s
	ctx, cancel := context.WithCancel(in.Ctx)
	defer cancel()
	defer context.AfterFunc(s.ctx, cancel)()
	app := &App{Socket: in.Socket, s: s, in: in}
	client := httpclient.New(httpclient.Options{
		Dial: func(ctx context.Context, _ string) (net.Conn, error) { return app.Dial(ctx) },
	})
	url := "http://" + commandAddress(in.Socket) + in.revision.f.Service.ReadyPath
	for retry.Sleep(ctx, probeInterval) {
		err := probe(ctx, client.Transport, url)
		s.mu.Lock()
		if ctx.Err() == nil {
			in.recordProbe(err, time.Now())
		}
		s.mu.Unlock()
	}
}

// commandAddress returns the address at which a command listens, as the command sees it.
func commandAddress(socket string) string {
	if strings.HasPrefix(socket, containerPrefix) && len(socket) == socketNameLen {
		socket = socket[socketNameLen-innerNameLen:]
	}
	_, address := appAddress(socket)
	return address
}

func probe(ctx context.Context, transport http.RoundTripper, url string) error {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return err
	}
	resp, err := transport.RoundTrip(r)
	if err != nil {
		return fmt.Errorf("%s gives no answer: %w", r.URL.Path, err)
	}
	defer resp.Body.Close()
	_, _ = io.CopyN(io.Discard, resp.Body, probeBody) // so that the command logs no broken pipe
	if resp.StatusCode >= http.StatusBadRequest {
		return fmt.Errorf("%s answers with status %d", r.URL.Path, resp.StatusCode)
	}
	return nil
}

// recordProbe applies the result of a probe. An instance that stays unready for as long as a start may take is replaced.
func (in *instance) recordProbe(err error, now time.Time) {
	state, f := &in.readiness, in.revision.f
	if err == nil {
		*state = readiness{}
		return
	}
	if errors.Is(err, context.DeadlineExceeded) && in.Running() > 0 {
		return // a server with one thread cannot answer while it works, and its request has a timeout
	}
	if state.failures == 0 {
		state.since = now
	}
	state.failures++
	state.reason = err
	if state.failures == failedProbes {
		in.revision.s.opt.Log.Warn().Str("function", f.URN).Str("instance", in.ID()).Err(err).Msg("a command is no longer ready")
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
