package peers

import (
	"context"
	"maps"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"yr/agent/loop"
	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

// maxSilence is how long a connected peer may be silent before it gets no new work. Links carry a heartbeat every
// half second.
const maxSilence = 1500 * time.Millisecond

// Peer is another node. Frames that are sent before the handshake are buffered.
type Peer struct {
	Node yr.Node
	*session

	table       *Table
	tag         yr.Tag
	incarnation uint64 // 0 before the first connection
	corr        uint64
	abandoned   uint64 // the requests up to this one have failed because the peer was unreachable
	created     time.Time

	reachable       context.Context // has ended while the peer is unreachable
	markUnreachable context.CancelFunc
}

// session is all that this node shares with a peer. It is replaced when the peer is lost.
type session struct {
	*loop.Output
	link     *bufferedLink
	requests map[uint64]func(h wire.Header, body []byte, err error)
	state    []any // by State.index

	suspended  bool          // the peer's daemon was restarted, and has not yet said whether it recovers
	owedResync bool          // the peer waits for a resync, which this daemon can send only when its own processes are back
	handshake  *wirepb.Greet // of its present daemon, or nil
}

func (p *Peer) newSession() {
	link := &bufferedLink{}
	link.use(p.table.opt.Cluster.Link(p.Node))
	p.session = &session{
		Output: p.table.loop.LinkOutput(link), link: link, state: make([]any, len(p.table.states)),
		requests: make(map[uint64]func(wire.Header, []byte, error)),
	}
}

// Tag is the prefix of the IDs that the peer makes. It is zero until it is known.
func (p *Peer) Tag() yr.Tag { return p.tag }

// Active reports whether the peer's frames count. Otherwise they are from an incarnation that has ended.
func (p *Peer) Active() bool { return p.link.established || p.suspended }

// Suspended reports whether the peer's daemon was restarted, and the peer is about to be resynced or lost.
func (p *Peer) Suspended() bool { return p.suspended }

// Greeted reports whether the peer's present daemon has sent its handshake.
func (p *Peer) Greeted() bool { return p.handshake != nil }

// SilentFor is the time since the last frame or heartbeat of the peer.
func (p *Peer) SilentFor() time.Duration { return p.table.loop.Since(p.link.current().Heard()) }

// Silent reports whether a connected peer has missed its heartbeats.
func (p *Peer) Silent() bool { return p.link.established && p.SilentFor() > maxSilence }

// Borrow requests a reference to an object of the peer.
func (p *Peer) Borrow(id yr.ID) { p.SendIDs(wire.Borrow, 0, id) }

// Release returns a reference.
func (p *Peer) Release(id yr.ID) { p.SendIDs(wire.Release, 0, id) }

// Forget invalidates the peer's copy of an object.
func (p *Peer) Forget(id yr.ID) { p.SendIDs(wire.Forget, 0, id) }

// Request sends a request. done runs when response is filled in, or when the peer is restarted, unreachable or lost.
func (p *Peer) Request(t wire.Type, request, response proto.Message, done func(error)) {
	p.Send(t, p.Expect(response, done), request)
}

// Expect is like Request, but returns the correlation number for a request that the caller sends.
func (p *Peer) Expect(response proto.Message, done func(error)) (corr uint64) {
	p.corr++
	p.requests[p.corr] = func(h wire.Header, body []byte, err error) {
		if err == nil {
			err = wire.DecodeMessage(h.Type, body, response)
		}
		done(err)
	}
	return p.corr
}

// HandleResponse completes a request, and reports whether the frame is a response.
func (p *Peer) HandleResponse(h wire.Header, body []byte) bool {
	done, ok := p.requests[h.Corr]
	if ok {
		delete(p.requests, h.Corr)
		done(h, body, nil)
	}
	return ok || 0 < h.Corr && h.Corr <= p.abandoned
}

func (s *session) failRequests(cause error) {
	requests := maps.Clone(s.requests)
	clear(s.requests)
	for _, done := range requests {
		done(wire.Header{}, nil, cause)
	}
}

// State is one owner's private state for each peer. All states of a peer are replaced together when it is lost, so
// the cleanup of one owner can already use the peer's next incarnation through another owner.
type State[T any] struct{ index int }

// NewState registers a kind of state, before the table has any peer.
func NewState[T any](t *Table, create func(*Peer) *T) State[T] {
	t.states = append(t.states, func(p *Peer) any { return create(p) })
	return State[T]{len(t.states) - 1}
}

// Of returns the state for a peer.
func (s State[T]) Of(p *Peer) *T { return p.stateAt(s.index).(*T) }

// Before returns the state that a peer had when it was lost.
func (s State[T]) Before(loss *Loss) *T { return loss.session.state[s.index].(*T) }

func (p *Peer) stateAt(index int) any {
	if p.state[index] == nil {
		p.state[index] = p.table.states[index](p)
	}
	return p.state[index]
}

// Link is an ordered stream of frames to another node, which survives broken connections.
type Link interface {
	Queue(add func(dst []byte) []byte) (queued int)
	Flush()
	WaitWritable()
	// Begin marks what is queued from now on as meant for the node's new daemon.
	Begin()
	// Heard is the time of the node's last frame or heartbeat.
	Heard() time.Time
}

// bufferedLink holds frames back until the link is established.
type bufferedLink struct {
	link        atomic.Pointer[Link] // also read without the lock, by Flush and WaitWritable
	established bool
	buffered    []byte
}

func (b *bufferedLink) use(link Link) { b.link.Store(&link) }
func (b *bufferedLink) current() Link { return *b.link.Load() }
func (b *bufferedLink) Flush()        { b.current().Flush() }
func (b *bufferedLink) WaitWritable() { b.current().WaitWritable() }

func (b *bufferedLink) Append(frames []byte) (queued int) {
	if b.established {
		return b.write(frames)
	}
	b.buffered = append(b.buffered, frames...)
	return 0
}

func (b *bufferedLink) write(frames []byte) (queued int) {
	return b.current().Queue(func(dst []byte) []byte { return append(dst, frames...) })
}
