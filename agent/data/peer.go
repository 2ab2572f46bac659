package data

import (
	"context"
	"fmt"
	"time"

	"yr/agent/session"
	"yr/agent/streams"
	"yr/pkg/wire"
	"yr/pkg/yr"
)

// Keys and streams across nodes. They use the router's links, and the router reports when a peer connects, restarts or is lost. A peer is
// dropped only within Whole, so frames meant for one daemon never reach its successor.

// Leader connects this node's key slots with the cluster's leader. keys.Cluster documents the methods.
type Leader interface {
	Authority() time.Time
	ClusterTime(now time.Time) time.Time // see keys.Options
	SlotsInSync(version uint64, slots []yr.Slot)
	SlotsStalled(version uint64, slots []yr.Slot)
	SlotsAlone(version uint64, slots []yr.Slot)
	// ChangeKeyGroups waits for the leader; see keys.Groups.
	ChangeKeyGroups(ctx context.Context, change yr.KeyGroupChange) (version uint64, err error)
}

// Link is an ordered stream of frames to another node. It has a lock of its own.
type Link interface {
	Queue(add func(dst []byte) []byte) (queued int)
	Flusher
}

// peer is the state shared with one run of another node's daemon. Guarded by System.mu.
type peer[W any] struct {
	d         *System[W]
	link      Link   // nil until the link is established
	buffered  []byte // frames queued until then
	receiving bool   // incoming frames come from this run of the daemon
	ended     bool
	streams   *streams.Peer
	requests  map[uint64]func(h wire.Header, body []byte, err error)
	corr      uint64
}

// peer returns a node's peer, creating it if necessary.
func (d *System[W]) peer(node yr.Node) *peer[W] {
	p := d.peers[node]
	if p == nil {
		d.lockRouter()
		d.opt.Router.OpenLink(node)
		p = &peer[W]{d: d, requests: map[uint64]func(wire.Header, []byte, error){}}
		p.streams = d.streams.NewPeer(node, d.opt.Tag.NewID(), p)
		d.peers[node] = p
	}
	return p
}

func (p *peer[W]) queue(add func(dst []byte) []byte) {
	switch {
	case p.ended:
	case p.link == nil:
		p.buffered = add(p.buffered)
	default:
		p.d.markDirty(p.link)
		if p.link.Queue(add) > session.WriteAt {
			p.link.Flush()
		}
	}
}

// Send implements streams.Conn.
func (p *peer[W]) Send(frame []byte) {
	p.queue(func(dst []byte) []byte { return append(dst, frame...) })
}

// Expect implements streams.Link.
func (p *peer[W]) Expect(onResponse func(h wire.Header, body []byte, err error)) uint64 {
	p.corr++
	p.requests[p.corr] = onResponse
	return p.corr
}

// FromPeer reports whether another node's frame of this type is for the data system.
func FromPeer(t wire.Type) bool {
	return isKeyMessage(t) || isStreamRequest(t) || isStreamResponse(t) ||
		t == wire.StreamGrant || t == wire.StreamLost || t == wire.StreamPart || t == wire.StreamMove
}

func isKeyMessage(t wire.Type) bool {
	return t == wire.KeyHomeAsk || t == wire.KeyHomeAnswer || t == wire.KeyCopy || t == wire.KeyCopied || t == wire.KeyStopped ||
		t == wire.KeyStale || t == wire.KeyForgotten || t == wire.KeyDrop ||
		t == wire.KeyLease || t == wire.KeyRestore || t == wire.KeyHolder
}

func isStreamResponse(t wire.Type) bool { return t == wire.StreamDone || t == wire.StreamBlocks }

// FromNode handles another node's frames in one critical section, up to the first frame that is not for the data system.
//
// hot: once per read.
func (d *System[W]) FromNode(node yr.Node, frames []byte) (rest []byte, err error) {
	d.withLock(func() {
		p := d.peers[node]
		if p == nil || !p.receiving {
			return // the frames predate a restart of either node
		}
		rest, err = wire.While(frames, FromPeer, func(h wire.Header, body []byte) error {
			switch {
			case isKeyMessage(h.Type):
				return d.keyState.Frame(node, h, body)
			case !isStreamResponse(h.Type):
				return p.streams.Frame(h, body)
			}
			if onResponse := p.requests[h.Corr]; onResponse != nil {
				delete(p.requests, h.Corr)
				onResponse(h, body, nil)
			}
			return nil
		})
	})
	return rest, err
}

