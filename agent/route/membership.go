package route

import (
	"time"

	"yr/agent/loop"
	"yr/agent/objects"
	"yr/agent/peers"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

// What all owners do, and in which order, when a peer connects, is restarted or is lost, and when this node is.

// Met takes a new connection to a node. fresh means that its daemon has received none of the earlier frames.
func (r *Router) Met(node yr.Node, incarnation uint64, fresh bool) {
	r.data.Whole(func() {
		// Nodes of version 0.4 use a feature only with the peers that set its flag here.
		r.peers.Connected(node, incarnation, fresh, &wirepb.Greet{
			Tag: r.opt.Tag.String(), Version: r.opt.Version, Recovering: r.loop.Recovering(), Drains: true, Demands: true,
			ExtendedCalls: true, CallControl: true, ForcesKills: true, BorrowerSets: true, Heirs: r.objects.Successors(),
		})
	})
}

func (r *Router) handleGreet(p *peers.Peer, m *wirepb.Greet) error {
	if r.opt.Remember != nil {
		r.opt.Remember(p.Node)
	}
	if err := r.peers.HandleGreet(p, m); err != nil {
		return err
	}
	r.data.Greeted(p.Node, m.GetDrains())
	objects.SendSuccessors(p, r.objects.Successors()...) // some may be newer than this node's handshake
	return r.objects.HandleSuccessors(m.GetHeirs())
}

// Watches reports whether the link to a node must stay connected, because its silence would stop workers.
func (r *Router) Watches(node yr.Node) bool {
	defer r.loop.View().Unlock()
	p := r.peers.Get(node)
	return p != nil && (r.workers.SharesWith(p) || p.Declared())
}

func (r *Router) peerSuspended(p *peers.Peer) {
	r.data.Restarted(p.Node)
	r.workers.PeerSuspended(p)
	r.objects.PeerSuspended(p)
}

// resync implements peers.Options.Resync.
func (r *Router) resync(p *peers.Peer, suspended, recovered bool) {
	r.jobs.ResyncMirrors(p)
	if !suspended { // everything else that this daemon has sent went to the peer's new daemon
		r.workers.Resync(p, suspended, recovered)
		r.objects.ResyncSaved(p)
		r.objects.ResyncLent(p)
		return
	}
	r.capacity.Groups().Rejoin(p.Node)
	r.workers.Resync(p, suspended, recovered)
	r.objects.ResyncBorrowed(p) // first, so that the peer knows which bytes are in its own memory
	r.objects.ResyncLent(p)
	r.instances.Resync(p)
	r.calls.Resync(p)
	r.jobs.ResyncEnds(p)
}

// NodeDead takes the leader's decision that an incarnation of a node is dead.
func (r *Router) NodeDead(node yr.Node, incarnation uint64) {
	r.data.Whole(func() {
		if r.peers.Remove(node, incarnation) {
			r.data.Dead(node)
		}
	})
}

// Forget removes what is left of nodes that ended long ago. It calls forgotten for each, under the lock, so that no
// new work turns to the node meanwhile.
func (r *Router) Forget(departed map[yr.Node]yr.Tag, forgotten func(yr.Node)) {
	r.data.Whole(func() {
		ended := map[yr.Tag]bool{}
		for node, tag := range departed {
			if hasReturned := r.peers.Get(node) != nil && !r.peers.Remove(node, 0); hasReturned {
				continue
			}
			r.data.Forget(node)
			for j := range r.jobs.All() {
				j.ForgetNode(node)
			}
			ended[tag] = !r.peers.IsMember(tag) // its data directory may run under another name
			forgotten(node)
		}
		r.objects.TrimSuccessors(ended)
	})
}

func (r *Router) peerLost(loss *peers.Loss) {
	p, reason, s := loss.Peer, yr.Reason(loss.Cause), r.peerSessions.Before(loss)
	r.data.Lost(p.Node, loss.Cause)
	r.workers.PeerLost(loss)
	loss.FailRequests()
	r.instances.PeerLost(loss)
	r.calls.PeerLost(loss)
	r.capacity.Groups().Lost(p.Node, reason)
	r.objects.PeerLost(loss)
	s.caller.Close()
	s.releaseTargets()
	r.calls.CallerGone(&s.caller)
	s.caller.End()
	for j := range r.jobs.All() {
		j.PeerDone(p)
		if j.Home() == p {
			r.endJob(j, reason)
		} else {
			j.TryFinish()
		}
	}
	r.capacity.Changed()
}

// Isolated is called when the leader is about to declare this node unreachable. Before it returns, the work that other nodes
// could restart is paused.
func (r *Router) Isolated() {
	r.loop.Do(func() {
		r.peers.SetIsolated(true)
		r.fenceIfIsolated()
	})
}

func (r *Router) fenceIfIsolated() {
	if r.peers.Isolated() {
		r.workers.PauseOrphans()
		r.instances.Fence()
	}
}

// Regained is called when the leader gets this node's heartbeats again, without having declared it dead.
func (r *Router) Regained(wasUnreachable bool) {
	r.loop.Do(func() {
		r.peers.SetIsolated(false)
		r.workers.EndPauses(wasUnreachable)
		if wasUnreachable {
			r.peers.SetAway()
			r.instances.ReclaimDurable()
			r.instances.EndExpendable()
			r.capacity.Groups().Reclaim()
		}
	})
}

// failoverInterval is the time between two runs of failOver while a node is unreachable.
const failoverInterval = 100 * time.Millisecond

// failOver takes from unreachable peers what can continue without them, and returns the time until its next run.
// It is repeated, because work can turn to such a peer at any time.
func (r *Router) failOver() time.Duration {
	if wait := r.nextFailover.Sub(r.loop.Now()); wait > 0 {
		return wait
	}
	found := r.peers.CheckReachability()
	if !found.Declared {
		return loop.TickIdle
	}
	r.nextFailover = r.loop.Now().Add(failoverInterval)
	r.objects.FailOver(found)
	r.workers.FailOver()
	r.instances.FailOver()
	r.capacity.Groups().FailOver(func(node yr.Node) bool { return r.peers.Get(node).Unreachable() }, r.workers.UsesBundle)
	for j := range r.jobs.All() {
		j.FinishWithoutUnreachable()
	}
	return failoverInterval
}

// Reborn is called when this node was declared dead and has a new incarnation. No link connects before it returns.
func (r *Router) Reborn(incarnation uint64) {
	r.data.Whole(func() {
		r.peers.SetIsolated(false)
		r.instances.YieldDurable()
		r.instances.EndExpendable()
		r.peers.LoseAll()
		r.workers.EndPauses(true)
		r.data.Reborn(incarnation)
		r.instances.RenewNames()
		r.capacity.Groups().Reincarnated()
	})
}

// Slots takes the leader's slot map.
func (r *Router) Slots(m *yr.SlotMap, incarnation uint64) {
	r.data.Slots(m, incarnation)
	r.loop.Do(func() {
		r.peers.SetMembers(m)
		r.loop.Wake()
	})
}
