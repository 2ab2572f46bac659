package route

import (
	"yr/pkg/wire"
	"yr/pkg/yr"
)

// Sessions of other machines, which map nothing: they ask for pieces of shared memory, and
// write pieces of their slabs, in frames. Bytes are moved by the goroutine that reads the connection, without
// the router's lock. So frames take effect in their order, a PUT after the WRITEs of its value; and a
// line that is slow holds up its own session and no other. What a session has in here is
// one piece that it writes or reads, and a queue up to session.HighWater.

// isPiece reports whether a frame of this type is such a piece.
func (s *Session) isPiece(t wire.Type) bool {
	return s.caller.Remote && (t == wire.Read || t == wire.Write)
}

// move answers a READ or a WRITE. Its error is the peer's mistake.
func (s *Session) move(h wire.Header, body []byte) error {
	if h.Type == wire.Read {
		p, err := wire.DecodeRead(body)
		if err != nil {
			return err
		}
		s.piece = wire.AppendReadDone(s.piece[:0], h.Corr, p.Length, func(b []byte) error { return s.readPiece(p, b) })
		s.sock.Send(s.piece)
		return nil
	}
	p, data, err := wire.DecodeWrite(body)
	if err != nil {
		return err
	}
	err = s.writePiece(p, data)
	s.sock.Queue(func(dst []byte) []byte { return wire.AppendMessage(dst, wire.Done, h.Corr, wire.StatusOf(err)) })
	s.sock.Flush()
	s.sock.WaitWritable()
	return nil
}

// readPiece copies a piece of an object, which the session refers to: so it stays where it is.
func (s *Session) readPiece(p yr.Place, piece []byte) error {
	if s.tenant != "" {
		s.r.opt.Store.NoteReader(s.tenant, p.Segment, p.Generation)
	}
	f, err := s.r.opt.Store.File(p.Segment, p.Generation, false, s.ID())
	if err != nil {
		return err
	}
	defer f.Close()
	_, err = f.ReadAt(piece, int64(p.Offset)) //nolint:gosec // a negative one is refused
	return yr.Wrap("read shared memory", yr.ObjectNotFound, err)
}

// writePiece writes into a slab that the session has leased. It cannot grow.
func (s *Session) writePiece(p yr.Place, data []byte) error {
	f, err := s.r.opt.Store.File(p.Segment, p.Generation, true, s.ID())
	if err != nil {
		return err
	}
	defer f.Close()
	_, err = f.WriteAt(data, int64(p.Offset)) //nolint:gosec // a negative one is refused
	return yr.Wrap("write shared memory", yr.ParamInvalid, err)
}
