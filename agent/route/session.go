package route

import (
	"errors"

	"yr/agent/data"
	"yr/agent/session"
	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
	"yr/store"
)

// Session is one connection as the router sees it: what it may call, what it
// holds and what it waits for. Guarded by Router.mu.
type Session struct {
	r    *Router
	conn conn
	sock *session.Conn // conn, if that is an SDK's: frames are appended to its buffer in place
	link *linkConn     // conn, if that is a node's
	node *neighbour    // role node

	id      yr.ID // prefix with sequence 0
	prefix  yr.Prefix
	role    yr.Role
	pid     int
	command string
	job     *job
	holder  *store.Holder[waiter]
	targets []target // by number; 0 is unused
	worker  *worker  // role worker

	data       *data.Session[waiter] // its keys and streams; set by Join, never changed
	records    Records               // nil until it uses some
	unfinished int                   // calls of this session that have not ended
	queued     bool
	closed     bool
	full       bool   // the connection's queue is above its high water
	late       []late // what a full connection could not take yet
	freed      []yr.Place
	evicts     bool   // answers EVICT
	remote     bool   // of a driver on another machine: it maps no shared memory; set by Join, never changed
	piece      []byte // of shared memory on its way there; of the goroutine that reads the connection
	announcing bool   // resuming, ANNOUNCED not seen yet

	scratch []wire.Value // reused by the reader
}

// target is what a CALL's number stands for.
type target struct {
	fn *function
	in *instance
}

// waiter is who wants to know when an object has its value, or its bytes are here:
// a call, a session, a frame for a relayed worker, or a result for a session.
type waiter struct {
	call    *call
	session *Session
	frame   *heldFrame
	result  *awaited
}

// ID names the session.
func (s *Session) ID() yr.ID { return s.id }

// Frames handles a chunk of whole frames: in one turn, as far as they are for one owner.
//
// hot: once per read.
func (s *Session) Frames(frames []byte) (err error) {
	for len(frames) > 0 && err == nil {
		switch t := wire.TypeOf(frames); {
		case data.FromSession(t):
			frames, err = s.data.Frames(frames)
		case s.isPiece(t):
			frames, err = wire.While(frames, s.isPiece, s.move)
		default:
			frames, err = s.inTurn(frames)
		}
	}
	if err != nil {
		s.r.turn(func() { s.reject(err) })
	}
	return err
}

// inTurn handles frames up to the first that is not for the router.
func (s *Session) inTurn(frames []byte) (rest []byte, err error) {
	s.r.turn(func() {
		done := 0
		for len(frames) > 0 && !s.closed && err == nil {
			h, body, next, _ := wire.Next(frames) // the connection has counted whole frames
			if data.FromSession(h.Type) || s.isPiece(h.Type) {
				rest = frames
				break
			}
			if h.Type == wire.ResultType && h.Flags&wire.Item == 0 {
				done++
			}
			frames, err = next, s.frame(h, body)
		}
		if err != nil {
			s.reject(err)
		} else if w := s.worker; w != nil && w.relay == nil && done > 0 {
			s.r.settled(w, done)
		}
	})
	return rest, err
}

// frame handles one frame. An error is the peer's mistake and ends the session.
//
// hot: once per frame.
func (s *Session) frame(h wire.Header, body []byte) error {
	r := s.r
	switch h.Type {
	case wire.CallType:
		return s.call(h.Flags, body)
	case wire.ResultType:
		return s.result(h, body)
	case wire.Taken:
		return s.taken(body)
	case wire.PutType:
		return s.put(h.Flags, body)
	case wire.Retain, wire.Release:
		return s.count(h.Type, body)
	case wire.Get:
		return s.get(body)
	case wire.Blocked:
		after, err := wire.DecodeBlocked(body)
		switch w := s.worker; {
		case err != nil || w == nil:
		case w.relay != nil:
			r.relayBlocked(w, after)
		default:
			r.blocked(w, after)
		}
		return err
	case wire.Unblocked:
		switch w := s.worker; {
		case w == nil:
		case w.relay != nil:
			r.relayUnblocked(w)
		default:
			r.unblocked(w)
		}
		return nil
	case wire.Yield:
		after, reason, err := wire.DecodeYield(body)
		switch w := s.worker; {
		case err != nil || w == nil:
		case w.relay != nil:
			r.relayYielded(w, after, reason)
		default:
			r.yielded(w, after, reason)
		}
		return err
	case wire.Lease:
		return s.lease(h.Corr, body)
	case wire.Return:
		segment, generation, err := wire.DecodeReturn(body)
		if err != nil {
			return err
		}
		if err := r.opt.Store.Return(s.id, segment, generation); err != nil {
			// The lease went with a daemon that was restarted; then there is nothing to return.
			r.opt.Log.Debug().Err(err).Stringer("session", s.id).Msg("a slab was returned that is not leased")
		}
		return nil
	case wire.Ping:
		s.queue(func(dst []byte) []byte { return wire.AppendEmpty(dst, wire.Pong, h.Corr) })
		return nil
	case wire.Pong:
		return nil
	case wire.Announced:
		s.announced()
		return nil
	case wire.Evicted:
		return s.evicted(h.Corr, body)
	}
	return s.control(h, body)
}

