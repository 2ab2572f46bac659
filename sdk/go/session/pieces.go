package session

// Shared memory as a session on another machine uses it: through READ and WRITE frames.

import (
	"cmp"
	"context"
	"errors"
	"sync"

	"yr/pkg/wire"
	"yr/pkg/yr"
)

// piecesInFlight is how many requests of one value wait for their responses together.
const piecesInFlight = 16

// eachPiece calls move for the pieces of a value, several at a time.
func eachPiece(value []byte, move func(offset uint64, piece []byte) error) error {
	var movers sync.WaitGroup
	var failed [piecesInFlight]error
	size := uint64(len(value))
	for k := uint64(0); k < piecesInFlight && k*wire.MaxPiece < size; k++ {
		movers.Go(func() {
			for at := k * wire.MaxPiece; at < size && failed[k] == nil; at += piecesInFlight * wire.MaxPiece {
				failed[k] = move(at, value[at:min(at+wire.MaxPiece, size)])
			}
		})
	}
	movers.Wait()
	return cmp.Or(failed[:]...)
}

// download returns a private copy of one place. It fails with ErrBroken if the daemon is restarted meanwhile.
func (s *Session) download(ctx context.Context, p yr.Place) (*Segment, error) {
	g := &Segment{maps: s.maps, bytes: make([]byte, p.Length), start: p.Offset, isCopy: true, uses: 1}
	life := s.Life()
	err := eachPiece(g.bytes, func(offset uint64, piece []byte) error {
		wanted := p
		wanted.Offset, wanted.Length = p.Offset+offset, uint64(len(piece))
		a, err := s.Ask(ctx, life, func(dst []byte, corr uint64) []byte { return wire.AppendRead(dst, corr, wanted) }, nil)
		if err != nil {
			return err
		}
		code, data, err := wire.DecodeReadDone(a.Body)
		switch {
		case err != nil:
			return err
		case code != yr.OK:
			return yr.E(op, code, "%s", data)
		case copy(piece, data) != len(piece):
			return yr.E(op, yr.FrameMalformed, "the node sent %d bytes instead of %d", len(data), len(piece))
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return g, nil
}

// upload writes bytes at an offset of the room. A broken connection is no error here: it ends the room's life, which
// the caller learns when it publishes the value.
func (r *Room) upload(ctx context.Context, part []byte, at uint64) error {
	session, place, life := r.arena.s, r.place, r.life
	err := eachPiece(part, func(offset uint64, piece []byte) error {
		a, err := session.Ask(ctx, life, func(dst []byte, corr uint64) []byte {
			return wire.AppendWrite(dst, corr, place.Segment, place.Generation, place.Offset+at+offset, piece)
		}, nil)
		if err != nil {
			return err
		}
		return StatusError(op, a.Body)
	})
	if errors.Is(err, ErrBroken) {
		return nil
	}
	return err
}

// Flush sends what was written to Bytes to a node on another machine. It is called before the value is published.
func (r *Room) Flush(ctx context.Context) error { return r.upload(ctx, r.staged, 0) }
