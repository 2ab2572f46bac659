package objects

// Objects during an outage. Those that a call can make again are reconstructed, and readers of the others wait.

import (
	"context"
	"time"

	"yr/agent/peers"
	"yr/pkg/yr"
	"yr/store"
)

const (
	// transferPause is the time between two attempts to read from a node that does not respond.
	transferPause = 200 * time.Millisecond
	// releaseDelay is how long after this node's return the frames that other nodes have queued for it may still arrive.
	releaseDelay = 5 * time.Second
)

// FailOver stops waiting for the responses of unreachable peers to BORROW, which would hold back all results.
func (t *Table) FailOver(found peers.Reachability) {
	t.references.StopWaiting((*peers.Peer).Unreachable)
	if !found.Worse {
		return
	}
	for _, id := range t.filter(t.AtUnreachablePeer) {
		t.reconstructIfUnreachable(t.Get(id))
	}
}

// AtUnreachablePeer reports whether an object's bytes are only on an unreachable node.
func (t *Table) AtUnreachablePeer(o *Object) bool {
	return onlyAtPeer(o) && t.peers.Get(sourceNode(o)).Unreachable()
}

// reconstructIfUnreachable gives the original up only if the call has all its arguments. o may be nil.
func (t *Table) reconstructIfUnreachable(o *Object) {
	if o != nil && t.AtUnreachablePeer(o) && t.calls.CanReconstruct(o.ID) {
		t.calls.Reconstruct(o, yr.E("get", yr.Unavailable, "node %s is unreachable", sourceNode(o)))
	}
}

// Stalled reports whether an object is being fetched, and the last attempt got no response.
func (t *Table) Stalled(o *Object) bool { return t.transfers.Stalled(o.ID) }

// Copy fails with Unavailable, after a pause, if the source does not respond and is not dead.
func (h fetchHost) Copy(id yr.ID, source store.Source, done func(yr.Place, error)) {
	t, p, reachable := h.t, h.t.peers.Get(source.Node), context.Background()
	if p != nil {
		reachable = p.WhileReachable()
	}
	t.loop.Go(func(ctx context.Context) {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		defer context.AfterFunc(reachable, cancel)()
		place, err := yr.Place{}, reachable.Err()
		if err == nil {
			place, err = t.download(ctx, id, source)
		}
		if err != nil && reachable.Err() != nil {
			err = p.ErrUnreachable()
		}
		t.loop.Do(func() {
			if yr.CodeOf(err) != yr.Unavailable {
				done(place, err)
				return
			}
			t.reconstructIfUnreachable(t.Get(id))
			t.loop.After(transferPause, func() { done(place, err) })
		})
	})
}

func (h fetchHost) Sender(id yr.ID) yr.Node {
	if p := h.t.cachedFor[id]; p != nil {
		return p.Node
	}
	return ""
}

// keepAfterOutage delays the effect of a peer's RELEASE. While this node was unreachable, the peer may have passed the
// reference to a node whose BORROW is still on its way.
func (t *Table) keepAfterOutage(id yr.ID) {
	if !t.peers.AwayWithin(releaseDelay) {
		return
	}
	if o := t.Get(id); o != nil && !t.peers.IsRemote(id) && !t.values.IsValue(o) {
		t.Keep(o)
		t.loop.After(releaseDelay, func() { t.Drop(id) })
	}
}
