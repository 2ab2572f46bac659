package line

import (
	"bufio"
	"encoding/binary"
	"errors"
	"io"
	"math"
	"net"
	"os"
	"sync"
	"time"

	"yr/pkg/yr"
)

// The layout; pkg/wire/PROTOCOL.md has it for writers of SDKs.
const (
	headLen  = 12             // u32 bytes that follow, u64 bytes taken from the other end
	farewell = math.MaxUint32 // in place of the length: the line ends here
)

const (
	// pieceSize is the most that is copied, and sent as one record.
	pieceSize = 256 << 10
	// tellEvery is how much may come before the other end, which keeps it, is told.
	tellEvery = 256 << 10
	// keepMost is how many bytes are kept for an other end that does not say that they came. One that keeps to the
	// layout is a few MiB behind; waiting for it could last for ever, since what it says may stand behind what waits.
	keepMost = 64 << 20
	// readSize is the buffer of a connection. A larger read goes past it.
	readSize = 64 << 10
	// spareMost is how many large pieces that arrived are kept for the next ones.
	spareMost = 16
)

var le = binary.LittleEndian

var (
	errReplaced = errors.New("another connection carries the line now")
	errFarewell = errors.New("the other end has said farewell")
)

// Line is a stream of bytes that outlives the connections that carry it. One
// goroutine reads, one writes; anybody may Close.
type Line struct {
	id ID
	of *Lines

	writing sync.Mutex // held while records are written, so that each stays whole

	mu      sync.Mutex
	changed sync.Cond   // carrier or closed
	carrier *carrier    // nil: broken
	missed  *time.Timer // runs while it is broken, and ends the line
	last    *time.Timer // runs once the last words are being said, and ends it too
	closed  bool
	kept    []piece // what the other end may not have, oldest first
	spare   [][]byte
	end     uint64 // bytes that Write has taken
	sent    uint64 // of those, what the carrier has been given
	taken   uint64 // bytes that Read has returned
	told    uint64 // what the other end knows of that
}

// A piece is bytes of the stream. Its payload has headLen bytes of room before it,
// where the header of its record is written.
type piece struct {
	at uint64 // where the payload begins in the stream
	b  []byte
}

func (p piece) end() uint64 { return p.at + uint64(len(p.b)-headLen) } //nolint:gosec // never shorter

// A carrier is one connection.
type carrier struct {
	conn net.Conn
	r    *bufio.Reader
	left uint32 // bytes of the present record; of the reading goroutine
}

// Read implements io.Reader. While the line is broken it waits. io.EOF: the other end has said farewell.
func (l *Line) Read(b []byte) (int, error) {
	for {
		c, err := l.await()
		if err != nil {
			return 0, err
		}
		n, err := l.readFrom(c, b)
		switch {
		case n > 0:
			return n, nil // an error comes again
		case errors.Is(err, errFarewell):
			_ = l.Close()
			return 0, io.EOF
		case err != nil:
			l.lose(c)
		}
	}
}

// await returns the connection that carries the line, once there is one.
func (l *Line) await() (*carrier, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for l.carrier == nil && !l.closed {
		l.changed.Wait()
	}
	if l.closed {
		return nil, net.ErrClosed
	}
	return l.carrier, nil
}

