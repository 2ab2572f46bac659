package data

import (
	"yr/agent/session"
	"yr/agent/streams"
	"yr/pkg/wire"
	"yr/pkg/yr"
)

// Session is a connection of an SDK as the data system sees it. Guarded by System.mu.
type Session[W any] struct {
	d      *System[W]
	conn   *session.Conn
	id     yr.ID
	tenant yr.Tenant
	holder Holder

	streams   *streams.Client        // nil until it uses some
	questions map[uint64]keyQuestion // about keys, not answered yet
	closed    bool
}

// Holder is the same session at the router, whose lock its methods need.
type Holder interface {
	// Publish takes over what the session has written, and says where it lies.
	Publish(p yr.Place) (yr.Place, error)
	// Retain gives the session a reference to an object.
	Retain(object yr.ID) error
}

// NewSession needs no lock.
func (d *System[W]) NewSession(conn *session.Conn, id yr.ID, tenant yr.Tenant, holder Holder) *Session[W] {
	return &Session[W]{d: d, conn: conn, id: id, tenant: tenant, holder: holder}
}

// FromSession reports whether a session's frame of this type is for the data system.
func FromSession(t wire.Type) bool { return isKeyQuestion(t) || isStreamQuestion(t) }

func isKeyQuestion(t wire.Type) bool {
	return t == wire.KeySetType || t == wire.KeyGetType || t == wire.KeyNamesType || t == wire.KeyAskType
}

func isStreamQuestion(t wire.Type) bool {
	return t == wire.StreamSend || t == wire.StreamReceive || t == wire.StreamAck || t == wire.StreamWait ||
		t == wire.StreamOpen || t == wire.StreamClose || t == wire.StreamAsk
}

// Frames handles whole frames in one turn, up to the first that is not for the data system. An error is the
// session's mistake.
//
// hot: once per read.
func (s *Session[W]) Frames(frames []byte) (rest []byte, err error) {
	s.d.turn(func() {
		if !s.closed && !s.d.stopped {
			rest, err = wire.While(frames, FromSession, s.frame)
		}
	})
	return rest, err
}

func (s *Session[W]) frame(h wire.Header, body []byte) error {
	if isKeyQuestion(h.Type) {
		return s.keys(h, body)
	}
	if s.streams == nil {
		s.streams = s.d.streams.NewClient(s, s.id, s.tenant)
	}
	return s.streams.Frame(h, body)
}

// Send is documented at streams.Conn.
func (s *Session[W]) Send(frame []byte) {
	s.queue(func(dst []byte) []byte { return append(dst, frame...) })
}

// queue adds frames to what the session is sent at the end of the turn.
//
// hot: once per frame sent.
func (s *Session[W]) queue(add func(dst []byte) []byte) {
	if s.closed {
		return
	}
	s.d.touch(s.conn)
	if s.conn.Queue(add) > session.WriteAt {
		s.conn.Flush() // never waits; a turn with a lot to say need not keep all of it
	}
}

// End posts that the session is gone: what it had open is closed, and its latches and references are given back.
func (s *Session[W]) End() {
	s.d.Post(func() {
		s.closed = true
		if s.streams != nil {
			s.streams.Close()
		}
		s.d.keyring.SessionEnded(s.id)
	})
}
