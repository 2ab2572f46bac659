package frontend

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"yr/pkg/durable"
	"yr/pkg/retry"
	"yr/workloads/ownership"
	"yr/workloads/services"
)

const (
	// forwardedHeader carries the number of hops so far, and the sender's revision of the function registry.
	forwardedHeader = "X-Yr-Forwarded"
	maxHops         = 3

	takeoverTimeout    = 20 * time.Second // a dead owner has lost its lease by then
	takeoverInterval   = 200 * time.Millisecond
	leaseCheckInterval = time.Second
)

// forward admits a request, and proxies it to the node that owns the function's queue. If this node is the owner, it does not
// respond, except with a file of a declared folder.
func (h *Handler) forward(w http.ResponseWriter, r *http.Request, c *call) (responded bool, err error) {
	h.noteClient(r, c)
	c.visitor = isVisitor(r, c.app)
	delete(r.Header, visitorHeader)
	if err := h.admit(r, c); err != nil {
		return false, err
	}
	h.trace(c)
	table, hops := h.Services.Owners(), 0
	if count, change, ok := strings.Cut(headerValue(r.Header, forwardedHeader), " "); ok {
		hops, _ = strconv.Atoi(count)
		revision, _ := strconv.ParseUint(change, 10, 64)
		h.Registry.CatchUp(r.Context(), durable.Revision(revision))
		table.Invalidate(c.requested.Draft())
		delete(r.Header, forwardedHeader)
	}
	if responded, err := h.serveDeclaredFile(w, r, c, hops); responded || err != nil {
		return responded, err
	}
	for now := c.begun; ; now = time.Now() {
		owner := table.Lookup(c.requested.Draft(), now)
		if owner.Node == h.Node || hops >= maxHops {
			return false, nil
		}
		switch err := h.proxyToOwner(w, r, c, owner, hops+1); {
		case err == nil:
			return true, nil
		case r.Context().Err() != nil:
			return false, services.Canceled(r.Context(), !isDialError(err))
		case !isDialError(err):
			return false, unreachable.Errorf("node %s was lost while it had the request, which may have run: %v. Call again if that does no harm", owner.Node, err)
		case now.Sub(c.begun) > takeoverTimeout || !retry.Sleep(r.Context(), takeoverInterval):
			return false, unreachable.Errorf("node %s has the queue of %s and is not reached: %v; the request did not run. See `yr nodes`", owner.Node, c.requested, err)
		}
		table.Invalidate(c.requested.Draft())
	}
}

// proxyToOwner proxies a request to the owner, and gives up when the owner's lease ends.
func (h *Handler) proxyToOwner(w http.ResponseWriter, r *http.Request, c *call, owner ownership.Owner, hops int) error {
	ctx, cancel := h.withStopGrace(r.Context())
	defer cancel(nil)
	defer time.AfterFunc(leaseCheckInterval, func() {
		for retry.Sleep(ctx, leaseCheckInterval) {
			if h.Services.Member().LeaseExpired(ctx, owner.Lease) {
				cancel(errors.New("it has fallen silent"))
			}
		}
	}).Stop()
	return h.proxy(ctx, w, r, h.toNode(r, c, owner.Address, hops))
}

// toNode returns the gateway of another node as the upstream of a request.
func (h *Handler) toNode(r *http.Request, c *call, address string, hops int) upstream {
	return upstream{transport: h.nodes.Transport, host: address, rewrite: func(out *http.Request) {
		out.Header.Set(clientHeader, c.client)
		out.Header.Set(forwardedHeader, fmt.Sprint(hops, h.Registry.LastChange()))
		if c.visitor {
			out.Header.Set(visitorHeader, "1")
		}
		if site := r.Header[siteHeader]; site != nil { // also if the client's Connection header names it
			out.Header[siteHeader] = site
		}
	}}
}

// withStopGrace returns a context that ends with the request's context, unless that ends because this node stops.
// Then the owner, which keeps running, has until the end of the grace period to respond.
func (h *Handler) withStopGrace(request context.Context) (context.Context, context.CancelCauseFunc) {
	ctx, cancel := context.WithCancelCause(context.WithoutCancel(request))
	unregister := context.AfterFunc(request, func() {
		cause := context.Cause(request)
		if errors.Is(cause, services.ErrShutdown) {
			select {
			case <-h.stopGrace.Done():
			case <-ctx.Done():
			}
		}
		cancel(cause)
	})
	return ctx, func(cause error) {
		unregister()
		cancel(cause)
	}
}
