package line

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"io"
	"maps"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"yr/pkg/yr"
)

const (
	// Magic opens every connection that carries a line.
	Magic = "YRL1"
	// DefaultPatience is how long a broken line waits for its other end. Then the driver counts as dead.
	DefaultPatience = 15 * time.Second

	openLen    = len(Magic) + idLen + 8
	openTime   = 5 * time.Second // for a connection to say which line it carries
	lingerTime = time.Second     // for the other end to read what was said last
)

// The kernels ask each other whether the other end lives: a process need not, which may be busy
// for long without letting another thread run.
var keepAlive = net.KeepAliveConfig{Enable: true, Idle: 5 * time.Second, Interval: 3 * time.Second, Count: 3}

const idLen = 16

// ID names a line. Who knows it, and may make a connection, can go on with the line.
type ID [idLen]byte

// String shows the first half, which is no secret worth keeping.
func (id ID) String() string { return hex.EncodeToString(id[:idLen/2]) }

// Options configure Lines.
type Options struct {
	Patience time.Duration // 0: DefaultPatience
	Log      zerolog.Logger
}

// Lines are all lines of a node. New, Close.
type Lines struct {
	opt Options

	mu     sync.Mutex
	lines  map[ID]*Line
	closed bool
	wg     sync.WaitGroup // goroutines that wait for last words to be read
}

// New returns the lines of a node, none yet.
func New(opt Options) *Lines {
	if opt.Patience == 0 {
		opt.Patience = DefaultPatience
	}
	return &Lines{opt: opt, lines: make(map[ID]*Line)}
}

// Carry has a new connection say which line it carries. It returns a line that begins
// with it, or nil if an earlier one goes on. On error the connection is closed.
func (s *Lines) Carry(conn net.Conn) (fresh *Line, err error) {
	defer func() {
		if err != nil {
			_ = conn.Close()
		}
	}()
	under := conn
	if secured, ok := conn.(interface{ NetConn() net.Conn }); ok {
		under = secured.NetConn()
	}
	if tcp, ok := under.(interface {
		SetKeepAliveConfig(config net.KeepAliveConfig) error
	}); ok {
		_ = tcp.SetKeepAliveConfig(keepAlive)
	}
	_ = conn.SetDeadline(time.Now().Add(openTime))
	var b [openLen]byte
	if _, err := io.ReadFull(conn, b[:]); err != nil {
		return nil, yr.Wrap("open a line", yr.Communication, err)
	}
	if string(b[:len(Magic)]) != Magic {
		return nil, yr.E("open a line", yr.FrameMalformed, "it begins with %q, not with %q", b[:len(Magic)], Magic)
	}
	id, has := ID(b[len(Magic):len(Magic)+idLen]), le.Uint64(b[len(Magic)+idLen:])
	l, taken := s.find(id), uint64(0)
	switch {
	case id == ID{}:
		if fresh, err = s.begin(); err != nil {
			return nil, err
		}
		l = fresh
	case l == nil || l.isClosed(): // Close removes it a moment later
		_, err = conn.Write(make([]byte, idLen+8)) // it was given up, or belongs to the daemon before
		_ = conn.Close()
		return nil, err
	default:
		taken = l.interrupt()
	}
	if _, err = conn.Write(le.AppendUint64(append([]byte(nil), l.id[:]...), taken)); err == nil {
		err = conn.SetDeadline(time.Time{})
	}
	if err == nil {
		err = l.carry(conn, has)
	}
	if err != nil && fresh != nil {
		_ = fresh.Close()
	}
	return fresh, err
}

func (s *Lines) find(id ID) *Line {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.lines[id]
}

func (s *Lines) begin() (*Line, error) {
	l := &Line{of: s}
	l.changed.L = &l.mu
	_, _ = rand.Read(l.id[:]) // never fails
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return nil, net.ErrClosed
	}
	s.lines[l.id] = l
	return l, nil
}

// ended forgets a line. Its last connection is closed once the other end has read what was
// written: closing over unread bytes would take those back.
func (s *Lines) ended(l *Line, last *carrier) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.lines, l.id)
	if last == nil {
		return
	}
	half, ok := last.conn.(interface{ CloseWrite() error })
	if !ok || s.closed {
		_ = last.conn.Close()
		return
	}
	s.wg.Go(func() {
		_ = last.conn.SetDeadline(time.Now().Add(lingerTime))
		if half.CloseWrite() == nil {
			_, _ = io.Copy(io.Discard, last.conn)
		}
		_ = last.conn.Close()
	})
}

// Close ends every line.
func (s *Lines) Close(context.Context) error {
	s.mu.Lock()
	s.closed = true
	all := slices.Collect(maps.Values(s.lines))
	s.mu.Unlock()
	for _, l := range all {
		_ = l.Close()
	}
	s.wg.Wait()
	return nil
}
