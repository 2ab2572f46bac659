package session

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"yr/pkg/retry"
	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

// Node is a way to a node's daemon. The daemon itself is one for programs inside it.
type Node interface {
	// Connect makes a connection, on which nothing was said yet. One goroutine reads it, and one
	// at a time writes it.
	Connect(ctx context.Context) (io.ReadWriteCloser, error)
	// Map returns the descriptor of a segment of shared memory, which the caller closes.
	Map(ctx context.Context, m *wirepb.MapRequest) (fd int, err error)
}

// stream is a connection that can be written without waiting.
type stream interface {
	io.ReadWriteCloser
	TryWrite(b []byte) (n int, err error)
}

// patient is one that cannot: the writer writes everything.
type patient struct{ io.ReadWriteCloser }

func (patient) TryWrite([]byte) (int, error) { return 0, nil }

// reconnect makes a new connection; nil once the session is closed.
func (s *Session) reconnect() stream {
	resume, broke := s.Welcome(), time.Now()
	backoff := retry.Backoff{Min: firstDelay, Max: longestDelay}
	for s.ctx.Err() == nil {
		conn, err := s.connect(s.ctx, resume)
		if err == nil {
			return conn
		}
		if resume != nil && s.givesUp(err, time.Since(broke)) {
			s.onLost(&yr.Error{Op: op, Code: yr.Communication, Msg: "the session was lost", Err: errors.Join(s.Parted(), err)})
			if s.options.Worker != nil {
				return nil
			}
			resume = nil
		}
		var refused *refusal
		if errors.As(err, &refused) && resume != nil {
			resume = nil // this daemon does not know the session: begin another one
			continue
		}
		s.mu.Lock()
		s.lost = err
		s.mu.Unlock()
		backoff.Sleep(s.ctx)
	}
	return nil
}

// connect opens a session or resumes one, and lets requests go.
func (s *Session) connect(ctx context.Context, resume *wirepb.Welcome) (stream, error) {
	ctx, cancel := context.WithTimeout(ctx, helloTimeout)
	defer cancel()
	made, err := s.options.Node.Connect(ctx)
	if err != nil {
		return nil, err
	}
	conn, ok := made.(stream)
	if !ok {
		conn = patient{made}
	}
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	welcome, err := s.greet(conn, s.hello(resume))
	if !stop() && err == nil {
		err = Ended(ctx)
	}
	if err == nil {
		err = s.checkEdition(welcome)
	}
	if err != nil {
		_ = conn.Close()
		return nil, err
	}
	s.mu.Lock()
	s.conn, s.welcome, s.lost = conn, welcome, nil
	s.life++
	s.mu.Unlock()
	for _, f := range s.joined {
		f(welcome.GetResumed())
	}
	if welcome.GetResumed() {
		s.Send(0, func(dst []byte) []byte { return wire.AppendEmpty(dst, wire.Announced, 0) })
	}
	s.mu.Lock()
	s.ready = true
	s.announce()
	s.mu.Unlock()
	return conn, nil
}

// Hello says what this program is.
func Hello(role yr.Role, tenant, token string) *wirepb.Hello {
	return &wirepb.Hello{
		Role: uint32(role), Language: "go", LanguageVersion: strings.TrimPrefix(runtime.Version(), "go"),
		Pid: int64(os.Getpid()), Command: filepath.Base(os.Args[0]), Tenant: tenant, Token: token,
	}
}

func (s *Session) hello(resume *wirepb.Welcome) *wirepb.Hello {
	h := proto.CloneOf(s.options.Hello)
	if resume != nil {
		h.Prefix, h.ResumeToken, h.Job = resume.GetPrefix(), resume.GetResumeToken(), resume.GetJob()
		if w := s.options.Worker; w != nil {
			h.Worker, h.Leases = w.State(), s.arena.leases()
		}
	}
	return h
}

// refusal is a daemon's REJECT: it is there, and does not want this session.
type refusal struct{ error }

func (r *refusal) Unwrap() error { return r.error }

// greet says HELLO and reads the answer.
func (s *Session) greet(conn stream, h *wirepb.Hello) (_ *wirepb.Welcome, err error) {
	frame := wire.AppendHello(nil, wire.OldestVersion, wire.Version, h)
	if sock, ok := conn.(localSocket); ok && h.GetHasProgressPage() {
		err = sock.WriteWithDescriptor(frame, int(s.options.Worker.Page.Fd()))
	} else {
		_, err = conn.Write(frame)
	}
	if err != nil {
		return nil, yr.Wrap(op, yr.Communication, err)
	}
	head, body, err := readFrame(conn)
	if err != nil {
		return nil, yr.Wrap(op, yr.Communication, err)
	}
	switch head.Type {
	case wire.Welcome:
		w := &wirepb.Welcome{}
		return w, wire.DecodeMessage(wire.Welcome, body, w)
	case wire.Reject:
		return nil, &refusal{StatusError("the daemon refused the session", body)}
	}
	return nil, yr.E(op, yr.FrameMalformed, "the daemon answered HELLO with a frame of type %d", head.Type)
}

// readFrame reads one frame of a connection on which no more come yet.
func readFrame(conn io.Reader) (wire.Header, []byte, error) {
	frame := make([]byte, wire.HeaderLen, 512)
	if _, err := io.ReadFull(conn, frame); err != nil {
		return wire.Header{}, nil, err
	}
	h, _, _, err := wire.Next(frame)
	if err != nil && h.Length > wire.MaxBody {
		return h, nil, err
	}
	body := make([]byte, h.Length)
	_, err = io.ReadFull(conn, body)
	return h, body, err
}

// StatusError reads a Status; it is nil if that says that all went well.
func StatusError(what string, body []byte) error {
	m := &wirepb.Status{}
	if err := wire.DecodeMessage(wire.Done, body, m); err != nil {
		return err
	}
	if m.GetCode() == 0 {
		return nil
	}
	return &yr.Error{Op: what, Code: yr.Code(m.GetCode()), Msg: m.GetMessage()}
}