func (l *Line) readFrom(c *carrier, b []byte) (int, error) {
	for c.left == 0 {
		var h [headLen]byte
		if _, err := io.ReadFull(c.r, h[:]); err != nil {
			return 0, err
		}
		if err := l.acknowledge(c, le.Uint64(h[4:])); err != nil {
			return 0, err
		}
		if c.left = le.Uint32(h[:]); c.left == farewell {
			return 0, errFarewell
		}
	}
	n, err := c.r.Read(b[:min(len(b), int(c.left))])
	c.left -= uint32(n) //nolint:gosec // at most left
	if n == 0 {
		return 0, err
	}
	for c.left == 0 && n < len(b) && c.whole() { // what has come already need not wait for another turn
		more := min(len(b)-n, int(le.Uint32(c.peek())))
		if more == 0 || le.Uint32(c.peek()) == farewell || l.acknowledge(c, le.Uint64(c.peek()[4:])) != nil {
			break // readFrom sees it again
		}
		c.left = le.Uint32(c.peek())
		_, _ = c.r.Discard(headLen)
		more, _ = c.r.Read(b[n : n+more])
		c.left -= uint32(more) //nolint:gosec // at most left
		n += more
	}
	l.mu.Lock()
	if l.carrier != c { // which brings these bytes again
		l.mu.Unlock()
		return 0, errReplaced
	}
	l.taken += uint64(n) //nolint:gosec // positive
	tell := l.taken-l.told >= tellEvery
	l.mu.Unlock()
	if tell && l.writing.TryLock() { // who writes says it
		l.push()
		l.writing.Unlock()
	}
	return n, nil
}

// whole says whether the next record is in the buffer already, and peek shows its header.
func (c *carrier) whole() bool {
	return c.r.Buffered() > headLen && uint64(le.Uint32(c.peek()))+headLen <= uint64(c.r.Buffered()) //nolint:gosec // not negative
}

func (c *carrier) peek() []byte {
	b, _ := c.r.Peek(headLen) // it is buffered
	return b
}

// acknowledge forgets what the other end has.
func (l *Line) acknowledge(c *carrier, has uint64) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.carrier != c {
		return errReplaced
	}
	if has > l.sent {
		return yr.E("line", yr.FrameMalformed, "the other end has %d bytes, but was sent %d", has, l.sent)
	}
	l.forget(has)
	return nil
}

func (l *Line) forget(has uint64) {
	n := 0
	for n < len(l.kept) && l.kept[n].end() <= has {
		if b := l.kept[n].b; cap(b) == headLen+pieceSize && len(l.spare) < spareMost {
			l.spare = append(l.spare, b)
		}
		l.kept[n].b = nil
		n++
	}
	if n == len(l.kept) {
		l.kept = l.kept[:0]
	} else {
		l.kept = l.kept[n:]
	}
}

// Write implements io.Writer. It returns when the bytes are kept and the present
// connection has them; whether they arrive is the line's business from then on. While the line
// is broken it waits, which is what bounds the bytes that are kept.
func (l *Line) Write(b []byte) (int, error) {
	written := 0
	for len(b) > 0 {
		n := min(len(b), pieceSize)
		if _, err := l.await(); err != nil {
			return written, err
		}
		l.writing.Lock() // a spare piece was acknowledged, but another goroutine's write of it may not have returned
		p := l.room(n)
		copy(p[headLen:], b)
		l.mu.Lock()
		l.kept = append(l.kept, piece{l.end, p})
		l.end += uint64(n)
		silent := l.end-l.kept[0].at > keepMost
		l.mu.Unlock()
		if silent {
			l.writing.Unlock()
			_ = l.Close()
			return written, yr.E("line", yr.FrameMalformed, "the other end has not said for %d bytes that they came", keepMost)
		}
		l.push()
		l.writing.Unlock()
		b, written = b[n:], written+n
	}
	return written, nil
}

