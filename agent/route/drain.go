package route

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"yr/agent/drain"
	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

// A node that is being emptied: it asks the others again and again to take what it has, and
// says what is left. They take objects in inherit.go and move instances in move.go; streams
// are moved by agent/streams.

// drainEvery is how often they are asked.
const drainEvery = 200 * time.Millisecond

// nodeDrain is what is asked of this node, and what is left of the drains of others.
type nodeDrain struct {
	draining, end bool
	next          time.Time   // of the next round
	slots         *yr.SlotMap // the last one
	heirs         []string    // as in wirepb.Heirs: that this node is, or has borrowed from
}

// neighbourDrain is what a drain, of this node or the other, has to do with one life of a daemon.
type neighbourDrain struct {
	greeted, knows bool // the frames of a drain
	asked          bool // it is, or was, being drained

	objects      drain.Objects
	told, asking bool              // about the workers that run here for it
	stay         map[uint32]string // why their instances do
}

// Drain keeps new work away from this node (cordoned), or no longer. draining: what
// is idle here ends, and what can move does. end: what still runs is ended too; what can be
// recovered is recovered elsewhere by whoever owns it.
func (r *Router) Drain(cordoned, draining, end bool) {
	r.turn(func() {
		r.node.Cordoned = cordoned || draining
		r.data.Drain(draining)
		r.hungry = true
		if !draining {
			for _, n := range r.neighbours {
				n.drain.objects, n.drain.stay = drain.Objects{}, nil
			}
		}
		r.drain.draining, r.drain.end, r.drain.next = draining, end, time.Time{}
		r.tickDrain()
	})
}

// tickDrain makes a round.
func (r *Router) tickDrain() {
	if !r.drain.draining || r.closing || r.recovery != nil || r.now.Before(r.drain.next) {
		return
	}
	r.drain.next = r.now.Add(drainEvery)
	end := r.drain.end
	for _, w := range r.workers {
		switch {
		case w.relay != nil && (end || w.relay.idle()), w.pool != nil && w.host == nil && (end || w.load.Len() == 0),
			w.in != nil && w.host == nil && end:
			w.endCode = yr.InstanceEvicted
			r.moveOut(w, "its node is being drained")
		}
	}
	for _, in := range r.instances {
		if r.rooted(in) == "" {
			r.beginMove(in)
		}
	}
	r.groups.Empty(end)
	for _, n := range r.neighbours {
		if n.drain.knows {
			n.offerWorkers()
			n.offerObjects()
		}
	}
	r.data.MoveStreams(r.streamHomes)
}

// staying are the other nodes that are not being drained.
func (r *Router) staying() (nodes []yr.Node) {
	if m := r.drain.slots; m != nil {
		for i := range m.Nodes {
			if at := &m.Nodes[i]; at.ID != "" && at.ID != r.opt.Node && at.State != "draining" {
				nodes = append(nodes, at.ID)
			}
		}
	}
	return nodes
}

// streamHomes are the nodes that streams can go to. Those that were not met yet are from now on.
func (r *Router) streamHomes() map[yr.Node]yr.Tag {
	homes := map[yr.Node]yr.Tag{}
	for _, node := range r.staying() {
		if n := r.neighbour(node); n.drain.greeted && !n.silent() {
			homes[node] = n.tag
		}
	}
	return homes
}

// knowsDrains takes what a GREET says of drains.
func (n *neighbour) knowsDrains(m *wirepb.Greet) error {
	n.drain.greeted, n.drain.knows = true, m.GetDrains()
	n.r.data.Greeted(n.node, m.GetDrains())
	n.tellHeirs(n.r.drain.heirs) // some may be later than this node's own GREET
	return n.r.heardOfHeirs(m.GetHeirs())
}

// offer sends a HAND_OVER, behind the results that are on their way to the node. then is not
// called if the node is lost.
func (n *neighbour) offer(m *wirepb.HandOver, then func(*wirepb.HandedOver)) {
	corr := n.expect(func(h wire.Header, body []byte, err error) {
		answer := &wirepb.HandedOver{}
		if err == nil && wire.DecodeMessage(h.Type, body, answer) == nil {
			then(answer)
		}
	})
	n.r.references.WhenAnswered(func() {
		if n.drain.knows { // else another daemon is there by now
			n.queue(func(dst []byte) []byte { return wire.AppendMessage(dst, wire.HandOver, corr, m) })
		}
	})
}

// offerWorkers asks the node to do without the workers that run here for it.
func (n *neighbour) offerWorkers() {
	d := &n.drain
	if d.asking || d.told && len(n.relays) == 0 {
		return
	}
	d.asking, d.told = true, true
	n.offer(&wirepb.HandOver{Workers: true}, func(m *wirepb.HandedOver) { d.asking, d.stay = false, m.GetWorkers() })
}

