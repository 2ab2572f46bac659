package guest

import (
	"crypto/rand"
	"errors"
	"net"
	"os"
	"strconv"
	"sync"
	"time"
)

// The sandbox's end of the connections that travel in calls.

// The methods of a sandbox's instance. Each takes and returns a Packet.
const (
	Dial  = "dial"
	Read  = "read"
	Write = "write"
	Close = "close"
)

// MaxData lets a Packet travel inside its frame, because a sandbox has no shared memory.
const MaxData = 60 << 10

const (
	readTimeout    = 30 * time.Second // after which Read returns no data
	abandonedAfter = 10 * time.Minute // without a call
)

// Packet is a step of a connection.
type Packet struct {
	Conn string `json:"conn"`
	Port int    `json:"port"` // of Dial; 0: the guest's HTTP server
	Data []byte `json:"data"`
	EOF  bool   `json:"eof"`
}

// tunnels is also the listener of the guest's HTTP server.
type tunnels struct {
	accepted chan net.Conn
	conns    sync.Map // ID -> *tunnelConn
}

type tunnelConn struct {
	net.Conn
	abandoned *time.Timer
}

func (t *tunnels) Accept() (net.Conn, error) { return <-t.accepted, nil }
func (t *tunnels) Close() error              { return nil }
func (t *tunnels) Addr() net.Addr            { return &net.UnixAddr{} }

func (t *tunnels) handle(method string, p Packet) (Packet, error) {
	if method == Dial {
		return t.dial(p.Port)
	}
	found, _ := t.conns.Load(p.Conn)
	c, ok := found.(*tunnelConn)
	if !ok {
		return Packet{}, net.ErrClosed
	}
	c.abandoned.Reset(abandonedAfter)
	switch method {
	case Read:
		data := make([]byte, MaxData)
		_ = c.SetReadDeadline(time.Now().Add(readTimeout))
		n, err := c.Read(data)
		return Packet{Data: data[:n], EOF: err != nil && !errors.Is(err, os.ErrDeadlineExceeded)}, nil
	case Write:
		_, err := c.Write(p.Data)
		return Packet{}, err
	}
	t.drop(p.Conn)
	return Packet{}, nil
}

func (t *tunnels) dial(port int) (_ Packet, err error) {
	conn, server := net.Pipe()
	if port == 0 {
		t.accepted <- server
	} else if conn, err = net.DialTimeout("tcp", "localhost:"+strconv.Itoa(port), readTimeout); err != nil {
		return Packet{}, err
	}
	id := rand.Text()
	t.conns.Store(id, &tunnelConn{conn, time.AfterFunc(abandonedAfter, func() { t.drop(id) })})
	return Packet{Conn: id}, nil
}

func (t *tunnels) drop(id any) {
	if found, ok := t.conns.LoadAndDelete(id); ok {
		c := found.(*tunnelConn)
		c.abandoned.Stop()
		_ = c.Close()
	}
}

func (t *tunnels) closeAll() {
	for id := range t.conns.Range {
		t.drop(id)
	}
}
