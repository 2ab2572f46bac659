package session

import (
	"io"
	"sync"
	"time"
)

// Pipe is a connection inside this process: what is written to one end is read from the other.
func Pipe() (*End, *End) {
	a, b := newPipeBuffer(), newPipeBuffer()
	return &End{in: a, out: b}, &End{in: b, out: a}
}

// End is one of the two ends of a Pipe. One goroutine reads it, and one at a time writes it.
type End struct{ in, out *pipeBuffer }

// Read implements io.Reader. When the other end is closed, what it wrote before is read first.
func (e *End) Read(b []byte) (int, error) { return e.in.read(b) }

// Write implements io.Writer. It waits while the other end has HighWater bytes to read.
func (e *End) Write(b []byte) (int, error) { return e.out.write(b, true) }

// TryWrite writes as much as the other end takes without waiting.
func (e *End) TryWrite(b []byte) (int, error) { return e.out.write(b, false) }

// Close ends both directions.
func (e *End) Close() error {
	e.in.close()
	e.out.close()
	return nil
}

// SetWriteDeadline closes the end at t. It bounds the final write before a close.
func (e *End) SetWriteDeadline(t time.Time) error {
	time.AfterFunc(time.Until(t), func() { _ = e.Close() })
	return nil
}

// pipeBuffer buffers one direction of a pipe.
type pipeBuffer struct {
	mu      sync.Mutex
	changed sync.Cond
	bytes   []byte // written and not read, from at on
	at      int
	closed  bool
}

func newPipeBuffer() *pipeBuffer {
	l := &pipeBuffer{}
	l.changed.L = &l.mu
	return l
}

// hot: once per read.
func (l *pipeBuffer) read(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for l.at == len(l.bytes) {
		if l.closed {
			return 0, io.EOF
		}
		l.changed.Wait()
	}
	n := copy(b, l.bytes[l.at:])
	l.at += n
	if l.at == len(l.bytes) {
		if l.bytes, l.at = l.bytes[:0], 0; cap(l.bytes) > keepBuffer {
			l.bytes = nil
		}
		l.changed.Broadcast() // for a writer that waits
	}
	return n, nil
}

// hot: once per write.
func (l *pipeBuffer) write(b []byte, wait bool) (n int, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for len(b) > 0 {
		if l.closed {
			return n, io.ErrClosedPipe
		}
		space := HighWater - len(l.bytes)
		if space <= 0 {
			if !wait {
				return n, nil
			}
			l.changed.Wait()
			continue
		}
		part := b[:min(space, len(b))]
		l.bytes = append(l.bytes, part...)
		n, b = n+len(part), b[len(part):]
		l.changed.Broadcast()
	}
	return n, nil
}

func (l *pipeBuffer) close() {
	l.mu.Lock()
	l.closed = true
	l.changed.Broadcast()
	l.mu.Unlock()
}
