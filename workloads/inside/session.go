// Package inside is the session of the yr binary as the worker of an instance, inside a container.
// Arguments and results travel in frames, so it maps no shared memory.
package inside

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"time"

	"yr/pkg/portable"
	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

const (
	resumeTimeout = time.Minute // after which a container without a daemon ends
	resumeRetry   = 100 * time.Millisecond
)

var errRejected = errors.New("the session has ended")

// Worker is what a session serves. Arguments are a serialized portable list.
type Worker struct {
	Language     string
	Construct    func(args []byte) error                       // may be nil
	Call         func(method string, args []byte) (any, error) // each call has its own goroutine
	Disconnected func()                                        // the results of running calls are lost; may be nil
}

type session struct {
	Worker
	hello *wirepb.Hello // of the next connection
	state wirepb.WorkerState
	heard time.Time // when the last accepted connection ended
}

func takeVariable(name string) string {
	value := os.Getenv(name)
	_ = os.Unsetenv(name)
	return value
}

// Serve returns nil when the node shuts the worker down. It resumes the session after each crash of the daemon.
func (w Worker) Serve(path string) error {
	s := &session{Worker: w, heard: time.Now(), hello: &wirepb.Hello{
		Role: uint32(yr.RoleWorker), Language: w.Language,
		WorkerId: []byte(takeVariable("YR_WORKER_ID")), Token: takeVariable("YR_WORKER_TOKEN"),
	}}
	for {
		err := s.serve(path)
		if err == nil || errors.Is(err, errRejected) || time.Since(s.heard) > resumeTimeout {
			return err
		}
		if w.Disconnected != nil {
			w.Disconnected()
		}
		time.Sleep(resumeRetry)
	}
}

func (s *session) serve(path string) error {
	conn, err := net.Dial("unix", path)
	if err != nil {
		return err
	}
	defer conn.Close()
	_, _ = conn.Write(wire.AppendHello(nil, wire.OldestVersion, wire.Version, s.hello)) // the read reports a broken connection
	for in := bufio.NewReader(conn); ; {
		h, body, err := readFrame(in)
		if err != nil {
			return err
		}
		switch h.Type {
		case wire.Welcome:
			defer func() { s.heard = time.Now() }()
			err = s.welcomed(conn, body)
		case wire.TaskType:
			err = s.startTask(conn, h, body)
		case wire.Shutdown:
			return nil
		case wire.Reject:
			return fmt.Errorf("%w: %q", errRejected, body)
		}
		if err != nil {
			return err
		}
	}
}

func readFrame(in *bufio.Reader) (h wire.Header, body []byte, err error) {
	head, err := in.Peek(wire.HeaderLen)
	if err != nil {
		return h, nil, err
	}
	frame := make([]byte, wire.HeaderLen+int(binary.LittleEndian.Uint32(head)))
	if _, err := io.ReadFull(in, frame); err != nil {
		return h, nil, err
	}
	h, body, _, err = wire.Next(frame)
	return h, body, err
}

func (s *session) welcomed(conn net.Conn, body []byte) error {
	var m wirepb.Welcome
	if err := wire.DecodeMessage(wire.Welcome, body, &m); err != nil {
		return err
	}
	if m.GetResumed() {
		_, err := conn.Write(wire.AppendEmpty(nil, wire.Announced, 0))
		return err
	}
	s.state.Assignment = m.GetAssignment()
	s.hello.Prefix, s.hello.ResumeToken, s.hello.Worker = m.GetPrefix(), m.GetResumeToken(), &s.state
	return nil
}

func (s *session) startTask(conn net.Conn, h wire.Header, body []byte) error {
	task, _, _, err := wire.DecodeTask(body)
	if err != nil {
		return err
	}
	s.state.LastDelivery = h.Corr
	if h.Flags&wire.Construct != 0 {
		if s.Construct != nil {
			if err := s.Construct(task.Args); err != nil {
				return fmt.Errorf("%w: %w", errRejected, err)
			}
		}
		s.state.InstanceState = uint32(yr.StateRunning)
		_, err := conn.Write(wire.AppendResult(nil, h.Corr, task.ID, nil))
		return err
	}
	go func() {
		data, err := s.call(string(task.Method), task.Args)
		value := wire.Value{Kind: wire.Inline, Data: data}
		if err != nil {
			value = wire.Value{Kind: wire.Failed, Code: yr.Communication, Data: []byte(err.Error())}
		}
		_, _ = conn.Write(wire.AppendResult(nil, h.Corr, task.ID, []wire.Value{value}))
	}()
	return nil
}

func (s *session) call(method string, encoded []byte) ([]byte, error) {
	reply, err := s.Call(method, encoded)
	if err != nil {
		return nil, err
	}
	return portable.AppendSerialized(nil, reply, nil)
}
