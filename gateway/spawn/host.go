package spawn

import (
	"bufio"
	"context"
	"errors"
	"net"
	"strconv"
	"sync"
	"syscall"
	"time"

	"github.com/valyala/fasthttp"
	"golang.org/x/sys/unix"
	"google.golang.org/protobuf/proto"

	pb "yr/gateway/spawn/spawnpb"
	"yr/pkg/yr"
	"yr/workloads/actors"
)

const (
	maxHostConns    = 1024
	maxOutcome      = 2*actors.MaxValue + 1<<20 // a state, a result and effects
	connIdle        = time.Second               // well before an SDK's server would hang up
	dialTimeout     = 3 * time.Second
	maxReusedBuffer = 64 << 10
)

// host is a client of an SDK's server. It pools its own connections, because HTTP clients neither report whether a request was
// sent, nor send it in one write, which the Node SDK needs.
type host struct {
	sdk, address  string
	formerAddress string // where 0.5.0 called this SDK by default, if that differs
	head          string // the request head, up to the value of Content-Length

	mu     sync.Mutex
	idle   []*hostConn // the most recently used last
	inUse  int
	reaper *time.Timer // set while there are idle connections
}

type hostConn struct {
	*net.TCPConn
	raw    syscall.RawConn
	reader *bufio.Reader
	buffer []byte
	used   time.Time
	stop   func() bool
}

// Connect returns the actors.Host that calls a registered program.
func Connect(p actors.Program) actors.Host {
	address := net.JoinHostPort("127.0.0.1", strconv.Itoa(p.Port))
	var former string
	if p.Dialect == rustSDK && p.Port == defaultPort(rustSDK) {
		former = net.JoinHostPort("127.0.0.1", strconv.Itoa(defaultPort("")))
	}
	return &host{sdk: p.Dialect, address: address, formerAddress: former,
		head: "POST /api/v1/actors/actions HTTP/1.1\r\nHost: " + address + "\r\nContent-Type: " + contentType + "\r\nContent-Length: "}
}

// Run implements actors.Host.
//
// hot: once per action.
func (h *host) Run(ctx context.Context, t *actors.Turn) (out actors.Outcome, _ error) {
	if want := t.Type.Initial.Type; want != "" && t.State.Type != want { // the Node SDK would crash
		return out, actors.Errorf(t.To, yr.Deserialization, "its state is a %q, and its program now has %q. The state is kept: run the former program, or see `yr actors restore` and `yr actors delete`", t.State.Type, want)
	}
	c, err := h.acquire(ctx)
	if err != nil {
		return out, err
	}
	response := fasthttp.AcquireResponse()
	defer fasthttp.ReleaseResponse(response)
	err = c.exchange(h.head, t, response)
	h.release(c, err == nil && !response.ConnectionClose() && c.reader.Buffered() == 0)

	failed := func(code yr.Code, what string) error {
		return actors.Errorf(t.To, code, "action %s: the host at %s %s. The state is as before; see that program's output", t.Action, h.address, what)
	}
	var o pb.Outcome
	switch {
	case errors.Is(err, fasthttp.ErrBodyTooLarge):
		return out, failed(yr.FrameMalformed, "answered with more than "+strconv.Itoa(maxOutcome)+" bytes")
	case err != nil && !time.Now().Before(t.Deadline):
		return out, failed(yr.DeadlineExceeded, "did not answer within values.actors.timeout_seconds")
	case err != nil:
		return out, failed(yr.WorkerLost, "gave no whole answer in HTTP")
	case response.StatusCode() != fasthttp.StatusOK:
		return out, failed(yr.UserException, "failed with status "+strconv.Itoa(response.StatusCode()))
	case decoding.Unmarshal(response.Body(), &o) != nil:
		return out, failed(yr.FrameMalformed, "answered with something that is no ActorInvocationResponse")
	case o.Context == nil:
		return out, failed(yr.UserException, "failed")
	}
	return outcomeOf(&o, t, h.sdk), nil
}

func (c *hostConn) exchange(head string, t *actors.Turn, into *fasthttp.Response) error {
	turn := turnOf(t)
	request := strconv.AppendInt(append(c.buffer[:0], head...), int64(proto.Size(turn)), 10)
	if t.Trace.SpanID.IsValid() {
		request = append(append(request, "\r\nTraceparent: "...), t.Trace.String()...)
	}
	request, err := proto.MarshalOptions{UseCachedSize: true}.MarshalAppend(append(request, "\r\n\r\n"...), turn)
	if err != nil {
		return err
	}
	if cap(request) <= maxReusedBuffer {
		c.buffer = request
	}
	_ = c.SetDeadline(t.Deadline) // after an error the write fails too
	if _, err := c.Write(request); err != nil {
		return err
	}
	return into.ReadLimitBody(c.reader, maxOutcome)
}

// usable reports whether the host has neither closed the connection nor sent unexpected bytes.
func (c *hostConn) usable() (usable bool) {
	_ = c.raw.Control(func(fd uintptr) {
		var one [1]byte
		_, err := unix.Read(int(fd), one[:])
		usable = errors.Is(err, unix.EAGAIN)
	})
	return usable
}

func (c *hostConn) close() {
	c.stop()
	_ = c.Close()
}

func (h *host) acquire(ctx context.Context) (c *hostConn, _ error) {
	h.mu.Lock()
	if h.inUse == maxHostConns {
		h.mu.Unlock()
		return nil, actors.ErrBusy
	}
	h.inUse++
	if last := len(h.idle) - 1; last >= 0 {
		c, h.idle = h.idle[last], h.idle[:last]
	}
	h.mu.Unlock()
	if c != nil {
		if c.usable() {
			return c, nil
		}
		c.close()
	}
	dialer := net.Dialer{Timeout: dialTimeout, KeepAlive: -1}
	conn, err := dialer.DialContext(ctx, "tcp", h.address)
	if h.formerAddress != "" && errors.Is(err, unix.ECONNREFUSED) {
		conn, err = dialer.DialContext(ctx, "tcp", h.formerAddress)
	}
	if err != nil {
		h.release(nil, false)
		if errors.Is(err, unix.ECONNREFUSED) {
			return nil, actors.ErrGone
		}
		return nil, actors.ErrBusy
	}
	c = &hostConn{TCPConn: conn.(*net.TCPConn), reader: bufio.NewReader(conn), stop: context.AfterFunc(ctx, func() { _ = conn.Close() })}
	c.raw, _ = c.SyscallConn() // cannot fail on an open connection
	return c, nil
}

func (h *host) release(c *hostConn, reusable bool) {
	if c != nil && !reusable {
		c.close()
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.inUse--
	if reusable {
		c.used, h.idle = time.Now(), append(h.idle, c)
		if h.reaper == nil {
			h.reaper = time.AfterFunc(connIdle, h.reap)
		}
	}
}

func (h *host) reap() {
	h.mu.Lock()
	defer h.mu.Unlock()
	for len(h.idle) > 0 && time.Since(h.idle[0].used) > connIdle {
		h.idle[0].close()
		h.idle = h.idle[1:]
	}
	h.reaper = nil
	if len(h.idle) > 0 {
		h.reaper = time.AfterFunc(connIdle, h.reap)
	}
}
