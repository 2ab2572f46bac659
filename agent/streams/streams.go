// Package streams gives the programs of a node every stream of the cluster, wherever it
// lives.
//
// Each stream lives at one node, its home, where package stream decides what becomes of
// its elements. This package finds that node, opens producers and consumers there, and
// turns the frames of sessions and of other nodes into calls of the broker. Like
// agent/keys it is called within the data system's turn: it does no I/O, takes no lock and
// never waits, and what it needs of its node is a Host.
package streams

import (
	"context"
	"time"

	"github.com/rs/zerolog"

	"yr/pkg/durable"
	"yr/pkg/wire"
	"yr/pkg/yr"
	"yr/store"
	"yr/stream"
)

// Host is what the streams of a node need of it.
type Host interface {
	Now() time.Time
	// By has Tick called at that time, or soon after.
	By(t time.Time)
	// Background runs f outside the turn, after all that were given to it before, and
	// then what f returns in a turn of its own.
	Background(tenant yr.Tenant, f func(ctx context.Context) (then func()))
	// Go is Background without an order: f runs beside other work.
	Go(f func(ctx context.Context) (then func()))
	// Post runs f at the end of this turn, after what was posted before.
	Post(f func())
	// Reach finds the node with a tag. then runs in a turn, now or later.
	Reach(tag yr.Tag, then func(p *Peer, err error))
	Memory
}

// Memory is the node's shared memory.
type Memory interface {
	Capacity() uint64
	// Page makes room that stays writable here while sessions read it. The error has code
	// StoreFull if there is none now.
	Page(payer store.Payer, size uint64) (stream.Page, error)
	Free(p yr.Place)
	// Publish takes over what a session has written.
	Publish(session yr.ID, p yr.Place) error
	Read(p yr.Place) ([]byte, error)
}

// Conn leads to a session of this node, or to another node.
type Conn interface {
	// Send copies a frame and never waits.
	Send(frame []byte)
}

// Options configure a Node.
type Options struct {
	Host     Host
	Registry Registry      // nil: there are no other nodes
	Records  durable.Store // holds replicated streams; nil in a cluster without masters
	Node     yr.Node
	Tag      yr.Tag
	Log      zerolog.Logger
}

// Node has the streams of one node: the broker of those that live here, and the way to
// the others.
type Node struct {
	*stream.Broker
	opt     Options
	host    Host
	journal stream.Journal        // nil: there are no durable streams here
	homes   map[stream.Key]*Peer  // of streams that live elsewhere
	records map[stream.Key][]byte // in the registry, of those that live here
	moves   moves
	ranges  []wire.Range // scratch of answers
	frame   []byte       // scratch: the frame that is being sent

	unchecked  map[stream.Key]bool // durable streams that may have been deleted while this node was down
	checkRound int                 // counts the calls of CheckDeletions

	peers      map[yr.Node]*Peer
	self       *Peer                        // this node, over a loopback
	logs       map[stream.Key]*servedLog    // of the replicated streams that live here
	changing   map[stream.Key][]func(error) // the requests that wait for the end of beginChange
	adoptRound int                          // counts the calls of adoptOrphans
	takeovers  takeovers

	// From the latest slot map. The maps are replaced and never changed, so background work may read them.
	reachable   map[yr.Tag]bool
	unreachable map[yr.Tag]yr.Node
	down        map[yr.Node]bool // the same nodes by name
	adopts      bool             // this is the first reachable node
	temporary   bool             // this node is
	permanent   []yr.SlotNode    // the permanent nodes that take streams
}

// New returns a node without streams.
func New(o Options) *Node {
	n := &Node{opt: o, host: o.Host, homes: make(map[stream.Key]*Peer), records: make(map[stream.Key][]byte)}
	n.moves.active = make(map[stream.Key][]func())
	n.unchecked = make(map[stream.Key]bool)
	n.Broker = stream.New(brokerHost{o.Host, n})
	n.peers, n.logs, n.changing = map[yr.Node]*Peer{}, map[stream.Key]*servedLog{}, map[stream.Key][]func(error){}
	n.self = n.NewPeer(o.Node, o.Tag.NewID(), &loopback{n: n, requests: map[uint64]func(wire.Header, []byte, error){}})
	return n
}

// Keep has durable streams written to j from now on.
func (n *Node) Keep(j stream.Journal) { n.journal = j }

// brokerHost is the node as the broker sees it.
type brokerHost struct {
	Host
	n *Node
}

func (h brokerHost) Removed(k stream.Key)    { h.n.leave(k) }
func (h brokerHost) Journal() stream.Journal { return h.n.journal }

// wake has the host look at the clock in time for what was asked last.
func (n *Node) wake() {
	if due := n.Due(); !due.IsZero() {
		n.host.By(due)
	}
}

// schedule calls f after a delay, unless stop is called first.
func (n *Node) schedule(delay time.Duration, f func()) (stop func()) {
	stop = n.After(delay, f)
	n.wake()
	return stop
}

// keepFrame bounds the scratch buffer that is kept for the next frame.
const keepFrame = 256 << 10

// send hands a frame over that was appended to n.frame[:0].
func (n *Node) send(to Conn, frame []byte) {
	to.Send(frame)
	if cap(frame) <= keepFrame {
		n.frame = frame
	}
}
