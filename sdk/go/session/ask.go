package session

import (
	"context"
	"errors"
	"time"

	"yr/pkg/wire"
	"yr/pkg/yr"
)

// question waits for the answer to one request.
type question struct {
	done chan Answer // holds one
	more [][]byte    // what the answer began with; the reader's
	// late is given an answer that comes when nobody waits any more. Set when the
	// question is abandoned.
	late func(Answer)
}

// Answer is a frame that answers a request, with a body of its own.
type Answer struct {
	Head wire.Header
	Body []byte
	More [][]byte // the bodies of frames before it, if it took several
	err  error
}

func newQuestion() any { return &question{done: make(chan Answer, 1)} }

// Ask sends a request and waits for its answer. The request belongs to one life of
// the connection (0: to any): in another one it fails with ErrBroken, as it does
// when the connection breaks meanwhile. late, if there is one, is given an answer
// that comes when ctx has ended.
//
// hot: once per request.
func (s *Session) Ask(ctx context.Context, life uint64, add func(dst []byte, corr uint64) []byte, late func(Answer)) (Answer, error) {
	q := s.questions.Get().(*question)
	corr, err := s.ask(ctx, life, q, add)
	if err != nil {
		return Answer{}, err
	}
	s.Spin(func() bool { return len(q.done) > 0 })
	select {
	case a := <-q.done:
		s.questions.Put(q)
		return a, a.err
	case <-ctx.Done():
	}
	s.mu.Lock()
	if s.asked[corr] == q {
		q.late = late
		s.out = wire.AppendGiveUp(s.out, corr)
		s.mu.Unlock()
		s.flush()
		return Answer{}, Ended(ctx)
	}
	s.mu.Unlock()
	a := <-q.done // it came at the same moment
	return a, a.err
}

func (s *Session) ask(ctx context.Context, life uint64, q *question, add func(dst []byte, corr uint64) []byte) (uint64, error) {
	if err := s.begin(ctx); err != nil {
		return 0, err
	}
	if life != 0 && life != s.life {
		s.mu.Unlock()
		return 0, ErrBroken
	}
	s.corr++
	corr := s.corr
	s.asked[corr] = q
	s.out = add(s.out, corr)
	s.mu.Unlock()
	s.flush()
	return corr, nil
}

// begin waits until requests may go, and returns with mu held if they may.
func (s *Session) begin(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return Ended(ctx)
	}
	s.mu.Lock()
	if !s.ready || s.end != nil {
		if err := s.await(ctx); err != nil {
			s.mu.Unlock()
			return err
		}
	}
	return nil
}

// AskAgain is Ask for requests that may be repeated when their answer was lost.
func (s *Session) AskAgain(ctx context.Context, add func(dst []byte, corr uint64) []byte, late func(Answer)) (Answer, error) {
	for {
		a, err := s.Ask(ctx, 0, add, late)
		if !errors.Is(err, ErrBroken) {
			return a, err
		}
	}
}

// Sync returns when the daemon has read everything that was sent before, or has been told it again after a restart.
func (s *Session) Sync(ctx context.Context) error {
	_, err := s.AskAgain(ctx, func(dst []byte, corr uint64) []byte { return wire.AppendEmpty(dst, wire.Ping, corr) }, nil)
	return err
}

// Post sends frames that are answered in ways of their own. It waits while there is no
// connection, and then for nothing. The frames belong to one life of the connection, as in Ask.
// add is called once at most, with the session's lock held: what it notes is known to whom Joined
// tells of the next connection.
//
// hot: once per call.
func (s *Session) Post(ctx context.Context, life uint64, add func(dst []byte) []byte) error {
	if err := s.begin(ctx); err != nil {
		return err
	}
	if life != 0 && life != s.life {
		s.mu.Unlock()
		return ErrBroken
	}
	s.out = add(s.out)
	s.mu.Unlock()
	s.flush()
	return nil
}

// await waits for a connection; mu is held, but not while it waits.
func (s *Session) await(ctx context.Context) error {
	patience := time.NewTimer(downPatience)
	defer patience.Stop()
	for !s.ready && s.end == nil {
		changed := s.changed
		s.mu.Unlock()
		var err error
		select {
		case <-changed:
		case <-ctx.Done():
			err = Ended(ctx)
		case <-patience.C:
			err = yr.E(op, yr.Communication, "the node's daemon is gone and did not come back within %s", downPatience)
		}
		s.mu.Lock()
		if err != nil {
			if s.lost != nil {
				err = errors.Join(err, s.lost)
			}
			return err
		}
	}
	return s.end
}
