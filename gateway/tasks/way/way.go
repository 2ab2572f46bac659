// Package way brings a request about tasks from any node to their home.
package way

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	"yr/pkg/yr"
	"yr/workloads/ownership"
	"yr/workloads/tasks/home"
)

const (
	// forwardedHeader marks a request that goes no further.
	forwardedHeader = "X-Yr-Tasks-Forwarded"

	dialTimeout   = 2 * time.Second
	answerTimeout = 2 * home.Patience
	watchEvery    = time.Second
)

var (
	errNotThere = errors.New("the home is not there")
	errNoHome   = yr.E("tasks", yr.InitConnection, "no master has taken the request within %v, and nothing was done; a majority of them must run, see `yr nodes`", home.Patience)
)

// Way is that of one node.
type Way struct {
	*home.Seat
	nodes  *http.Transport
	holder atomic.Pointer[ownership.Owner] // the last one that answered
}

// New makes one. dial reaches the gateway of another node.
func New(seat *home.Seat, dial func(ctx context.Context, address string) (net.Conn, error)) *Way {
	return &Way{Seat: seat, nodes: &http.Transport{
		MaxIdleConnsPerHost: 64, IdleConnTimeout: 30 * time.Second, DisableCompression: true,
		DialContext: func(ctx context.Context, _, address string) (net.Conn, error) {
			ctx, cancel := context.WithTimeout(ctx, dialTimeout)
			defer cancel()
			conn, err := dial(ctx, address)
			if err != nil {
				return nil, fmt.Errorf("%w: %s", errNotThere, err.Error())
			}
			return conn, nil
		},
	}}
}

// Request is one that has arrived at the home.
type Request struct {
	*http.Request
	Home *home.Home
	Body []byte
}

// Serve has a request answered: by here if this node is the home. After an error nothing was answered.
func (way *Way) Serve(w http.ResponseWriter, r *http.Request, maxBody int64, here func(Request) error) error {
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxBody))
	if err != nil {
		return yr.E("tasks", yr.ParamInvalid, "the request's body, of at most %d bytes, cannot be read: %v", maxBody, err)
	}
	ctx, cancel := context.WithTimeout(r.Context(), home.Patience)
	defer cancel()
	for pause := time.Millisecond; ; pause = min(2*pause, 200*time.Millisecond) {
		if h := way.Home(); h != nil {
			return here(Request{r.WithContext(ctx), h, body})
		}
		if r.Header.Get(forwardedHeader) != "" {
			w.WriteHeader(http.StatusMisdirectedRequest)
			return nil
		}
		if to := way.find(ctx); to != nil {
			err := way.pass(w, r, body, *to)
			if err == nil {
				way.holder.Store(to)
				return nil
			}
			if way.holder.Store(nil); !errors.Is(err, errNotThere) && r.Method != http.MethodGet {
				return yr.E("tasks", yr.Communication, "master %s was lost with the request, which may have been done or not: %v", to.Node, err)
			}
		}
		if !ownership.Pause(ctx, pause) {
			return errNoHome
		}
	}
}

// find returns the other node that is the home, if there is one.
func (way *Way) find(ctx context.Context) *ownership.Owner {
	if known := way.holder.Load(); known != nil {
		return known
	}
	holder, _ := way.Holder(ctx) // failures are tried again until ctx ends
	switch holder.Node {
	case "":
		_ = way.Want(ctx)
		return nil
	case way.Node:
		return nil
	}
	return &holder
}

// pass waits for a node's answer as long as that is the home, or has its lease.
func (way *Way) pass(w http.ResponseWriter, r *http.Request, body []byte, to ownership.Owner) error {
	ctx, cancel := context.WithTimeout(r.Context(), answerTimeout)
	defer cancel()
	defer time.AfterFunc(watchEvery, func() {
		for ownership.Pause(ctx, watchEvery) {
			if now, err := way.Holder(ctx); err == nil && now.Node != to.Node && way.Ended(ctx, to.Lease) {
				cancel()
			}
		}
	}).Stop()
	out, err := http.NewRequestWithContext(ctx, r.Method, "http://"+to.Address+r.URL.RequestURI(), bytes.NewReader(body)) //nolint:gosec // the host is from the records
	if err != nil {
		return err
	}
	out.Header = http.Header{forwardedHeader: {"1"}}
	for _, name := range []string{"Content-Type", "Authorization", "Traceparent", "X-Trace-Id"} {
		out.Header[name] = r.Header[name]
	}
	in, err := way.nodes.RoundTrip(out)
	if err != nil {
		return err
	}
	defer in.Body.Close()
	if in.StatusCode == http.StatusMisdirectedRequest {
		return errNotThere
	}
	answer, err := io.ReadAll(in.Body)
	if err != nil {
		return err
	}
	maps.Copy(w.Header(), in.Header)
	w.WriteHeader(in.StatusCode)
	_, _ = w.Write(answer) // or the client has gone
	return nil
}
