package tasks

// Forwards a request from any node to the master that owns its shard. Package multinode uses this too.

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"maps"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"yr/gateway/httpapi"
	"yr/pkg/durable"
	"yr/pkg/httpclient"
	"yr/pkg/retry"
	"yr/pkg/yr"
	"yr/workloads/ownership"
	"yr/workloads/tasks"
	"yr/workloads/tasks/controller"
)

const (
	// forwardedHeader marks a request that another node has forwarded. Its value names the only ownership term in which the
	// request may be served: the network may deliver it long after it was retried, to a master that owns the shard again.
	forwardedHeader = "X-Yr-Tasks-Forwarded"
	termPrefix      = "term "
	// shardHeader selects the shard for one part of a list.
	shardHeader = "X-Yr-Tasks-Share"

	dialTimeout        = 2 * time.Second
	responseTimeout    = 2 * controller.RequestTimeout
	leaseCheckInterval = time.Second
	// ownerTTL is how long after its last response an owner is used without a look at the records. It may be gone by then.
	ownerTTL = 5 * time.Second
)

var (
	errNotOwner  = errors.New("the node does not own the shard")
	errAllShards = errors.New("the request is for all shards")
	errNoOwner   = yr.E("tasks", yr.InitConnection, "no master has taken the request within %v, and nothing was done; a majority of them must run, see `yr nodes`", controller.RequestTimeout)
)

// Forwarder sends task requests to the master that owns the project.
type Forwarder struct {
	*controller.Elector
	nodes  http.RoundTripper
	owners [controller.Unsharded + 1]atomic.Pointer[knownOwner] // by shard, the last owner that responded
}

type knownOwner struct {
	owner     *ownership.Owner
	responded time.Time
}

// NewForwarder returns a Forwarder. dial connects to the gateway of another node.
func NewForwarder(elector *controller.Elector, dial httpclient.Dial) *Forwarder {
	client := httpclient.New(httpclient.Options{Dial: dial, DialTimeout: dialTimeout, MaxIdlePerHost: 64})
	return &Forwarder{Elector: elector, nodes: client.Transport}
}

// Request is an HTTP request with its body, and with its shard's controller once it has reached the owner.
type Request struct {
	*http.Request
	Controller *controller.Controller
	Body       []byte
}

// ShardKey selects a shard by project, or else by queue. Any shard can serve a request that has neither.
type ShardKey struct {
	Project string
	Queue   tasks.Queue
}

// Route describes how to forward and serve one kind of request.
type Route struct {
	// Key is called only if tasks are sharded. Its Request has no Controller yet.
	Key func(Request) ShardKey
	// Serve handles the request on the owner. If it returns an error, no response was written.
	Serve func(http.ResponseWriter, Request) error
	// Merge is set for lists. It combines the JSON responses of all shards, unless the key names one project.
	Merge func(w http.ResponseWriter, r Request, parts [][]byte) error

	translate translation // may be nil
	declares  bool        // the body is a controller.Declaration
}

// Serve handles a request locally or forwards it. If it returns an error, no response was written.
func (f *Forwarder) Serve(w http.ResponseWriter, r *http.Request, maxBody int64, route Route) error {
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxBody))
	if err != nil {
		return yr.E("tasks", yr.ParamInvalid, "the request's body, of at most %d bytes, cannot be read: %v", maxBody, err)
	}
	ctx, cancel := context.WithTimeout(r.Context(), controller.RequestTimeout)
	defer cancel()
	local := Request{Request: r.WithContext(ctx), Body: body}
	if tenant := httpapi.NamedTenant(r); tenant != "" && route.translate != nil {
		if err := route.translate(&local, tenant); err != nil { // r shares the URL
			return err
		}
	}
	if route.declares {
		if err := pinImage(&local); err != nil {
			return err
		}
	}
	term, lastHop := strings.CutPrefix(r.Header.Get(forwardedHeader), termPrefix)
	backoff := retry.Backoff{Min: time.Millisecond, Max: 100 * time.Millisecond}
	for {
		shard, err := f.shardOf(local, route)
		if errors.Is(err, errAllShards) {
			return f.gather(w, local, route)
		}
		if err == nil {
			local.Controller = f.Controller(shard)
			if local.Controller != nil && (!lastHop || term == termText(local.Controller.Term())) {
				return route.Serve(w, local)
			}
			if lastHop {
				w.WriteHeader(http.StatusMisdirectedRequest)
				return nil
			}
			if owner := f.remoteOwner(ctx, shard); owner != nil {
				err := f.forward(w, r, local.Body, shard, *owner)
				if err == nil {
					f.owners[shard].Store(&knownOwner{owner, time.Now()})
					return nil
				}
				f.owners[shard].Store(nil)
				if !canRetry(r, err) {
					return yr.E("tasks", yr.Communication, "master %s was lost with the request, which may have been done or not: %v", owner.Node, err)
				}
			}
		}
		if !backoff.Sleep(ctx) {
			return errNoOwner
		}
	}
}

