// Package session is one session with a node's daemon, as every Go program has it:
// it connects and connects again, asks and hears answers, and places values in the
// node's shared memory.
//
// It knows frames, not what they are for: the packages yr, datasystem and records beside
// it stand on it, and may share one. Programs use those.
package session

import (
	"context"
	"errors"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

const (
	readBuffer = 128 << 10
	keepBuffer = 2 << 20 // the largest write buffer that is kept between writes
	// helloTimeout bounds one attempt to open the session.
	helloTimeout = 10 * time.Second
	// downPatience is how long a request waits for a connection that is being made
	// again: a daemon that crashed is back within 3 s.
	downPatience = 15 * time.Second
	firstDelay   = 20 * time.Millisecond
	longestDelay = time.Second
	// houseEvery is how often memory that nobody uses any more is looked for.
	houseEvery = time.Second
	// op begins the text of every error.
	op = "yr"
)

var (
	// ErrBroken ends the requests whose answers were lost with a connection. Whoever
	// asked knows whether to ask again.
	ErrBroken = errors.New("the connection to the node's daemon broke while it worked on the request")
	// ErrClosed is the cause of every error after Close.
	ErrClosed = errors.New("the client is closed")
)

// Options say with whom a session is, and what the daemon is told of this program.
type Options struct {
	Node  Node
	Hello *wirepb.Hello

	Worker *Worker // nil unless this process is one
	// CopiesFiles is set in the daemon. It reads the blobs of unsealed files with system calls, because their writer
	// could truncate them, and reading a mapping would then crash this process.
	CopiesFiles bool
}

// Session is one session with a node's daemon. It outlives the daemon: when the
// connection breaks, it is made again, under the same session if the daemon still
// knows it or was restarted after a crash.
//
// Frames of all goroutines are gathered in out and written together: by whoever
// has just added one as far as the other end takes them at once, by the writer the
// rest. One goroutine at a time reads; it runs the handlers and hands answers over.
//
// New, then Handle, Joined and the like, Open, Close.
type Session struct {
	options Options
	arena   *arena
	maps    *segments
	api     *http.Client
	reader  atomic.Pointer[reader] // of the last connection

	questions sync.Pool // not shared between sessions: a channel must not pass from one synctest bubble to another

	oldRules sync.Map // the edition.Rule values that were reported

	losses       sync.Map     // the texts that WarnOnce has logged
	lossWarnings atomic.Int32 // their number

	// Set before Open, called by the reader.
	handlers [256]func(h wire.Header, body []byte)
	joined   []func(resumed bool)
	onLost   func(cause error)
	gather   func(dst []byte) []byte

	mu      sync.Mutex
	conn    stream          // nil: there is no connection
	ready   bool            // requests may go over conn: joined have had their say
	welcome *wirepb.Welcome // of the last connection; never changed
	life    uint64          // counts connections: what was leased in one is void in the next
	changed chan struct{}   // closed and replaced when ready or end changes
	end     error           // why there will be no connection any more
	lost    error           // why the last attempt to connect failed
	parted  error           // why the daemon ended the last connection, if it said so
	asked   map[uint64]*question
	corr    uint64
	out     []byte // frames that nobody writes yet
	spare   []byte // the other buffer, empty
	writing bool   // somebody writes
	partly  []byte // what was not taken at once, from rest on; the writer goes on with it
	rest    int

	stop context.CancelFunc
	ctx  context.Context // until Close
	wake chan struct{}   // the writer has something to do
	wg   sync.WaitGroup
}

// New makes a session that is not open.
func New(o Options) *Session {
	s := &Session{options: o, asked: make(map[uint64]*question), changed: make(chan struct{}), wake: make(chan struct{}, 1)}
	s.questions.New = newQuestion
	s.ctx, s.stop = context.WithCancel(context.Background())
	s.handlers[wire.Reject], s.handlers[wire.Ping] = s.rejected, s.pinged
	s.onLost = func(error) {}
	s.api = newAPIClient(o.Node)
	s.maps = newSegments(s)
	s.arena = newArena(s, s.maps)
	s.joined = append(s.joined, s.arena.joined)
	return s
}

// Handle has the frames of a type given to f by the goroutine that reads: f does not
// wait. The body is good until it returns. Called before Open.
func (s *Session) Handle(t wire.Type, f func(h wire.Header, body []byte)) { s.handlers[t] = f }

// Joined has f told of every new connection before requests go over it: whether it
// continues the session, so that the daemon learns from f what it had, or begins
// another one. f may Send, and not Ask: nobody reads before it returns. Called before Open.
func (s *Session) Joined(f func(resumed bool)) { s.joined = append(s.joined, f) }

// Gather has f add frames that could wait to whatever is written next, within a
// second. It is called with locks held, and calls nothing of the session. Called before Open.
func (s *Session) Gather(f func(dst []byte) []byte) { s.gather = f }

// Open connects for the first time and begins to read and write. ctx bounds that only.
func (s *Session) Open(ctx context.Context) error {
	conn, err := s.connect(ctx, nil)
	if err != nil {
		s.stop()
		return err
	}
	s.wg.Go(func() { s.run(conn) })
	s.wg.Go(s.write)
	return nil
}

// Close ends the session and waits for its goroutines. Requests that wait return an
// error; what is looked at of shared memory stays mapped until it is released.
func (s *Session) Close() {
	s.mu.Lock()
	open := s.end == nil
	if open {
		s.end = yr.Wrap(op, yr.Finalized, ErrClosed)
		s.announce()
	}
	s.mu.Unlock()
	if open {
		s.detachViews()
	}
	s.stop()
	s.mu.Lock()
	if s.conn != nil {
		_ = s.conn.Close()
	}
	s.mu.Unlock()
	s.wg.Wait()
	s.api.CloseIdleConnections()
	s.arena.joined(false)
	s.maps.trim(true)
}

// Welcome is what the daemon said of itself when it was last connected to. It is not to be changed.
func (s *Session) Welcome() *wirepb.Welcome {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.welcome
}

// Parted is why the daemon ended the connection before this one; nil if it did not say.
func (s *Session) Parted() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.parted
}

// Life numbers the connection that there is, or was last.
func (s *Session) Life() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.life
}

// announce tells whoever waits for ready or end; mu is held.
func (s *Session) announce() {
	close(s.changed)
	s.changed = make(chan struct{})
}

// keep gives back memory that nobody needs any more.
func (s *Session) keep() {
	s.arena.trim(false)
	s.maps.trim(false)
}

// Ended says why a context ended, as an error with a public code.
func Ended(ctx context.Context) error {
	code := yr.DeadlineExceeded
	if errors.Is(ctx.Err(), context.Canceled) {
		code = yr.Interrupted
	}
	return &yr.Error{Op: op, Code: code, Err: ctx.Err()}
}
