package devices

import (
	"bufio"
	"cmp"
	"encoding/binary"
	"io"
	"net"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"
	"google.golang.org/protobuf/proto"

	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

const (
	// maxMessage fits the largest call: 10 000 keys of 1024 bytes, and a million blobs.
	maxMessage = 64 << 20
	// maxBacklog limits the bytes queued for a slow reader. Beyond it, the link is closed.
	maxBacklog = 2 * maxMessage
)

type message = wirepb.DeviceMessage

func encode(m *message) []byte {
	b, _ := proto.MarshalOptions{}.MarshalAppend(make([]byte, 4), m) // cannot fail: all strings are valid UTF-8
	binary.LittleEndian.PutUint32(b, uint32(len(b)-4))               //nolint:gosec // far below 4 GiB
	return b
}

// receive reads exactly one message, without reading ahead.
func receive(r io.Reader) (*message, error) {
	var head [4]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return nil, err
	}
	size := binary.LittleEndian.Uint32(head[:])
	if size > maxMessage {
		return nil, yr.E("device objects", yr.FrameMalformed, "a message of %d bytes is over the limit of %d", size, maxMessage)
	}
	body := make([]byte, size)
	if _, err := io.ReadFull(r, body); err != nil {
		return nil, err
	}
	m := &message{}
	return m, proto.Unmarshal(body, m)
}

// socket is a descriptor that can be passed to a process.
type socket interface {
	syscall.Conn
	io.Closer
}

// link is a message connection on which sending never blocks.
type link struct {
	conn net.Conn

	mu      sync.Mutex
	changed sync.Cond
	queue   []outgoing
	backlog int // bytes
	closed  bool
}

type outgoing struct {
	bytes  []byte
	socket socket // passed along with the bytes; may be nil
}

func newLink(conn net.Conn) *link {
	l := &link{conn: conn}
	l.changed.L = &l.mu
	return l
}

// run writes queued messages, and passes incoming ones to handle, until the link closes.
func (l *link) run(handle func(*message)) {
	var writer sync.WaitGroup
	writer.Go(l.write)
	in := bufio.NewReader(l.conn)
	for {
		m, err := receive(in)
		if err != nil {
			break
		}
		handle(m)
	}
	l.close()
	writer.Wait()
}

func (l *link) send(m *message) { l.sendSocket(m, nil) }

// sendSocket sends a message with a socket, and takes ownership of the socket. The link must be a Unix socket unless s is nil.
func (l *link) sendSocket(m *message, s socket) {
	p := outgoing{encode(m), s}
	l.mu.Lock()
	l.backlog += len(p.bytes)
	taken := !l.closed && l.backlog <= maxBacklog
	if taken {
		l.queue = append(l.queue, p)
		l.changed.Signal()
	}
	l.mu.Unlock()
	if !taken {
		p.release()
		l.close()
	}
}

func (l *link) close() {
	l.mu.Lock()
	rest := l.queue
	l.queue, l.closed = nil, true
	l.changed.Signal()
	l.mu.Unlock()
	for _, p := range rest {
		p.release()
	}
	_ = l.conn.Close()
}

func (l *link) write() {
	for {
		l.mu.Lock()
		for len(l.queue) == 0 && !l.closed {
			l.changed.Wait()
		}
		if l.closed {
			l.mu.Unlock()
			return
		}
		p := l.queue[0]
		l.queue[0] = outgoing{}
		l.queue, l.backlog = l.queue[1:], l.backlog-len(p.bytes)
		l.mu.Unlock()
		if err := p.write(l.conn); err != nil {
			l.close()
		}
	}
}

func (p outgoing) write(conn net.Conn) error {
	defer p.release()
	written := 0
	if p.socket != nil {
		raw, err := p.socket.SyscallConn()
		if err != nil {
			return err
		}
		var failure error
		err = raw.Control(func(fd uintptr) {
			written, _, failure = conn.(*net.UnixConn).WriteMsgUnix(p.bytes, unix.UnixRights(int(fd)), nil)
		})
		if err = cmp.Or(err, failure); err != nil || written == len(p.bytes) {
			return err
		}
	}
	_, err := conn.Write(p.bytes[written:])
	return err
}

func (p outgoing) release() {
	if p.socket != nil {
		_ = p.socket.Close()
	}
}