// canRetry reports whether a request that failed with err is known to have changed nothing.
func canRetry(r *http.Request, err error) bool {
	_, unsent := errors.AsType[*httpclient.DialError](err)
	return unsent || errors.Is(err, errNotOwner) || r.Method == http.MethodGet
}

func termText(term durable.Revision) string { return strconv.FormatUint(uint64(term), 10) }

// shardOf returns the shard of a request. It fails with errAllShards, or if the records are unavailable.
func (f *Forwarder) shardOf(r Request, route Route) (controller.Shard, error) {
	if route.Merge != nil {
		if n, err := strconv.Atoi(r.Header.Get(shardHeader)); err == nil && n >= 0 && n < controller.NumShards {
			return controller.Shard(n), nil
		}
	}
	if !f.IsSharded() {
		return controller.Unsharded, nil
	}
	switch key := route.Key(r); {
	case key.Project != "":
		return controller.ShardOf(key.Project), nil
	case route.Merge != nil:
		return 0, errAllShards
	default:
		return f.ShardOfQueue(r.Context(), key.Queue)
	}
}

// remoteOwner returns the owner of a shard, or nil if that is this node or there is none.
func (f *Forwarder) remoteOwner(ctx context.Context, shard controller.Shard) *ownership.Owner {
	if known := f.owners[shard].Load(); known != nil && time.Since(known.responded) < ownerTTL {
		return known.owner
	}
	owner, _ := f.ShardOwner(ctx, shard) // Serve retries until ctx ends
	if owner.Node == "" && !f.IsSharded() {
		_ = f.Enable(ctx)
	}
	if owner.Node == "" || owner.Node == f.Node {
		return nil
	}
	return &owner
}

// forward sends a request to the owner and copies the response. It gives up when that node has lost both the shard and its lease.
func (f *Forwarder) forward(w http.ResponseWriter, r *http.Request, body []byte, shard controller.Shard, to ownership.Owner) error {
	ctx, cancel := context.WithTimeout(r.Context(), responseTimeout)
	defer cancel()
	defer time.AfterFunc(leaseCheckInterval, func() {
		for retry.Sleep(ctx, leaseCheckInterval) {
			if now, err := f.ShardOwner(ctx, shard); err == nil && now.Node != to.Node && f.LeaseExpired(ctx, to.Lease) {
				cancel()
			}
		}
	}).Stop()
	out, err := http.NewRequestWithContext(ctx, r.Method, "http://"+to.Address+r.URL.RequestURI(), bytes.NewReader(body)) //nolint:gosec // the host is from the records
	if err != nil {
		return err
	}
	out.Header = http.Header{forwardedHeader: {termPrefix + termText(to.Term)}}
	for _, name := range []string{"Content-Type", "Authorization", "Traceparent", "X-Trace-Id", shardHeader} {
		out.Header[name] = r.Header[name]
	}
	in, err := f.nodes.RoundTrip(out)
	if err != nil {
		return err
	}
	defer in.Body.Close()
	if in.StatusCode == http.StatusMisdirectedRequest {
		return errNotOwner
	}
	response, err := io.ReadAll(in.Body)
	if err != nil {
		return err
	}
	maps.Copy(w.Header(), in.Header)
	w.WriteHeader(in.StatusCode)
	_, _ = w.Write(response) // fails only if the client has disconnected
	return nil
}

// gather requests a list from every shard and merges the results. It fails if any shard fails.
func (f *Forwarder) gather(w http.ResponseWriter, r Request, route Route) error {
	var wg sync.WaitGroup
	parts, errs := make([]*httpapi.Recorder, controller.NumShards), make([]error, controller.NumShards)
	for shard := range parts {
		one := r.Clone(r.Context())
		one.Body = http.NoBody
		one.Header.Del(forwardedHeader)
		one.Header.Del("Content-Type")
		one.Header.Set(shardHeader, strconv.Itoa(shard))
		parts[shard] = httpapi.NewRecorder()
		wg.Go(func() { errs[shard] = f.Serve(parts[shard], one, 0, route) })
	}
	wg.Wait()
	if err := cmp.Or(errs...); err != nil {
		return err
	}
	bodies := make([][]byte, len(parts))
	for shard, p := range parts {
		bodies[shard] = p.Bytes()
		if p.Status != http.StatusOK {
			maps.Copy(w.Header(), p.Headers)
			w.WriteHeader(p.Status)
			_, _ = p.WriteTo(w) // fails only if the client has disconnected
			return nil
		}
	}
	return route.Merge(w, r, bodies)
}