// offerObjects asks the node to take the next of the objects that are held for it.
func (n *neighbour) offerObjects() {
	list := n.drain.objects.Next(n.held)
	if len(list) == 0 {
		return
	}
	n.offer(&wirepb.HandOver{Objects: packed(list)}, func(m *wirepb.HandedOver) {
		n.drain.objects.Answered(wire.IDs(m.GetObjects()).List(), m.GetReason())
		if n.r.drain.draining && len(m.GetObjects()) > 0 {
			n.offerObjects()
			n.r.kick()
		}
	})
}

// handOver takes a HAND_OVER frame.
func (n *neighbour) handOver(corr uint64, m *wirepb.HandOver) error {
	n.drain.asked = true
	peer := n.peer // closed if the node is lost meanwhile
	answer := func(a *wirepb.HandedOver) {
		peer.queue(func(dst []byte) []byte { return wire.AppendMessage(dst, wire.HandedOver, corr, a) })
	}
	if m.GetWorkers() {
		answer(&wirepb.HandedOver{Workers: n.vacate()})
		return nil
	}
	if kept := m.GetInstance(); kept != nil {
		return n.adopt(kept, func() { answer(&wirepb.HandedOver{}) })
	}
	n.r.inherit(wire.IDs(m.GetObjects()).List(), answer)
	return nil
}

// handedOver reports whether no object, value or stream depends on this node. An eviction does not
// wait for what has failed to move. It needs a turn of the whole node.
func (r *Router) handedOver() bool {
	values, streams := r.data.Left()
	if !r.drain.draining {
		return values == 0 && len(streams) == 0 && !r.lends()
	}
	return values == 0 && !slices.ContainsFunc(r.dataLeft(streams), func(left yr.Remainder) bool { return !r.drain.end || left.Reason == "" })
}

func (r *Router) lends() bool {
	for _, n := range r.neighbours {
		if n.peer.holder.Owned()+n.peer.holder.Borrowed() > 0 {
			return true
		}
	}
	return false
}

// Remainders are what keeps this node from being empty, but for calls.
func (r *Router) Remainders() (list []yr.Remainder) {
	r.data.Whole(func() { list = r.remainders() })
	return list
}

func (r *Router) remainders() []yr.Remainder {
	values, streams := r.data.Left()
	list := append(r.dataLeft(streams), r.instancesLeft()...)
	for _, s := range r.sessions {
		if s.drives() {
			list = append(list, yr.Remainder{
				What: fmt.Sprintf("program %s (job %s)", cmp.Or(s.command, itoa(s.pid)), s.job.id), Reason: "a driver does not move; wait for its end, or end it",
			})
		}
	}
	if values > 0 {
		list = append(list, yr.Remainder{What: fmt.Sprintf("large values of keys (%d)", values)})
	}
	slices.SortFunc(list, yr.Remainder.Compare)
	return list
}

// tooOld is why nothing is asked of a node.
func tooOld(node yr.Node) string {
	return fmt.Sprintf("node %s runs a version of yr that takes nothing over; upgrade it first", node)
}

// dataLeft are the objects, by the node that refers to them, and the streams.
func (r *Router) dataLeft(streams []yr.Remainder) (list []yr.Remainder) {
	for _, n := range r.neighbours {
		var count, size uint64
		var largest drain.Object
		for object := range n.drain.objects.Left(n.held) {
			count, size = count+1, size+object.Size
			if count == 1 || object.Size > largest.Size {
				largest = object
			}
		}
		if count == 0 {
			continue
		}
		left := yr.Remainder{What: "object " + largest.ID.String(), Reason: n.drain.objects.Reason}
		if count > 1 {
			left.What += fmt.Sprintf(" and %d more", count-1)
		}
		left.What += fmt.Sprintf(" (%d bytes) for node %s", size, n.node)
		if n.drain.greeted && !n.drain.knows {
			left.Reason = tooOld(n.node)
		}
		list = append(list, left)
	}
	if len(r.staying()) == 0 { // the whole cluster is being emptied: as for keys, there is nothing to wait for
		return list
	}
	return append(list, streams...)
}

// instancesLeft are those that run here, or are at home here.
func (r *Router) instancesLeft() (list []yr.Remainder) {
	for _, in := range r.instances {
		left := yr.Remainder{What: "instance " + in.label() + " (" + lastName(in.class) + ")"}
		if !in.state.Ended() && in.state != yr.StateExiting {
			left.Reason = cmp.Or(r.rooted(in), in.move.Reason)
		}
		list = append(list, left)
	}
	for _, n := range r.neighbours {
		for number, w := range n.relays {
			if w.relay.instance.IsZero() {
				continue
			}
			left := yr.Remainder{What: "instance " + w.relay.instance.String() + " (" + w.class() + ")", Reason: n.drain.stay[number]}
			if n.drain.greeted && !n.drain.knows {
				left.Reason = tooOld(n.node)
			}
			list = append(list, left)
		}
	}
	return list
}

// KeysHeld counts the keys whose home is this node, and the large values in its memory.
func (r *Router) KeysHeld() (keys, values int) {
	r.data.Whole(func() { keys, values = r.data.Held() })
	return keys, values
}
