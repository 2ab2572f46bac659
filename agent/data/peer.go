package data

import (
	"fmt"
	"time"

	"yr/agent/session"
	"yr/agent/streams"
	"yr/pkg/wire"
	"yr/pkg/yr"
)

// Keys and streams of several nodes. They use the links that the router makes, and it says when the life of one
// begins and ends. A life ends only within Whole, so nothing that was meant for it is said to the next.

// Leader says which slots of keys this node decides about. Its methods are documented at keys.Cluster.
type Leader interface {
	Authority() time.Time
	SlotsInSync(version uint64, slots []yr.Slot)
	SlotsAlone(version uint64, slots []yr.Slot)
}

// Link is an ordered stream of frames to another node. It has a lock of its own.
type Link interface {
	Queue(add func(dst []byte) []byte) (queued int)
	Flusher
}

// peer is one life of another node's daemon. Guarded by System.mu.
type peer[W any] struct {
	d        *System[W]
	link     Link   // nil: it is not ready to listen
	early    []byte // what is said until then
	heard    bool   // what comes from the node is of this life
	ended    bool
	streams  *streams.Peer
	requests map[uint64]func(h wire.Header, body []byte, err error)
	corr     uint64
}

// peer finds or makes what is known of a node.
func (d *System[W]) peer(node yr.Node) *peer[W] {
	p := d.peers[node]
	if p == nil {
		d.lock()
		d.opt.Router.Meet(node)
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
		p.early = add(p.early)
	default:
		p.d.touch(p.link)
		if p.link.Queue(add) > session.WriteAt {
			p.link.Flush()
		}
	}
}

// Send is documented at streams.Conn.
func (p *peer[W]) Send(frame []byte) {
	p.queue(func(dst []byte) []byte { return append(dst, frame...) })
}

// Expect is documented at streams.Link.
func (p *peer[W]) Expect(answer func(h wire.Header, body []byte, err error)) uint64 {
	p.corr++
	p.requests[p.corr] = answer
	return p.corr
}

// FromPeer reports whether another node's frame of this type is for the data system.
func FromPeer(t wire.Type) bool {
	return isKeyMessage(t) || isStreamQuestion(t) || isStreamAnswer(t) ||
		t == wire.StreamGrant || t == wire.StreamLost || t == wire.StreamPart || t == wire.StreamMove
}

func isKeyMessage(t wire.Type) bool {
	return t == wire.KeyHomeAsk || t == wire.KeyHomeAnswer || t == wire.KeyCopy || t == wire.KeyCopied || t == wire.KeyStopped ||
		t == wire.KeyStale || t == wire.KeyForgotten || t == wire.KeyKept || t == wire.KeyDrop
}

func isStreamAnswer(t wire.Type) bool { return t == wire.StreamDone || t == wire.StreamBlocks }

// FromNode handles whole frames of another node in one turn, up to the first that is not for the data system.
//
// hot: once per read.
func (d *System[W]) FromNode(node yr.Node, frames []byte) (rest []byte, err error) {
	d.turn(func() {
		p := d.peers[node]
		if p == nil || !p.heard {
			return // said in a life that has ended since: the node's, or this one's
		}
		rest, err = wire.While(frames, FromPeer, func(h wire.Header, body []byte) error {
			switch {
			case isKeyMessage(h.Type):
				return d.keyring.Frame(node, h, body)
			case !isStreamAnswer(h.Type):
				return p.streams.Frame(h, body)
			}
			if answer := p.requests[h.Corr]; answer != nil {
				delete(p.requests, h.Corr)
				answer(h, body, nil)
			}
			return nil
		})
	})
	return rest, err
}

// Linked posts that a node listens.
func (d *System[W]) Linked(node yr.Node, link Link) {
	d.Post(func() {
		p := d.peer(node)
		p.link, p.heard, d.met[node] = link, true, true
		p.Send(p.early)
		p.early = nil
	})
}

// Greeted posts whether a node takes streams over.
func (d *System[W]) Greeted(node yr.Node, takesStreams bool) {
	d.Post(func() { d.peer(node).streams.Moves(takesStreams) })
}

// Restarted posts that the daemon of a node is a new one. It is heard at once, and listens when Linked says so.
func (d *System[W]) Restarted(node yr.Node) {
	d.Post(func() {
		restarted := fmt.Sprintf("the daemon of node %s was restarted", node)
		d.lose(node, restarted+"; open the producer or consumer again", yr.E("node "+string(node), yr.Communication, "%s; try again", restarted))
		d.peer(node).heard = true
	})
}

// Lost posts that everything that was shared with a node is gone.
func (d *System[W]) Lost(node yr.Node, cause error) {
	d.Post(func() { d.lose(node, yr.Reason(cause), cause) })
}

// Dead posts, after Lost, that the leader has given the node up.
func (d *System[W]) Dead(node yr.Node) { d.Post(func() { d.keyring.NodeLost(node, true) }) }

func (d *System[W]) lose(node yr.Node, forEndpoints string, cause error) {
	if p := d.peers[node]; p != nil {
		delete(d.peers, node) // what follows may speak to its successor
		p.ended = true
		p.streams.Lost(forEndpoints)
		for _, answer := range p.requests {
			answer(wire.Header{}, nil, cause)
		}
	}
	d.keyring.NodeLost(node, false)
}

// Reborn posts that this node has a new life, after all others were Lost to the former one.
func (d *System[W]) Reborn(incarnation uint64) {
	d.Post(func() {
		k := &d.keyring
		if k.life = incarnation; k.slots != nil {
			k.Map(k.slots, incarnation)
		}
		d.streams.Reborn()
		d.by(d.now)
	})
}

// Slots takes a new slot map. This node decides by it when Slots returns. incarnation
// is its first life; of a later one Reborn tells, and until then the map is that of others.
func (d *System[W]) Slots(m *yr.SlotMap, incarnation uint64) {
	d.turn(func() {
		k := &d.keyring
		if k.life == 0 {
			k.life = incarnation
		}
		k.slots = m
		k.Map(m, k.life)
		d.by(d.now)
	})
}

// keyCluster is the cluster as agent/keys sees it.
type keyCluster[W any] struct {
	Leader
	d *System[W]
}

func (c keyCluster[W]) Send(to yr.Node, add func(dst []byte) []byte) { c.d.peer(to).queue(add) }
func (c keyCluster[W]) Met(node yr.Node) bool                        { return c.d.met[node] }
