package streams

// Nodes that do not respond. Their links and endpoints stay as they are, so nothing is lost when they return,
// but no request waits for them beyond its timeout.

import (
	"maps"
	"slices"
	"time"

	"yr/pkg/wire"
	"yr/pkg/yr"
	"yr/stream"
)

const (
	// responseGrace is how long after a request's timeout the response of a home may arrive, unless that home is
	// known to be unreachable.
	responseGrace = 2 * time.Second
	// homeTimeout bounds the requests that have no timeout of their own, such as opening and closing.
	homeTimeout = 30 * time.Second
)

// SetMembers applies the nodes of a new slot map.
func (n *Node) SetMembers(members []yr.SlotNode) {
	n.setPermanent(members)
	reachable, unreachable := map[yr.Tag]bool{}, map[yr.Tag]yr.Node{}
	down := map[yr.Node]bool{}
	for i := range members {
		switch m := &members[i]; {
		case m.ID == "":
		case m.Unreachable():
			unreachable[m.Tag], down[m.ID] = m.ID, true
		default:
			if len(reachable) == 0 {
				n.adopts = m.Tag == n.opt.Tag
			}
			reachable[m.Tag] = true
		}
	}
	mayHaveOrphans := n.reachable == nil || n.adopts && !maps.Equal(reachable, n.reachable)
	n.reachable, n.unreachable, n.down = reachable, unreachable, down
	for node := range down {
		if p := n.peers[node]; p != nil && p.unreachable() {
			p.stopWaiting()
		}
	}
	if mayHaveOrphans {
		n.adoptOrphans()
	}
}

func (p *Peer) unreachable() bool {
	n := p.client.n
	return n.down[p.node] && p.node != n.opt.Node
}

// stopWaiting fails the requests to an unreachable node, and fails its replicated streams over.
func (p *Peer) stopWaiting() {
	for _, e := range p.remote {
		if e.failover != nil {
			e.reconnect(errUnreachable(e.key, p.node))
		}
	}
	for _, corr := range slices.Sorted(maps.Keys(p.expire)) {
		p.expire[corr]()
	}
}

func errUnreachable(k stream.Key, node yr.Node) error {
	return yr.E("stream "+k.Name, yr.Unavailable, "its node, %s, does not respond; try again later; %s", node, yr.GiveUpAdvice(node))
}

// expectDone returns the number for a request that STREAM_DONE answers. then gets the code Unavailable if the node
// becomes unreachable or homeTimeout passes. If such a request succeeds after all, undo is called unless it is nil.
func (p *Peer) expectDone(k stream.Key, then func(number uint64, err error), undo func()) (corr uint64) {
	var stop func()
	finish := func(number uint64, err error) {
		stop()
		delete(p.expire, corr)
		then(number, err)
	}
	corr = p.link.Expect(func(_ wire.Header, body []byte, err error) {
		number, err := decodeDone(body, err)
		if p.expire[corr] != nil {
			finish(number, err)
		} else if err == nil && undo != nil {
			undo()
		}
	})
	timeout := homeTimeout
	if p.unreachable() {
		timeout = 0
	}
	p.expire[corr] = func() { finish(0, errUnreachable(k, p.node)) }
	stop = p.client.n.schedule(timeout, p.expire[corr])
	return corr
}

// decodeDone reads a STREAM_DONE, unless the link has failed.
func decodeDone(body []byte, linkErr error) (uint64, error) {
	if linkErr != nil {
		return 0, linkErr
	}
	return wire.DecodeStreamDone(body)
}

// freeSubscription lets a new consumer replace one on an unreachable node, if the subscription outlives its consumer.
func (n *Node) freeSubscription(k stream.Key, e *wire.Endpoint) error {
	if len(n.down) == 0 || e.Resumed {
		return nil
	}
	for _, end := range n.Ends(k) {
		c, ok := end.Peer.(*Client)
		if !ok || c.peer == nil || !c.peer.unreachable() || end.Consumer == nil || end.Consumer.Name() != string(e.Name) {
			continue
		}
		if !end.Consumer.Resumable() {
			return yr.E("subscribe "+string(e.Name)+" to stream "+k.Name, yr.Unavailable,
				"its consumer is on node %s, which does not respond; try again later; %s", c.Node(), yr.GiveUpAdvice(c.Node()))
		}
		delete(c.endpoints, end.Number)
		end.Consumer.Evict(yr.E("stream "+k.Name, yr.StreamWorkerLost,
			"another consumer has taken the subscription while this node was unreachable; subscribe again"))
	}
	return nil
}

// checkSupported refuses the options that this cluster cannot honor.
func (n *Node) checkSupported(k stream.Key, e *wire.Endpoint) error {
	op := "open stream " + k.Name
	if e.Replicated && (n.opt.Records == nil || n.opt.Registry == nil) {
		return yr.E(op, yr.ParamInvalid, "replicated streams are kept by masters, and this cluster has none; leave the option out")
	}
	return nil
}
