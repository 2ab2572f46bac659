package data

import (
	"yr/agent/session"
	"yr/agent/streams"
	"yr/pkg/wire"
	"yr/pkg/yr"
)

// Session is the data system's state for one SDK connection. Guarded by System.mu.
type Session[W any] struct {
	d      *System[W]
	conn   *session.Conn
	id     yr.ID
	tenant yr.Tenant
	holder Holder

	streams  *streams.Client        // nil until the session uses a stream
	requests map[uint64]keyQuestion // pending key requests
	givenUp  map[uint64]bool        // requests that the SDK no longer waits for
	locks    heldLocks
	closed   bool
}

// Holder is the router's side of the session. Its methods need the router's lock.
type Holder interface {
	// Publish takes over bytes that the session has written, and returns their location.
	Publish(p yr.Place) (yr.Place, error)
	// Answered must follow each successful Publish, when the write's response is queued. Only then can p be freed.
	Answered(p yr.Place)
	// Retain gives the session a reference to an object.
	Retain(object yr.ID) error
}

// NewSession returns the state for a new connection. It needs no lock. pid is that of the session's process, or 0.
func (d *System[W]) NewSession(conn *session.Conn, id yr.ID, tenant yr.Tenant, holder Holder, pid int) *Session[W] {
	return &Session[W]{d: d, conn: conn, id: id, tenant: tenant, holder: holder, locks: heldLocks{pid: pid}}
}

// FromSession reports whether a session's frame of this type is for the data system.
func FromSession(t wire.Type) bool { return isKeyRequest(t) || isStreamRequest(t) }

func isKeyRequest(t wire.Type) bool {
	return t == wire.KeySetType || t == wire.KeyGetType || t == wire.KeyNamesType || t == wire.KeyAskType
}

func isStreamRequest(t wire.Type) bool {
	return t == wire.StreamSend || t == wire.StreamReceive || t == wire.StreamAck || t == wire.StreamWait ||
		t == wire.StreamOpen || t == wire.StreamClose || t == wire.StreamAsk
}

// Frames handles frames in one critical section, up to the first frame that is not for the data system. An error means that the session
// violated the protocol.
//
// hot: once per read.
func (s *Session[W]) Frames(frames []byte) (rest []byte, err error) {
	s.d.withLock(func() {
		if !s.closed && !s.d.stopped {
			rest, err = wire.While(frames, FromSession, s.frame)
		}
	})
	return rest, err
}

func (s *Session[W]) frame(h wire.Header, body []byte) error {
	if isKeyRequest(h.Type) {
		return s.keys(h, body)
	}
	if s.streams == nil {
		s.streams = s.d.streams.NewClient(s, s.id, s.tenant)
	}
	return s.streams.Frame(h, body)
}

// Send implements streams.Conn.
func (s *Session[W]) Send(frame []byte) {
	s.queue(func(dst []byte) []byte { return append(dst, frame...) })
}

// queue adds frames to be flushed after the critical section.
//
// hot: once per frame sent.
func (s *Session[W]) queue(add func(dst []byte) []byte) {
	if s.closed {
		return
	}
	s.d.markDirty(s.conn)
	if s.conn.Queue(add) > session.WriteAt {
		s.conn.Flush() // never blocks, and bounds the buffer during a long critical section
	}
}

// End posts that the session has ended, which closes its streams and releases its latches and references.
func (s *Session[W]) End() {
	s.d.Post(func() {
		s.closed = true
		if s.streams != nil {
			s.streams.Close()
		}
		s.d.keyState.SessionEnded(s.id)
	})
}
