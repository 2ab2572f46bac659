package streams

import (
	"slices"

	"yr/pkg/wire"
	"yr/pkg/yr"
	"yr/stream"
)

const (
	// linkBudget is about how many bytes of elements one answer brings over a link.
	linkBudget = 4 << 20
	// linkPart is how much of a frame that is too large for one is sent at a time.
	linkPart = 4 << 20
	// maxRemoteElement is the largest element that crosses nodes: it passes through the heaps of both.
	maxRemoteElement = 256 << 20
)

// Link leads to another node.
type Link interface {
	Conn
	// Expect returns the number for a question to that node. answer is called once, with
	// the frame that has the same number, or when the node is lost.
	Expect(answer func(h wire.Header, body []byte, err error)) (corr uint64)
}

// Peer is another node: a client of the streams here, and the way to those there.
type Peer struct {
	client *Client
	link   Link
	node   yr.Node
	remote map[uint32]*remoteEnd // endpoints of this node whose stream is there
	ends   uint32                // number of the last of them
	moves  bool                  // it knows STREAM_MOVE
	lost   bool
	part   []byte            // of elements that come in several frames
	expire map[uint64]func() // fails each pending request of expectDone, by its number
}

// NewPeer is for a node that this one has a link to. Elements that lie in memory are
// never sent over it, so id is nobody's who has some.
func (n *Node) NewPeer(node yr.Node, id yr.ID, link Link) *Peer {
	p := &Peer{link: link, node: node, remote: make(map[uint32]*remoteEnd), expire: make(map[uint64]func())}
	n.peers[node] = p
	p.client = &Client{n: n, conn: link, id: id, peer: p, endpoints: make(map[uint32]endpoint)}
	return p
}

// Frame handles what the node says of streams. An error is its mistake.
//
// hot: once per block of elements.
func (p *Peer) Frame(h wire.Header, body []byte) error {
	switch h.Type { //nolint:exhaustive // the others are those of any client
	case wire.StreamPart:
		if len(p.part)+len(body) > maxRemoteElement+wire.MaxBody {
			return yr.E("link", yr.FrameMalformed, "an element in parts is over the limit of %d bytes", maxRemoteElement)
		}
		p.part = append(p.part, body...)
		return nil
	case wire.StreamSend:
		return p.client.Frame(h, p.joined(h, body))
	case wire.StreamMove:
		return p.moveFrame(h, body)
	case wire.StreamGrant:
		g, err := wire.DecodeStreamGrant(body)
		if e := p.remote[g.Number]; e != nil && err == nil {
			e.granted(g)
		}
		return err
	case wire.StreamLost:
		number, cause, err := wire.DecodeStreamLost(body)
		if e := p.remote[number]; e != nil && err == nil {
			e.lose(cause)
		}
		return err
	}
	return p.client.Frame(h, body)
}

// joined is the body of a frame with the parts of it that came before.
func (p *Peer) joined(h wire.Header, body []byte) []byte {
	if len(p.part) == 0 {
		return body
	}
	head := 4 // the endpoint's number
	if h.Type == wire.StreamBlocks {
		head = 16 // first and last id
	}
	head = min(head, len(body))
	whole := slices.Concat(body[:head], p.part, body[head:])
	p.part = nil
	return whole
}

// sendParts sends the first parts of what is too large for one frame, and returns the last.
func (p *Peer) sendParts(body []byte) (last []byte) {
	n := p.client.n
	for len(body) > linkPart+linkBudget {
		n.send(p.link, wire.AppendBytes(n.frame[:0], wire.StreamPart, 0, 0, body[:linkPart]))
		body = body[linkPart:]
	}
	return body
}

// sendBlocks answers a consumer of the node.
func (p *Peer) sendBlocks(corr uint64, d *stream.Delivery) {
	n := p.client.n
	var b []byte
	for i := range d.Runs {
		run := &d.Runs[i]
		if !run.Single {
			b = append(b, run.Bytes...)
			continue
		}
		if run.Place.Length > maxRemoteElement {
			p.client.Done(corr, 0, yr.E("receive", yr.ParamInvalid, "an element of %d bytes is over the limit of %d for consumers on other nodes; subscribe on node %s",
				run.Place.Length, maxRemoteElement, n.opt.Node))
			return
		}
		element, err := n.host.Read(run.Place)
		if err != nil {
			p.client.Done(corr, 0, err)
			return
		}
		b = wire.AppendBlock(b, element)
	}
	last := p.sendParts(b)
	n.send(p.link, wire.AppendStreamBlocks(n.frame[:0], corr, d.First, d.Last, last))
}

// ask asks the node about a stream that lives there.
func (p *Peer) ask(q query, then func(number uint64, err error)) {
	n := p.client.n
	corr := p.expectDone(q.key, func(number uint64, err error) {
		if err != nil || q.what == wire.AskDelete {
			delete(n.homes, q.key)
		}
		then(number, err)
	}, nil)
	var tail []byte
	if wire.NamesSubscription(q.what) {
		tail = wire.AppendSubscription(tail, q.subscription)
	}
	tail = wire.AppendTail(tail, &wire.Tail{Tenant: string(q.key.Tenant)})
	n.send(p.link, wire.AppendStreamAsk(n.frame[:0], corr, q.what, []byte(q.key.Name), tail))
}

// worthLookingUp reports whether a request to the node has failed for a stream that may have another home by now.
func (p *Peer) worthLookingUp(err error) bool {
	return err != nil && (p.lost || p.unreachable() || homeChanged(err))
}

// abandon ends an endpoint at the node as if its process had gone.
func (p *Peer) abandon(far uint32) {
	if n := p.client.n; !p.lost {
		corr := p.link.Expect(func(wire.Header, []byte, error) {})
		n.send(p.link, wire.AppendStreamClose(n.frame[:0], corr, far, true))
	}
}

// Lost is told that the node, or all that its daemon knew, is gone. The one that begins
// anew is another Peer.
func (p *Peer) Lost(cause string) {
	n := p.client.n
	p.lost = true
	delete(n.peers, p.node)
	for k, at := range n.homes {
		if at == p {
			delete(n.homes, k)
		}
	}
	lost := yr.E("stream", yr.StreamWorkerLost, "%s", cause)
	for _, e := range p.remote {
		if e.failover != nil {
			e.reconnect(lost)
		} else if !e.opening { // openThere tries again or fails
			e.lose(lost)
		}
	}
	p.remote, p.part = make(map[uint32]*remoteEnd), nil
	p.client.Close()
}
