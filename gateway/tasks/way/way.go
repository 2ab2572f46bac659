// Package way brings a request about tasks from any node to the home of their project.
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
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"yr/pkg/durable"
	"yr/pkg/retry"
	"yr/pkg/yr"
	"yr/workloads/ownership"
	"yr/workloads/tasks"
	"yr/workloads/tasks/controller"
)

const (
	// forwardedHeader marks a request that another node has passed on. After forTerm it names the only home that may
	// answer: the network may deliver it long after it was given up and sent again, to a master that has the share once more.
	// A node of d82a33a says "1". It knows only one home, so its requests are passed on.
	forwardedHeader = "X-Yr-Tasks-Forwarded"
	forTerm         = "term "
	// shareHeader names the home that a part of a list is for.
	shareHeader = "X-Yr-Tasks-Share"

	dialTimeout   = 2 * time.Second
	answerTimeout = 2 * controller.RequestTimeout
	watchEvery    = time.Second
)

var (
	errNotThere = errors.New("the home is not there")
	errAllHomes = errors.New("the request is for all homes")
	errNoHome   = yr.E("tasks", yr.InitConnection, "no master has taken the request within %v, and nothing was done; a majority of them must run, see `yr nodes`", controller.RequestTimeout)
)

// Way is that of one node.
type Way struct {
	*controller.Elector
	nodes   *http.Transport
	holders [controller.Unsharded + 1]atomic.Pointer[ownership.Owner] // the last ones that answered
}

// New makes one. dial reaches the gateway of another node.
func New(seat *controller.Elector, dial func(ctx context.Context, address string) (net.Conn, error)) *Way {
	return &Way{Elector: seat, nodes: &http.Transport{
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
	Home *controller.Controller
	Body []byte
}

// Subject is what a request is about: a project, or else a queue. Any home answers one that is about neither.
type Subject struct {
	Project string
	Queue   tasks.Queue
}

// Route is how one kind of request is answered.
type Route struct {
	// About is asked only if tasks are spread. Its Request has no Home.
	About func(Request) Subject
	// Here answers at the home. After an error nothing was answered.
	Here func(http.ResponseWriter, Request) error
	// Merge is set for a list: unless that is about one project, it makes the answer from those of all homes, which are JSON.
	Merge func(w http.ResponseWriter, r Request, parts [][]byte) error
}

// Serve has a request answered. After an error nothing was answered.
func (way *Way) Serve(w http.ResponseWriter, r *http.Request, maxBody int64, route Route) error {
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxBody))
	if err != nil {
		return yr.E("tasks", yr.ParamInvalid, "the request's body, of at most %d bytes, cannot be read: %v", maxBody, err)
	}
	ctx, cancel := context.WithTimeout(r.Context(), controller.RequestTimeout)
	defer cancel()
	here := Request{Request: r.WithContext(ctx), Body: body}
	term, lastHop := strings.CutPrefix(r.Header.Get(forwardedHeader), forTerm)
	for pause := time.Millisecond; ; pause = min(2*pause, 100*time.Millisecond) {
		share, err := way.shareOf(here, route)
		switch {
		case errors.Is(err, errAllHomes):
			return way.gather(w, here, route)
		case err == nil:
			if here.Home = way.Controller(share); here.Home != nil && (!lastHop || term == termText(here.Home.Term())) {
				return route.Here(w, here)
			}
			if lastHop {
				w.WriteHeader(http.StatusMisdirectedRequest)
				return nil
			}
			if to := way.find(ctx, share); to != nil {
				err := way.pass(w, r, body, share, *to)
				if err == nil {
					way.holders[share].Store(to)
					return nil
				}
				if way.holders[share].Store(nil); !errors.Is(err, errNotThere) && r.Method != http.MethodGet {
					return yr.E("tasks", yr.Communication, "master %s was lost with the request, which may have been done or not: %v", to.Node, err)
				}
			}
		}
		if !retry.Sleep(ctx, pause) {
			return errNoHome
		}
	}
}

func termText(term durable.Revision) string { return strconv.FormatUint(uint64(term), 10) }

// shareOf fails while the records do, or with errAllHomes.
func (way *Way) shareOf(r Request, route Route) (controller.Shard, error) {
	if route.Merge != nil {
		if n, err := strconv.Atoi(r.Header.Get(shareHeader)); err == nil && n >= 0 && n < controller.NumShards {
			return controller.Shard(n), nil
		}
	}
	if !way.IsSharded() {
		return controller.Unsharded, nil
	}
	switch about := route.About(r); {
	case about.Project != "":
		return controller.ShardOf(about.Project), nil
	case route.Merge != nil:
		return 0, errAllHomes
	default:
		return way.ShardOfQueue(r.Context(), about.Queue)
	}
}

// find returns the other node that is a home, if there is one.
func (way *Way) find(ctx context.Context, share controller.Shard) *ownership.Owner {
	if known := way.holders[share].Load(); known != nil {
		return known
	}
	holder, _ := way.ShardOwner(ctx, share) // failures are tried again until ctx ends
	if holder.Node == "" && !way.IsSharded() {
		_ = way.Enable(ctx)
	}
	if holder.Node == "" || holder.Node == way.Node {
		return nil
	}
	return &holder
}

// pass waits for a node's answer as long as that is the home, or has its lease.
func (way *Way) pass(w http.ResponseWriter, r *http.Request, body []byte, share controller.Shard, to ownership.Owner) error {
	ctx, cancel := context.WithTimeout(r.Context(), answerTimeout)
	defer cancel()
	defer time.AfterFunc(watchEvery, func() {
		for retry.Sleep(ctx, watchEvery) {
			if now, err := way.ShardOwner(ctx, share); err == nil && now.Node != to.Node && way.LeaseExpired(ctx, to.Lease) {
				cancel()
			}
		}
	}).Stop()
	out, err := http.NewRequestWithContext(ctx, r.Method, "http://"+to.Address+r.URL.RequestURI(), bytes.NewReader(body)) //nolint:gosec // the host is from the records
	if err != nil {
		return err
	}
	out.Header = http.Header{forwardedHeader: {forTerm + termText(to.Term)}}
	for _, name := range []string{"Content-Type", "Authorization", "Traceparent", "X-Trace-Id", shareHeader} {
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
