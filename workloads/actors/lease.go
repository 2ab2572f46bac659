package actors

import (
	"context"
	"errors"
	"fmt"
	"time"

	"yr/pkg/durable"
	"yr/pkg/yr"
)

// term is this node's lease, and until when no other node can find it ended.
type term struct {
	lease durable.Lease
	until time.Time
}

// member is a node that has a lease. Its record is under that lease, and older than every head that names it.
type member struct {
	Node    yr.Node       `json:"node"`
	Address string        `json:"address"`
	Lease   durable.Lease `json:"lease"`

	life context.Context // ends when the record is seen to be gone
	end  context.CancelFunc
}

// lease is 0 while this node cannot be sure of one.
func (a *Actors) lease() durable.Lease {
	if t := a.term.Load(); time.Until(t.until) > 0 {
		return t.lease
	}
	return 0
}

func (a *Actors) awaitLease(deadline time.Time) (durable.Lease, error) {
	for wait := time.Millisecond; ; wait = min(2*wait, 5*retryPause) {
		if lease := a.lease(); lease != 0 {
			return lease, nil
		}
		if time.Now().After(deadline) || !pause(a.taking, wait) {
			return 0, yr.E("actors", yr.Communication, "node %s does not reach a majority of the masters, so it serves no actors; see `yr nodes`", a.opt.Node)
		}
	}
}

func (a *Actors) keepLease() {
	for wait := time.Duration(0); pause(a.store.life, wait); {
		wait = a.opt.Lease / 5
		if a.renew() != nil {
			wait /= 10
		}
	}
}

func (a *Actors) renew() (err error) {
	ctx, cancel := context.WithTimeout(a.store.life, a.opt.Lease)
	defer cancel()
	next := term{lease: a.term.Load().lease, until: time.Now().Add(a.opt.Lease * 9 / 10)}
	if next.lease != 0 {
		err = a.opt.Records.Renew(ctx, next.lease)
	}
	if next.lease == 0 || errors.Is(err, durable.ErrLeaseGone) {
		a.term.Store(&term{})
		next.lease, err = a.join(ctx)
	}
	if err == nil {
		a.term.Store(&next)
	}
	return err
}

func (a *Actors) join(ctx context.Context) (durable.Lease, error) {
	for _, m := range a.catalog.Load().members {
		if m.Node == a.opt.Node && m.Address == a.opt.Address { // a daemon that crashed: nobody needs to wait for it
			_ = a.opt.Records.Revoke(ctx, m.Lease)
		}
	}
	lease, err := a.opt.Records.Grant(ctx, a.opt.Lease)
	if err != nil {
		return 0, err
	}
	w := asJSON(fmt.Sprint(membersPrefix, lease), member{Node: a.opt.Node, Address: a.opt.Address, Lease: lease})
	w.Lease = lease
	if err = a.store.write(w); err == nil {
		_, err = a.refresh()
	}
	return lease, err
}

func (a *Actors) leave(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	if t := a.term.Swap(&term{}); t.lease != 0 {
		_ = a.opt.Records.Revoke(ctx, t.lease) // or it runs out
	}
}