// Linked posts that the link to a node is established.
func (d *System[W]) Linked(node yr.Node, link Link) {
	d.Post(func() {
		p := d.peer(node)
		p.link, p.receiving, d.everLinked[node] = link, true, true
		p.Send(p.buffered)
		p.buffered = nil
	})
}

// Greeted posts whether a node supports moving streams.
func (d *System[W]) Greeted(node yr.Node, takesStreams bool) {
	d.Post(func() { d.peer(node).streams.Moves(takesStreams) })
}

// Restarted posts that a node's daemon has restarted. Its frames are accepted at once, and frames for it are buffered until Linked.
func (d *System[W]) Restarted(node yr.Node) {
	d.Post(func() {
		restarted := fmt.Sprintf("the daemon of node %s was restarted", node)
		d.dropPeer(node, restarted+"; open the producer or consumer again", yr.E("node "+string(node), yr.Communication, "%s; try again", restarted))
		d.peer(node).receiving = true
	})
}

// Lost posts that everything that was shared with a node is gone.
func (d *System[W]) Lost(node yr.Node, cause error) {
	d.Post(func() { d.dropPeer(node, yr.Reason(cause), cause) })
}

// Dead posts, after Lost, that the leader has declared the node dead.
func (d *System[W]) Dead(node yr.Node) { d.Post(func() { d.keyState.NodeLost(node, true) }) }

// Forget posts that a node has ended long ago.
func (d *System[W]) Forget(node yr.Node) { d.Post(func() { delete(d.everLinked, node) }) }

func (d *System[W]) dropPeer(node yr.Node, forEndpoints string, cause error) {
	if p := d.peers[node]; p != nil {
		delete(d.peers, node) // first, because the callbacks below may contact the node's next daemon
		p.ended = true
		p.streams.Lost(forEndpoints)
		for _, onResponse := range p.requests {
			onResponse(wire.Header{}, nil, cause)
		}
	}
	d.keyState.NodeLost(node, false)
}

// Reborn posts that this node has a new incarnation. All peers must have been reported as Lost.
func (d *System[W]) Reborn(incarnation uint64) {
	d.Post(func() {
		k := &d.keyState
		k.incarnation = incarnation
		if k.slots != nil {
			k.Map(k.slots, incarnation)
		}
		d.streams.Reborn()
		d.tickBy(d.now)
	})
}

// Slots applies a new slot map before it returns. incarnation is used only on the first call. Later incarnations come from Reborn, and
// until then this node treats their slots as another node's.
func (d *System[W]) Slots(m *yr.SlotMap, incarnation uint64) {
	d.withLock(func() {
		k := &d.keyState
		if k.incarnation == 0 {
			k.incarnation = incarnation
		}
		k.slots = m
		k.Map(m, k.incarnation)
		d.streams.SetMembers(m.Nodes)
		d.tickBy(d.now)
	})
}

// clusterTime converts a result of Options.Now to the time by which keys expire.
func (d *System[W]) clusterTime(t time.Time) time.Time {
	if d.opt.Leader == nil {
		return t
	}
	return d.opt.Leader.ClusterTime(t)
}

// keyCluster implements keys.Cluster.
type keyCluster[W any] struct {
	Leader
	d *System[W]
}

func (c keyCluster[W]) Send(to yr.Node, add func(dst []byte) []byte) { c.d.peer(to).queue(add) }
func (c keyCluster[W]) Met(node yr.Node) bool                        { return c.d.everLinked[node] }

// ChangeGroups implements keys.Groups.
func (c keyCluster[W]) ChangeGroups(change yr.KeyGroupChange, done func(version uint64, err error)) {
	c.d.background(func(ctx context.Context) {
		version, err := c.ChangeKeyGroups(ctx, change)
		c.d.withLock(func() { done(version, err) })
	})
}
