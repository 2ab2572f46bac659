package session

// The driver's end of a line: a stream of bytes that outlives its TCP connections. See "Lines" in pkg/wire/PROTOCOL.md.

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"math"
	"net"
	"sync"
	"time"

	"yr/pkg/retry"
)

const (
	lineMagic    = "YRL1"
	lineIDLen    = 16
	recordHead   = 12
	maxRecord    = 256 << 10 // also the number of received bytes after which they are acknowledged
	closeRecord  = math.MaxUint32
	lineTimeout  = 15 * time.Second // the node keeps a line without a connection for so long
	closeTimeout = time.Second      // for the last bytes
)

var (
	le           = binary.LittleEndian
	errLineEnded = errors.New("the node has ended the line")
)

// line has one goroutine that sends. Read replaces broken connections and never writes, so it cannot wait for a node
// that is itself waiting for Read.
type line struct {
	dial   func(context.Context) (net.Conn, error)
	ctx    context.Context // ends with Close
	cancel context.CancelFunc
	sender sync.WaitGroup

	// Only Read uses these.
	id     [lineIDLen]byte
	in     *bufio.Reader
	unread uint32 // bytes left of the current record

	mu          sync.Mutex
	changed     sync.Cond
	conn        net.Conn
	unconfirmed bytes.Buffer // what was written, from the position confirmed on
	confirmed   uint64       // bytes that the node has acknowledged
	sent        int          // bytes of unconfirmed that conn was given
	received    uint64
	reported    uint64 // the value of received that the node was last sent
	isClosed    bool
}

func openLine(ctx context.Context, dial func(context.Context) (net.Conn, error)) (io.ReadWriteCloser, error) {
	l := &line{dial: dial}
	l.changed.L = &l.mu
	if err := l.connect(ctx); err != nil {
		return nil, err
	}
	l.ctx, l.cancel = context.WithCancel(context.Background())
	l.sender.Go(l.send)
	return l, nil
}

// connect begins or continues the line on a new connection.
func (l *line) connect(ctx context.Context) error {
	conn, err := l.dial(ctx)
	if err != nil {
		return err
	}
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	var response [lineIDLen + 8]byte
	if _, err = conn.Write(le.AppendUint64(append([]byte(lineMagic), l.id[:]...), l.received)); err == nil {
		_, err = io.ReadFull(conn, response[:])
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	id := [lineIDLen]byte(response[:])
	if err == nil && (l.isClosed || id == [lineIDLen]byte{}) {
		err = errLineEnded
	}
	if err == nil {
		err = l.confirm(le.Uint64(response[lineIDLen:]))
	}
	if err != nil {
		_ = conn.Close()
		return err
	}
	l.id, l.in, l.unread = id, bufio.NewReaderSize(conn, readBuffer/2), 0
	l.conn, l.sent, l.reported = conn, 0, l.received
	l.changed.Broadcast()
	return nil
}

// confirm drops the bytes before a position; mu is held.
func (l *line) confirm(position uint64) error {
	n := int(position - l.confirmed) //nolint:gosec // checked next
	if n < 0 || n > l.sent {
		return errLineEnded
	}
	l.unconfirmed.Next(n)
	l.confirmed, l.sent = position, l.sent-n
	return nil
}

// Read implements io.Reader.
func (l *line) Read(b []byte) (int, error) {
	for {
		n, err := l.receive(b)
		if n > 0 {
			return n, nil
		}
		if !errors.Is(err, errLineEnded) {
			err = l.reconnect()
		}
		if err != nil {
			return 0, err
		}
	}
}

func (l *line) receive(b []byte) (int, error) {
	for l.unread == 0 {
		var head [recordHead]byte
		if _, err := io.ReadFull(l.in, head[:]); err != nil {
			return 0, err
		}
		l.mu.Lock()
		err := l.confirm(le.Uint64(head[4:]))
		l.mu.Unlock()
		l.unread = le.Uint32(head[:])
		if err != nil || l.unread == closeRecord {
			return 0, errLineEnded
		}
	}
	n, err := l.in.Read(b[:min(len(b), int(l.unread))])
	l.mu.Lock()
	defer l.mu.Unlock()
	l.unread, l.received = l.unread-uint32(n), l.received+uint64(n) //nolint:gosec // at most unread
	if l.owesAcknowledgment() {
		l.changed.Broadcast()
	}
	return n, err
}

func (l *line) reconnect() error {
	_ = l.conn.Close()
	ctx, cancel := context.WithTimeout(l.ctx, lineTimeout)
	defer cancel()
	for backoff := (retry.Backoff{Min: firstDelay, Max: longestDelay}); ctx.Err() == nil; backoff.Sleep(ctx) {
		if err := l.connect(ctx); err == nil || errors.Is(err, errLineEnded) {
			return err
		}
	}
	return ctx.Err()
}

func (l *line) owesAcknowledgment() bool { return l.received-l.reported >= maxRecord }

func (l *line) unsent() []byte { return l.unconfirmed.Bytes()[l.sent:] }

// TryWrite takes all bytes, or none if the sender is behind.
func (l *line) TryWrite(b []byte) (int, error) { return l.write(b, false) }

// Write implements io.Writer.
func (l *line) Write(b []byte) (int, error) { return l.write(b, true) }

func (l *line) write(b []byte, mayWait bool) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for !l.isClosed && len(l.unsent()) > maxRecord {
		if !mayWait {
			return 0, nil
		}
		l.changed.Wait()
	}
	if l.isClosed {
		return 0, net.ErrClosed
	}
	l.changed.Broadcast()
	return l.unconfirmed.Write(b)
}

// send writes records until the line is closed and they are all out.
func (l *line) send() {
	var record []byte
	var broken net.Conn
	for isLast := false; !isLast; {
		l.mu.Lock()
		for !l.isClosed && (l.conn == broken || len(l.unsent()) == 0 && !l.owesAcknowledgment()) {
			l.changed.Wait()
		}
		conn, payload := l.conn, l.unsent()[:min(len(l.unsent()), maxRecord)]
		length := uint32(len(payload)) //nolint:gosec // at most maxRecord
		isLast = l.isClosed && length == 0
		if isLast {
			length = closeRecord
		}
		record = append(le.AppendUint64(le.AppendUint32(record[:0], length), l.received), payload...)
		l.sent, l.reported = l.sent+len(payload), l.received
		l.changed.Broadcast()
		l.mu.Unlock()
		if _, err := conn.Write(record); err != nil || isLast {
			broken = conn
			_ = conn.Close() // so that Read notices
		}
	}
}

// Close implements io.Closer.
func (l *line) Close() error {
	l.mu.Lock()
	l.isClosed = true
	_ = l.conn.SetWriteDeadline(time.Now().Add(closeTimeout))
	l.changed.Broadcast()
	l.mu.Unlock()
	l.cancel()
	l.sender.Wait()
	return nil
}
