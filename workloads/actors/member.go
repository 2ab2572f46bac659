package actors

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"yr/pkg/durable"
	"yr/pkg/retry"
	"yr/pkg/yr"
)

// This node's member record in the catalog, and the handover of its actors during a drain.

// memberVersion tells nodes of version 0.4 that this member starts tasks, sweeps histories and knows member.Spare.
const memberVersion = 2

// member is a node that runs actors. Its record is attached to its lease, and is older than every head that names the lease.
type member struct {
	Node     yr.Node       `json:"node"`
	Address  string        `json:"address"`
	Lease    durable.Lease `json:"lease"`
	Draining bool          `json:"leaving,omitempty"` // the node gets only actors that no other node can run
	Version  int           `json:"version,omitempty"`
	Spare    bool          `json:"spare,omitempty"` // see Options

	ctx    context.Context // ends when the record disappears from the catalog
	cancel context.CancelFunc
}

// lease returns the lease under which this node is a member, or 0 if the lease may have expired.
func (a *Actors) lease() durable.Lease {
	if lease := a.opt.ValidLease(0); uint64(lease) == a.joined.Load() {
		return lease
	}
	return 0
}

func (a *Actors) awaitLease(deadline time.Time) (durable.Lease, error) {
	backoff := retry.Backoff{Min: time.Millisecond, Max: 5 * retryDelay}
	for {
		if lease := a.lease(); lease != 0 {
			return lease, nil
		}
		if time.Now().After(deadline) || !backoff.Sleep(a.accepting) {
			return 0, yr.E("actors", yr.Communication, "node %s does not reach a majority of the masters, so it serves no actors; see `yr nodes`", a.opt.Node)
		}
	}
}

// membershipLoop keeps this node's record current, and hands over its actors during a drain. The handover has its own
// goroutine, because it waits for actors, which may be waiting for this loop to renew the membership.
func (a *Actors) membershipLoop() {
	var handover errgroup.Group
	handover.SetLimit(1)
	defer func() { _ = handover.Wait() }()
	handoverBegan := false // in the present drain
	for written := (member{}); a.accepting.Err() == nil; {
		changed, again := a.opt.Changed(), (<-chan time.Time)(nil)
		if err := a.join(&written); err != nil || written.Draining {
			again = time.After(5 * retryDelay)
		}
		if first := !handoverBegan; !written.Draining {
			handoverBegan = false
		} else if handover.TryGo(func() error { a.drainStep(first); return nil }) {
			handoverBegan = true
		}
		select {
		case <-a.accepting.Done():
		case <-changed:
		case <-again:
		}
	}
}

// drainStep hands over the movable actors. The first step of a drain prepares the nodes that will receive them.
func (a *Actors) drainStep(first bool) {
	if first {
		a.warmUp(a.accepting, a.catalog.Load(), a.movable())
	}
	if a.opt.Draining() { // the drain may have been cancelled meanwhile
		a.handOver()
	}
}

func (a *Actors) join(written *member) (err error) {
	ctx, cancel := context.WithTimeout(a.accepting, storeTimeout)
	defer cancel()
	m := member{Node: a.opt.Node, Address: a.opt.Address, Draining: a.opt.Draining(), Version: memberVersion, Spare: a.opt.Spare}
	if m.Lease, err = a.opt.Lease(ctx); err != nil || m.Lease == written.Lease && m.Draining == written.Draining {
		return err
	}
	w := asJSON(memberKey(m.Lease), m)
	w.Lease = m.Lease
	if err = a.store.write(w); err == nil {
		_, err = a.refresh()
	}
	if err == nil {
		*written = m
		a.joined.Store(uint64(m.Lease))
	}
	return err
}

func memberKey(lease durable.Lease) string { return fmt.Sprint(membersPrefix, lease) }

// leave frees all actors of this node at once.
func (a *Actors) leave(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	if lease := a.joined.Swap(0); lease != 0 {
		_ = durable.Delete(ctx, a.opt.Records, memberKey(durable.Lease(lease))) // on failure, the record expires with the lease
	}
}

// movable returns the local activations that a node which is not draining could take over.
func (a *Actors) movable() []*activation { return a.movableIn(a.catalog.Load()) }

func (a *Actors) movableIn(c *catalog) []*activation {
	a.mu.Lock()
	all := slices.Collect(maps.Values(a.active))
	a.mu.Unlock()
	return slices.DeleteFunc(all, func(act *activation) bool {
		t := c.types[yr.Actor{System: act.System, Name: act.typeName}]
		if t == nil || act.pooled() || !t.Durable { // the state exists only in this node's memory
			return true
		}
		m := c.choose(act.Actor, t)
		return m == nil || m.Draining || m.Node == a.opt.Node
	})
}

// handOver closes the mailboxes of movable actors, and releases each actor once its mailbox is empty. Callers retry until then, which
// preserves their order.
func (a *Actors) handOver() {
	var saving errgroup.Group
	saving.SetLimit(256)
	for _, act := range a.movable() {
		saving.Go(func() error {
			a.mu.Lock()
			act.rejecting = true
			a.mu.Unlock()
			act.releaseWhenIdle()
			return nil
		})
	}
	_ = saving.Wait()
}
