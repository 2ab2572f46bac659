package session

import (
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"yr/pkg/wire"
)

// localSocket is the Socket of yr/pkg/socket, which only Linux has.
type localSocket interface {
	Wait()
	Await(most time.Duration)
	TryRead(b []byte) (int, error)
	Mute()
	Unmute()
	WakeIfReadable()
	WriteWithDescriptor(b []byte, fd int) error
}

// reader turns the bytes of one connection into frames.
type reader struct {
	s    *Session
	conn stream
	sock localSocket // conn, if that leads to another process of this machine; else nil

	mu      sync.Mutex // who has it reads: the session's goroutine, or one that waits for an answer
	spinner spinner
	buf     []byte
	end     int    // of the bytes in buf, which are the beginning of a frame
	long    []byte // the beginning of a frame that is longer than buf, with room for the rest
	err     error  // why nothing is read any more
}

// run reads, and connects again, until the session is closed.
func (s *Session) run(conn stream) {
	for {
		r := &reader{s: s, conn: conn, buf: make([]byte, readBuffer)}
		r.sock, _ = conn.(localSocket)
		s.reader.Store(r)
		for r.next() { // whatever ends it, the next connection tells more
		}
		s.broke()
		if conn = s.reconnect(); conn == nil {
			return
		}
		s.mu.Lock()
		s.parted = nil
		s.mu.Unlock()
	}
}

// next waits for bytes and handles them. It reports whether the connection goes on.
func (r *reader) next() bool {
	read := r.conn.Read
	if r.sock != nil {
		r.sock.Wait()
		read = r.sock.TryRead
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.read(read)
	return r.err == nil
}

// read reads once and dispatches the frames that are whole. It reports whether one was the result or the answer of somebody.
func (r *reader) read(read func([]byte) (int, error)) (answered bool) {
	if r.err != nil {
		return false
	}
	if r.long != nil {
		answered, r.err = r.readLong(read)
	} else {
		answered, r.err = r.readShort(read)
	}
	if r.err != nil {
		_ = r.conn.Close()
	}
	return answered
}

func (r *reader) readShort(read func([]byte) (int, error)) (answered bool, err error) {
	n, err := read(r.buf[r.end:])
	if n == 0 {
		return false, err
	}
	for rest := r.buf[:r.end+n]; ; {
		h, body, next, err := wire.Next(rest)
		if err == nil {
			r.s.dispatch(h, body, false)
			rest, answered = next, answered || h.Corr != 0 || h.Type == wire.ResultType
			continue
		}
		if !errors.Is(err, wire.ErrShort) {
			return answered, err
		}
		if whole := wire.HeaderLen + int(h.Length); whole > readBuffer {
			r.long, rest = append(make([]byte, 0, whole), rest...), nil
		}
		r.end = copy(r.buf, rest)
		return answered, nil
	}
}

// readLong goes on with a frame that is longer than the buffer. Its memory goes to whoever asked for it.
func (r *reader) readLong(read func([]byte) (int, error)) (answered bool, err error) {
	n, err := read(r.long[len(r.long):cap(r.long)])
	if r.long = r.long[:len(r.long)+n]; len(r.long) < cap(r.long) {
		return false, err
	}
	h, body, _, _ := wire.Next(r.long) // its header was read before
	r.long = nil
	r.s.dispatch(h, body, true)
	return true, nil
}

// dispatch hands one frame to its handler, or to whoever asked for it. Who is
// given a body for good gets a copy, unless it is its own already.
//
// hot: once per frame.
func (s *Session) dispatch(h wire.Header, body []byte, own bool) {
	if f := s.handlers[h.Type]; f != nil {
		f(h, body)
		return
	}
	goesOn := h.Type == wire.KeyValuesType && h.Flags&wire.KeyMore != 0
	s.mu.Lock()
	q := s.asked[h.Corr]
	if !goesOn {
		delete(s.asked, h.Corr)
	}
	s.mu.Unlock()
	if q == nil {
		return
	}
	if !own {
		body = slices.Clone(body)
	}
	if goesOn {
		q.more = append(q.more, body)
		return
	}
	a := Answer{Head: h, Body: body, More: q.more}
	q.more = nil
	if q.late != nil {
		q.late(a)
		return
	}
	q.done <- a
}

// pinged answers a daemon that wants to know whether this program lives.
func (s *Session) pinged(h wire.Header, _ []byte) {
	s.Send(0, func(dst []byte) []byte { return wire.AppendEmpty(dst, wire.Pong, h.Corr) })
}

// rejected is told why the daemon ends the session.
func (s *Session) rejected(_ wire.Header, body []byte) {
	s.mu.Lock()
	s.parted = StatusError("the daemon ended the session", body)
	s.mu.Unlock()
}

// broke ends every request of a connection that is gone.
func (s *Session) broke() {
	s.mu.Lock()
	s.conn, s.ready = nil, false
	s.out = s.out[:0]
	if s.partly != nil { // half a frame is of no use to the next connection
		s.give(s.partly)
		s.partly, s.rest = nil, 0
	}
	waiting := slices.Collect(maps.Values(s.asked))
	clear(s.asked)
	end := s.end
	s.announce()
	s.mu.Unlock()
	if end == nil {
		end = ErrBroken
		s.maps.detachElements()
	}
	for _, q := range waiting {
		if q.more = nil; q.late == nil {
			q.done <- Answer{err: end}
		}
	}
}