// control handles the rare frames.
func (s *Session) control(h wire.Header, body []byte) error {
	switch h.Type {
	case wire.Define:
		m := &wirepb.Function{}
		if err := wire.DecodeMessage(h.Type, body, m); err != nil {
			return err
		}
		return s.define(m)
	case wire.Create:
		m := &wirepb.Create{}
		if err := wire.DecodeMessage(h.Type, body, m); err != nil {
			return err
		}
		return s.create(m)
	case wire.Bind:
		m := &wirepb.Bind{}
		if err := wire.DecodeMessage(h.Type, body, m); err != nil {
			return err
		}
		return s.bind(m)
	case wire.Lookup:
		m := &wirepb.Lookup{}
		if err := wire.DecodeMessage(h.Type, body, m); err != nil {
			return err
		}
		s.lookup(h.Corr, m)
		return nil
	case wire.Kill:
		m := &wirepb.Kill{}
		if err := wire.DecodeMessage(h.Type, body, m); err != nil {
			return err
		}
		s.kill(h.Corr, m)
		return nil
	case wire.Cancel:
		m := &wirepb.Cancel{}
		if err := wire.DecodeMessage(h.Type, body, m); err != nil {
			return err
		}
		s.cancelCalls(m)
		return nil
	case wire.Measure:
		m := &wirepb.Measures{}
		if err := wire.DecodeMessage(h.Type, body, m); err != nil {
			return err
		}
		return s.measured(m)
	case wire.Spans:
		s.r.opt.Tracer.RecordEncoded(s.job.tenant, body)
		return nil
	case wire.GroupAsk:
		m := &wirepb.GroupAsk{}
		if err := wire.DecodeMessage(h.Type, body, m); err != nil {
			return err
		}
		s.askGroups(h.Corr, m)
		return nil
	case wire.RecordAsk:
		m := &wirepb.RecordAsk{}
		if err := wire.DecodeMessage(h.Type, body, m); err != nil {
			return err
		}
		return s.askRecords(h.Corr, m)
	case wire.Goodbye:
		s.sayGoodbye(h.Corr)
		return nil
	}
	return yr.E("session", yr.FrameMalformed, "frame type %d is not one that a %s may send", h.Type, s.role)
}

// queue adds frames to what this session will be sent at the end of the turn.
//
// hot: once per frame sent.
func (s *Session) queue(add func(dst []byte) []byte) {
	if s.closed {
		return
	}
	s.touch()
	n := s.append(add)
	if n <= session.WriteAt {
		return
	}
	s.conn.Flush() // never waits; a turn with a lot to say need not keep all of it
	if n > session.HighWater && !s.full {
		s.full = true
		s.conn.Go(s.awaitRoom)
	}
}

// append puts frames behind those that wait. add is called at once and never
// kept: that is what saves an allocation for every frame.
//
// hot: once per frame sent.
func (s *Session) append(add func(dst []byte) []byte) (queued int) {
	if s.sock != nil {
		return s.sock.Queue(add)
	}
	frames := add(s.r.outgoing[:0])
	if cap(frames) <= keepOutgoing {
		s.r.outgoing = frames
	}
	return s.link.queue(frames)
}

// keepOutgoing bounds the scratch buffer that is kept for the next frame.
const keepOutgoing = 256 << 10

// touch marks the session for writing at the end of the turn.
func (s *Session) touch() {
	if !s.queued {
		s.queued = true
		s.r.dirty = append(s.r.dirty, s)
	}
}

// seal ends the turn for this session: the lock is still held.
func (s *Session) seal() {
	s.queued = false
	if len(s.freed) > 0 {
		s.append(func(dst []byte) []byte { return wire.AppendFreed(dst, s.freed) })
		s.freed = s.freed[:0]
	}
}

// awaitRoom waits for a slow peer, then sends what it could not take.
func (s *Session) awaitRoom() {
	s.conn.WaitRoom()
	s.r.turn(func() {
		s.full = false
		waiting := s.late
		s.late = nil
		for i, l := range waiting {
			if s.full {
				s.late = append(s.late, waiting[i:]...)
				return
			}
			s.pushLate(l)
		}
	})
}

// done answers a request.
func (s *Session) done(corr uint64, err error) {
	s.queue(func(dst []byte) []byte { return wire.AppendMessage(dst, wire.Done, corr, wire.StatusOf(err)) })
}

// reject tells the peer why its session ends, and ends it.
func (s *Session) reject(err error) {
	if s.closed {
		return
	}
	s.closed = true
	s.conn.Last(wire.AppendMessage(nil, wire.Reject, 0, wire.StatusOf(err)))
}

// Leave ends the session: its connection is gone, or its process is.
func (r *Router) Leave(s *Session, cause error) {
	r.turn(func() { r.leave(s, cause) })
}

func (r *Router) leave(s *Session, cause error) {
	if r.sessions[s.prefix] != s {
		return
	}
	delete(r.sessions, s.prefix)
	if !s.closed { // reject closes the connection itself, once the reason is written
		s.closed = true
		s.conn.Close()
	}
	if cause != nil && !errors.Is(cause, errLeft) {
		r.opt.Log.Debug().Err(cause).Stringer("session", s.id).Msg("session ended")
	}
	r.orphan(s)
	if s.worker != nil {
		r.workerLeft(s.worker)
	}
	for _, t := range s.targets {
		if t.in != nil {
			delete(t.in.real().watchers, s)
		}
	}
	r.spill.SessionEnded(s.id)
	s.data.End()
	if s.records != nil {
		s.records.Close()
	}
	s.holder.End()
	r.opt.Store.EndHolder(s.id)
	if s.role != yr.RoleWorker {
		r.endJob(s.job, "its driver is gone")
	}
	r.hungry = true
}

var errLeft = errors.New("the session said goodbye")
