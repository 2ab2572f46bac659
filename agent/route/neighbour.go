package route

import (
	"context"
	"time"

	"google.golang.org/protobuf/proto"

	"yr/agent/data"
	"yr/agent/recovery"
	"yr/agent/remote"
	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

// neighbour is another node as far as this one deals with it: workers that
// either runs for the other, references that either has there, instances that live there.
type neighbour struct {
	r    *Router
	node yr.Node
	tag  yr.Tag // zero: not heard yet
	link *linkConn
	life uint64   // its incarnation; 0: not met yet
	peer *Session // what the node holds and has bound here

	workers   remote.Workers[*worker] // that it runs for this node
	relays    map[uint32]*worker
	calls     map[yr.ID]*call     // sent there
	instances map[yr.ID]*instance // bound there
	numbers   uint32              // of the last bound instance
	requests  map[uint64]func(h wire.Header, body []byte, err error)
	corr      uint64
	sent      recovery.Answers // results of calls that it forwarded, in case it forgets them
	limbo     bool             // its daemon was restarted; whether it remembers us is not known yet
	untold    bool             // it waits to be told what it had here, which this restarted daemon is still finding out
	drain     neighbourDrain
}

// neighbour finds or makes what is known of a node.
func (r *Router) neighbour(node yr.Node) *neighbour {
	n := r.neighbours[node]
	if n == nil {
		n = &neighbour{r: r, node: node}
		r.neighbours[node] = n
		n.clear()
	}
	return n
}

// clear makes n what it is before anything was said.
func (n *neighbour) clear() {
	r := n.r
	id := r.opt.Tag.NewID()
	n.link = newLinkConn(r.opt.Cluster.Link(n.node))
	n.peer = &Session{r: r, conn: n.link, link: n.link, id: id, prefix: id.Prefix(), role: yr.RoleNode, targets: make([]target, 1), node: n}
	n.peer.holder = r.names.Join(id, "")
	n.workers, n.relays = remote.Workers[*worker]{}, make(map[uint32]*worker)
	n.calls, n.instances = make(map[yr.ID]*call), make(map[yr.ID]*instance)
	n.requests = make(map[uint64]func(wire.Header, []byte, error))
	n.drain = neighbourDrain{}
	n.limbo, n.untold, n.sent = false, false, recovery.Answers{}
}

// meet is for a node that listens from now on.
func (n *neighbour) meet() {
	n.link.meet()
	n.r.data.Linked(n.node, *n.link.link.Load())
}

func (n *neighbour) queue(add func(dst []byte) []byte) { n.peer.queue(add) }

// request sends a frame that is answered with the same correlation number.
func (n *neighbour) request(add func(dst []byte, corr uint64) []byte, answer func(h wire.Header, body []byte, err error)) {
	corr := n.expect(answer)
	n.queue(func(dst []byte) []byte { return add(dst, corr) })
}

// expect is the correlation number for a frame that will be answered.
func (n *neighbour) expect(answer func(h wire.Header, body []byte, err error)) uint64 {
	n.corr++
	n.requests[n.corr] = answer
	return n.corr
}

// Met is told that a node is there, in its life of that incarnation. fresh: it
// knows nothing of what was said before.
func (r *Router) Met(node yr.Node, incarnation uint64, fresh bool) {
	r.data.Whole(func() {
		n := r.neighbour(node)
		n.life = incarnation
		if !fresh && (n.link.met || n.limbo) {
			return
		}
		if n.link.met || n.limbo {
			n.suspend()
		}
		g := &wirepb.Greet{Tag: r.opt.Tag.String(), Version: r.opt.Version, Recovering: r.recovery != nil, Drains: true, Heirs: r.drain.heirs}
		n.link.greet(r.opt.Cluster.Link(node), wire.AppendMessage(nil, wire.Greet, 0, g))
		if !n.limbo {
			n.meet()
		}
		n.peer.touch()
	})
}

// FromNode handles a chunk of whole frames of another node: in one turn, as far as they are for one owner.
func (r *Router) FromNode(node yr.Node, frames []byte) (err error) {
	for len(frames) > 0 && err == nil {
		var rest []byte
		take := func(wanted func(wire.Type) bool) {
			// Otherwise it was said in a life that has ended since: the node's, or this one's.
			if n := r.neighbour(node); n.link.met || n.limbo {
				rest, err = wire.While(frames, wanted, n.frame)
			}
		}
		switch t := wire.TypeOf(frames); {
		case data.FromPeer(t):
			rest, err = r.data.FromNode(node, frames)
		case t == wire.Greet: // it may end a life
			r.data.Whole(func() { take(func(t wire.Type) bool { return t == wire.Greet }) })
		default:
			r.turn(func() { take(func(t wire.Type) bool { return t != wire.Greet && !data.FromPeer(t) }) })
		}
		frames = rest
	}
	if err != nil {
		r.opt.Log.Error().Err(err).Str("node", string(node)).Msg("a node sent what it may not")
	}
	return err
}

// frame handles one frame of another node.
//
// hot: once per frame.
func (n *neighbour) frame(h wire.Header, body []byte) error {
	r := n.r
	switch h.Type {
	case wire.Relay:
		return n.relay(h.Flags, body)
	case wire.ResultType:
		if h.Flags&wire.Item != 0 {
			return n.callItem(body)
		}
		return n.callResult(body)
	case wire.ObjectType:
		return n.object(body)
	case wire.Borrow:
		return n.borrowed(body)
	case wire.Lent:
		return n.lent(body)
	case wire.Forget:
		return n.forget(body)
	case wire.PutType:
		return n.announced(h.Flags, body)
	case wire.CallType, wire.Taken, wire.Release, wire.Get, wire.Ping, wire.Pong, wire.Bind, wire.Kill, wire.Lookup, wire.Cancel, wire.GroupAsk:
		return n.peer.frame(h, body)
	case wire.Done, wire.Found, wire.GroupAnswer, wire.Reserved, wire.HandedOver:
		if answer := n.requests[h.Corr]; answer != nil {
			delete(n.requests, h.Corr)
			answer(h, body, nil)
		} else if h.Type == wire.Reserved {
			return decoded(h, body, &wirepb.Reserved{}, func(m *wirepb.Reserved) error { return r.groups.Told(n.node, m) })
		}
		return nil
	}
	return r.fromNodeRare(n, h, body)
}

func (r *Router) fromNodeRare(n *neighbour, h wire.Header, body []byte) error {
	switch h.Type {
	case wire.Greet:
		return decoded(h, body, &wirepb.Greet{}, n.greeted)
	case wire.Hire:
		return decoded(h, body, &wirepb.Hire{}, n.hire)
	case wire.Hired:
		return decoded(h, body, &wirepb.Hired{}, n.hired)
	case wire.Dismiss:
		return decoded(h, body, &wirepb.Dismiss{}, n.dismiss)
	case wire.Gone:
		return decoded(h, body, &wirepb.Gone{}, n.gone)
	case wire.Instance:
		return decoded(h, body, &wirepb.InstanceEvent{}, n.event)
	case wire.JobEnd:
		return decoded(h, body, &wirepb.JobEnd{}, n.endJob)
	case wire.JobEnded:
		return decoded(h, body, &wirepb.JobEnd{}, n.jobEnded)
	case wire.JobKept:
		return decoded(h, body, &wirepb.JobInfo{}, n.jobKept)
	case wire.Reserve:
		return decoded(h, body, &wirepb.Reserve{}, func(m *wirepb.Reserve) error { return n.reserve(h.Corr, m) })
	case wire.Unreserve:
		return decoded(h, body, &wirepb.Unreserve{}, func(m *wirepb.Unreserve) error { return r.groups.Unreserve(n.node, m) })
	case wire.Kept:
		return decoded(h, body, &wirepb.KeptWorker{}, n.kept)
	case wire.Wanted:
		return decoded(h, body, &wirepb.WantedWorker{}, n.wanted)
	case wire.Resumed:
		return decoded(h, body, &wirepb.ResumedWorker{}, n.resumed)
	case wire.HandOver:
		return decoded(h, body, &wirepb.HandOver{}, func(m *wirepb.HandOver) error { return n.handOver(h.Corr, m) })
	case wire.Heirs:
		return decoded(h, body, &wirepb.Heirs{}, func(m *wirepb.Heirs) error { return r.heardOfHeirs(m.GetHeirs()) })
	case wire.Reunited:
		r.rejoined(n)
		return nil
	}
	return yr.E("link", yr.FrameMalformed, "frame type %d is not one that a node may send", h.Type)
}

func (n *neighbour) greeted(m *wirepb.Greet) error {
	tag, err := yr.ParseTag(m.GetTag())
	if err != nil {
		return yr.Wrap("greet", yr.FrameMalformed, err)
	}
	n.tag = tag
	n.r.tagged[tag] = n
	n.r.remember(n)
	switch {
	case m.GetRecovering() && n.r.recovery != nil:
		n.untold = true
		n.r.soon()
	case n.limbo && m.GetRecovering():
		n.rejoin()
	case n.limbo:
		n.r.lose(n, yr.E("node "+string(n.node), yr.Communication, "the daemon of node %s was restarted", n.node))
		n.meet()
	case m.GetRecovering(): // it waits to hear that there is nothing to tell
		n.queue(func(dst []byte) []byte { return wire.AppendEmpty(dst, wire.Reunited, 0) })
	}
	return n.knowsDrains(m)
}

// reach finds the neighbour with a tag, asking the leader if need be. then runs
// in a turn of the router, now or later.
func (r *Router) reach(tag yr.Tag, then func(n *neighbour, err error)) {
	if n := r.tagged[tag]; n != nil {
		then(n, nil)
		return
	}
	if r.opt.Cluster == nil || tag == r.opt.Tag || tag == (yr.Tag{}) {
		then(nil, errNowhere)
		return
	}
	found := func(node yr.Node) *neighbour {
		n := r.neighbour(node)
		n.tag = tag
		r.tagged[tag] = n
		return n
	}
	if node, ok := r.opt.Cluster.Tagged(tag); ok {
		then(found(node), nil)
		return
	}
	r.background(func(ctx context.Context) {
		node, err := r.opt.Cluster.Locate(ctx, tag)
		r.turn(func() {
			if err != nil {
				then(nil, err)
				return
			}
			then(found(node), nil)
		})
	})
}

var errNowhere = yr.E("find", yr.ObjectNotFound, "no node of this cluster made it")

// background runs f outside the lock, until the router closes.
func (r *Router) background(f func(ctx context.Context)) {
	if r.ctx.Err() != nil {
		return
	}
	r.wg.Go(func() { f(r.ctx) })
}

// later runs f in a turn after some time, unless the router closes before.
func (r *Router) later(d time.Duration, f func()) {
	r.background(func(ctx context.Context) {
		select {
		case <-ctx.Done():
		case <-time.After(d):
			r.turn(f)
		}
	})
}

// NodeDead is told that the leader gave up a node's life: nothing that it had will
// come back, and its work may be done by others.
func (r *Router) NodeDead(node yr.Node, incarnation uint64) {
	r.data.Whole(func() {
		n := r.neighbours[node]
		if n == nil || n.life > incarnation {
			return
		}
		// First of all it is nobody's neighbour any more: what its loss leads to may ask for it again.
		delete(r.neighbours, node)
		if n.tag != (yr.Tag{}) {
			delete(r.tagged, n.tag)
		}
		r.lose(n, yr.E("node "+string(node), yr.Communication, "node %s was lost", node))
		r.data.Dead(node)
	})
}

// Isolated is told that the leader has not heard of this node for so long that it
// will give it up, and others may then do its work. What they could do is stopped
// before it returns: workers for nodes that do not hear this one either. Where the
// link is alive nothing happens: its node knows better.
func (r *Router) Isolated() {
	r.turn(func() {
		r.isolated = true
		r.endCutOff()
	})
}

// Regained is told that the leader hears of this node again, and never gave it up.
func (r *Router) Regained() { r.turn(func() { r.isolated = false }) }

// endCutOff ends the workers that others may be starting anew by now.
func (r *Router) endCutOff() {
	for _, w := range r.workers {
		if w.relay != nil && (w.relay.owner == nil || w.relay.owner.silent()) {
			r.endWorker(w, "its node has lost touch with the cluster")
		}
		if w.in != nil && w.in.keep != nil {
			r.endWorker(w, "its node has lost touch with the cluster, which makes it anew elsewhere")
		}
	}
}

// Reborn is told that this node was given up and has a new life in the cluster:
// whatever it shared with others is gone. No link meets in the new life before it returns.
func (r *Router) Reborn(incarnation uint64) {
	r.data.Whole(func() {
		r.isolated = false
		for _, in := range r.instances {
			r.surrender(in)
		}
		for _, n := range r.neighbours {
			r.lose(n, yr.E("node "+string(n.node), yr.Communication, "this node, %s, was given up by the cluster's leader for a while", r.opt.Node))
		}
		r.data.Reborn(incarnation)
		r.renewNames()
	})
}

// lose undoes everything that was shared with a node.
func (r *Router) lose(n *neighbour, cause error) {
	r.opt.Log.Warn().Str("node", string(n.node)).Err(cause).Msg("a node is lost")
	text := yr.Reason(cause)
	old := *n
	n.clear() // what follows may speak to the node's successor
	r.data.Lost(n.node, cause)
	r.requests.Withdraw(func(q workerRequest) bool { return q.from == n })

	for _, w := range old.workers.All() {
		r.remoteWorkerGone(w, text, 0, false)
	}
	for _, w := range old.relays {
		w.relay.owner = nil
		r.endWorker(w, text)
	}
	for _, answer := range old.requests {
		answer(wire.Header{}, nil, cause)
	}
	for _, in := range old.instances {
		if !r.suspendRemote(in, old.calls, cause) {
			r.remoteInstanceLost(in, cause)
		}
	}
	for _, c := range old.calls {
		r.forwardedLost(c, cause)
	}
	r.groups.Lost(n.node, text)
	if old.drain.asked {
		r.redirect(n)
	}
	r.referencesLost(n, cause)
	old.peer.closed = true
	for _, t := range old.peer.targets {
		if t.in != nil {
			delete(t.in.real().watchers, old.peer)
		}
	}
	r.orphan(old.peer)
	old.peer.holder.End()
	for _, j := range r.jobs {
		delete(j.nodes, n)
		if j.home == n {
			r.endJob(j, text)
		}
		r.jobMayEnd(j)
	}
	r.hungry = true
}

// decoded hands a message of a frame to the function that takes it.
func decoded[M proto.Message](h wire.Header, body []byte, m M, take func(M) error) error {
	if err := wire.DecodeMessage(h.Type, body, m); err != nil {
		return err
	}
	return take(m)
}