// room returns space for a piece and its header. Large ones are used again, by this line only: an other end that
// says too early what it has shall not see what others are sent.
func (l *Line) room(n int) []byte {
	if n < pieceSize/2 {
		return make([]byte, headLen+n)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if last := len(l.spare) - 1; last >= 0 {
		b := l.spare[last]
		l.spare = l.spare[:last]
		return b[:headLen+n]
	}
	return make([]byte, headLen+n, headLen+pieceSize)
}

// push writes what the present connection has not been given. The caller holds writing.
func (l *Line) push() {
	for {
		c, record := l.next()
		if c == nil {
			return
		}
		if _, err := c.conn.Write(record); err != nil {
			l.lose(c)
		}
	}
}

// next returns the record to be written; no carrier: there is nothing to write, or no way to.
func (l *Line) next() (c *carrier, record []byte) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.carrier == nil {
		return nil, nil
	}
	if l.sent == l.end {
		if l.taken-l.told < tellEvery {
			return nil, nil
		}
		record = make([]byte, headLen)
	} else {
		at := len(l.kept) - 1 // mostly the newest
		for l.kept[at].at > l.sent {
			at--
		}
		p := l.kept[at]
		// What stands before the first byte to be sent is room, or the other end has it.
		record, l.sent = p.b[l.sent-p.at:], p.end() // now: the other end may have it before Write returns
	}
	le.PutUint32(record, uint32(len(record)-headLen)) //nolint:gosec // at most pieceSize
	le.PutUint64(record[4:], l.taken)
	l.told = l.taken
	return l.carrier, record
}

// carry gives the line its next connection, whose other end has so many of our bytes.
func (l *Line) carry(conn net.Conn, has uint64) error {
	l.mu.Lock()
	if l.closed {
		l.mu.Unlock()
		return net.ErrClosed
	}
	if has > l.end || len(l.kept) > 0 && has < l.kept[0].at || len(l.kept) == 0 && has != l.end {
		l.mu.Unlock()
		return yr.E("line", yr.FrameMalformed, "the other end has %d bytes of a line that cannot go on there", has)
	}
	if l.carrier != nil {
		_ = l.carrier.conn.Close()
	}
	if l.missed != nil {
		l.missed.Stop()
	}
	l.forget(has)
	l.sent, l.told = has, l.taken
	l.carrier = &carrier{conn: conn, r: bufio.NewReaderSize(conn, readSize)}
	l.changed.Broadcast()
	l.mu.Unlock()
	l.writing.Lock()
	l.push()
	l.writing.Unlock()
	return nil
}

// interrupt ends the present connection, so that what was taken from it is settled.
func (l *Line) interrupt() (taken uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.drop()
	return l.taken
}

// lose is told that a connection has failed.
func (l *Line) lose(c *carrier) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.carrier == c {
		l.drop()
	}
}

func (l *Line) drop() {
	if l.carrier == nil || l.closed {
		return
	}
	_ = l.carrier.conn.Close()
	l.carrier = nil
	if l.missed == nil {
		l.missed = time.AfterFunc(l.of.opt.Patience, l.giveUp)
	} else {
		l.missed.Reset(l.of.opt.Patience)
	}
}

// giveUp ends a line that nobody came back to.
func (l *Line) giveUp() {
	l.mu.Lock()
	broken := l.carrier == nil && !l.closed
	l.mu.Unlock()
	if broken {
		l.of.opt.Log.Debug().Stringer("line", l.id).Msg("nobody came back to a broken line")
		_ = l.Close()
	}
}

// SetWriteDeadline bounds the time of the last words: at t the line ends, whether they are written or not.
func (l *Line) SetWriteDeadline(t time.Time) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return os.ErrClosed
	}
	if l.carrier != nil {
		_ = l.carrier.conn.SetWriteDeadline(t)
	}
	if l.last != nil {
		l.last.Stop()
	}
	l.last = time.AfterFunc(time.Until(t), func() { _ = l.Close() })
	return nil
}

func (l *Line) isClosed() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.closed
}

// Close ends the line for good. What was written is on its way, unless the line is broken.
func (l *Line) Close() error {
	l.mu.Lock()
	if l.closed {
		l.mu.Unlock()
		return nil
	}
	l.closed = true
	c := l.carrier
	l.carrier, l.kept = nil, nil
	for _, t := range []*time.Timer{l.missed, l.last} {
		if t != nil {
			t.Stop()
		}
	}
	l.changed.Broadcast()
	l.mu.Unlock()
	l.of.ended(l, c)
	return nil
}
