package route

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"time"

	"yr/agent/peers"
	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

// A node that is being drained repeatedly asks its peers to take what it has. It is empty when it has no drain blockers.

const drainInterval = 200 * time.Millisecond

type drain struct {
	active    bool
	evict     bool
	nextRound time.Time
}

// Drain sets what the leader wants of this node. A cordoned node takes no new work. A draining one also stops idle
// workers and moves what can move. With evict, it also stops running work, which its owners may restart elsewhere.
func (r *Router) Drain(cordoned, draining, evict bool) {
	r.loop.Do(func() {
		r.drain = drain{active: draining, evict: evict}
		r.capacity.SetCordoned(cordoned || draining)
		r.instances.SetDraining(draining)
		r.capacity.Groups().SetDraining(draining)
		r.data.Drain(draining)
		for p := range r.peers.All() {
			if !draining {
				r.objects.PeerClient(p).CancelDrain()
				r.workers.CancelDrain(p)
			}
		}
		r.tickDrain()
		r.capacity.ReportSoon() // a pool can then request a replacement
	})
}

func (r *Router) tickDrain() {
	if !r.drain.active || r.loop.ShuttingDown() || r.loop.Recovering() || r.loop.Now().Before(r.drain.nextRound) {
		return
	}
	r.drain.nextRound = r.loop.Now().Add(drainInterval)
	r.workers.Drain(r.drain.evict)
	r.instances.Drain()
	r.capacity.Groups().Empty(r.drain.evict)
	for p := range r.peers.All() {
		if p.Greeted() {
			r.workers.RequestVacate(p)
			r.offerObjects(p)
		}
	}
	r.data.MoveStreams(r.streamHomes)
}

func (r *Router) offerObjects(p *peers.Peer) {
	r.objects.PeerClient(p).OfferObjects(func() {
		if r.drain.active {
			r.offerObjects(p)
			r.capacity.ReportSoon()
		}
	})
}

// streamHomes returns the nodes that can take streams now, and connects to the others for the next round.
func (r *Router) streamHomes() map[yr.Node]yr.Tag {
	homes := map[yr.Node]yr.Tag{}
	for _, node := range r.peers.Staying() {
		if p := r.peers.Connect(node); p.Greeted() && !p.Silent() {
			homes[node] = p.Tag()
		}
	}
	return homes
}

// takeOver handles the request of a peer that is being drained.
func (s *Session) takeOver(corr uint64, m *wirepb.HandOver) error {
	s.caller.MarkDrained()
	respond := func(response *wirepb.HandedOver) { s.caller.Send(wire.HandedOver, corr, response) }
	switch {
	case m.GetWorkers():
		respond(&wirepb.HandedOver{Workers: s.r.workers.Vacate(s.caller.Peer)})
	case m.GetInstance() != nil:
		return s.r.instances.TakeOver(m.GetInstance(), func() { respond(&wirepb.HandedOver{}) })
	default:
		s.r.objects.TakeOver(m, respond)
	}
	return nil
}

// DrainBlockers lists everything that depends on this node. The leader adds the key slots.
func (r *Router) DrainBlockers() (list []yr.Remainder) {
	r.data.Whole(func() { list = append(r.workBlockers(math.MaxInt), r.dataBlockers()...) })
	slices.SortFunc(list, yr.Remainder.Compare)
	return list
}

// workBlockers returns the blockers that need no lock of the data system. It may stop after limit of them.
func (r *Router) workBlockers(limit int) (list []yr.Remainder) {
	add := func(blocker yr.Remainder) bool {
		list = append(list, blocker)
		return len(list) < limit
	}
	r.instances.DrainBlockers(add)
	r.workers.DrainBlockers(add)
	if r.calls.BlocksDrain() {
		add(yr.Remainder{What: fmt.Sprintf("unfinished calls (%d)", r.calls.Len())})
	}
	if r.capacity.Groups().Has() {
		add(yr.Remainder{What: "bundles of resource groups"})
	}
	for _, s := range r.sessions {
		// Clients of keys and streams find another node. The daemon's own sessions count through their work.
		if s.role == yr.RoleDriver && !s.caller.Internal && len(list) < limit {
			add(yr.Remainder{
				What:   fmt.Sprintf("program %s (job %s)", cmp.Or(s.command, strconv.Itoa(s.pid)), s.caller.Job.ID),
				Reason: "a driver does not move; wait for its end, or end it",
			})
		}
	}
	return list
}

// dataBlockers returns the objects, streams and large values. It needs both locks.
func (r *Router) dataBlockers() []yr.Remainder {
	list := r.objects.DrainBlockers()
	values, streams := r.data.Left()
	if !r.drain.active || len(r.peers.Staying()) > 0 { // if the whole cluster is being drained, streams have nowhere to go
		list = append(list, streams...)
	}
	if r.drain.active && r.drain.evict { // an eviction does not wait for what has failed to move
		list = slices.DeleteFunc(list, func(blocker yr.Remainder) bool { return blocker.Reason != "" })
	}
	if values > 0 {
		list = append(list, yr.Remainder{What: fmt.Sprintf("large values of keys (%d)", values)})
	}
	return list
}
