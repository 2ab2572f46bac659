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
	// forwardedHeader has how many nodes have passed a request on, and the last change of functions that they knew of.
	forwardedHeader = "X-Yr-Forwarded"
	maxHops         = 3

	takeoverTimeout = 20 * time.Second // an owner that is not reached has lost its lease by then, unless it lives
	takeoverPause   = 200 * time.Millisecond
	watchEvery      = time.Second
)

// forward admits a request and has it answered by the node that has the function's queue, unless that is this one.
func (d *Door) forward(w http.ResponseWriter, r *http.Request, c *call) (answered bool, err error) {
	if err := d.admit(r, c); err != nil {
		return false, err
	}
	d.trace(c)
	table, hops := d.Services.Owners(), 0
	if count, change, ok := strings.Cut(first(r.Header, forwardedHeader), " "); ok {
		hops, _ = strconv.Atoi(count)
		revision, _ := strconv.ParseUint(change, 10, 64)
		d.Registry.CatchUp(r.Context(), durable.Revision(revision))
		table.Invalidate(c.asked.Draft())
		delete(r.Header, forwardedHeader)
	}
	for now := c.begun; ; now = time.Now() {
		owner := table.Lookup(c.asked.Draft(), now)
		if owner.Node == d.Node || hops >= maxHops {
			return false, nil
		}
		switch err := d.passTo(w, r, owner, hops+1); {
		case err == nil:
			return true, nil
		case r.Context().Err() != nil:
			return false, services.CallerGone.Errorf("the caller has gone")
		case !errors.Is(err, errNotReached):
			return false, unreachable.Errorf("node %s was lost while it had the request, which may have run: %v. Call again if that does no harm", owner.Node, err)
		case now.Sub(c.begun) > takeoverTimeout || !retry.Sleep(r.Context(), takeoverPause):
			return false, unreachable.Errorf("node %s has the queue of %s and is %v; the request did not run. See `yr nodes`", owner.Node, c.asked, err)
		}
		table.Invalidate(c.asked.Draft())
	}
}

// passTo waits for an owner's answer as long as the owner has its lease.
func (d *Door) passTo(w http.ResponseWriter, r *http.Request, owner ownership.Owner, hops int) error {
	ctx, cancel := context.WithCancelCause(r.Context())
	defer cancel(nil)
	defer time.AfterFunc(watchEvery, func() {
		for retry.Sleep(ctx, watchEvery) {
			if d.Services.Member().LeaseExpired(ctx, owner.Lease) {
				cancel(errors.New("it has fallen silent"))
			}
		}
	}).Stop()
	return d.pass(ctx, w, r, hop{over: d.nodes, host: owner.Address, send: func(out *http.Request) {
		out.Header.Set(forwardedHeader, fmt.Sprint(hops, d.Registry.LastChange()))
	}})
}
