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
	// Watch returns the sandbox's activity once it differs from the packet's.
	Watch = "watch"
	// Seal prepares the end of a sandbox that is no more active than the packet says. EOF reports success.
	Seal = "seal"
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

	Activity    Activity `json:"activity,omitempty"`
	IdleSeconds float64  `json:"idle,omitempty"` // the idle timeout
}

// tunnels is also the listener of the guest's HTTP server.
type tunnels struct {
	accepted chan net.Conn
	conns    sync.Map // ID -> *tunnelConn
	guest    *guest
	used     chan struct{} // signals that a connection has opened or closed

	mu       sync.Mutex
	open     int // connections
	lastUsed time.Time
	sealed   bool
}

// ErrSealed is the failure of a Dial after Seal.
var ErrSealed = errors.New("the sandbox is being stopped")

// count records that a connection opens or closes. It returns false if the sandbox is sealed.
func (t *tunnels) count(change int) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.open, t.lastUsed = t.open+change, time.Now()
	select {
	case t.used <- struct{}{}:
	default:
	}
	return !t.sealed
}

// idleTime returns how long there has been no connection.
func (t *tunnels) idleTime() (idle time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.idleTimeLocked()
}

func (t *tunnels) idleTimeLocked() time.Duration {
	if t.open > 0 {
		return 0
	}
	return time.Since(t.lastUsed)
}

func (t *tunnels) sealIf(condition func(idle time.Duration) bool) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.sealed = t.sealed || condition(t.idleTimeLocked())
	return t.sealed
}

func (t *tunnels) isSealed() bool { return t.sealIf(func(time.Duration) bool { return false }) }

type tunnelConn struct {
	net.Conn
	abandoned *time.Timer
}

func (t *tunnels) Accept() (net.Conn, error) { return <-t.accepted, nil }
func (t *tunnels) Close() error              { return nil }
func (t *tunnels) Addr() net.Addr            { return &net.UnixAddr{} }

func (t *tunnels) handle(method string, p Packet) (Packet, error) {
	switch method {
	case Dial:
		return t.dial(p.Port)
	case Watch:
		if t.isSealed() { // the daemon has crashed before it could end the sandbox
			return Packet{Activity: Expired}, nil
		}
		return Packet{Activity: t.guest.watchActivity(p.Activity, seconds(p.IdleSeconds))}, nil
	case Seal:
		return Packet{EOF: t.guest.seal(p.Activity, seconds(p.IdleSeconds))}, nil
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
	if !t.count(1) {
		return Packet{}, ErrSealed
	}
	conn, server := net.Pipe()
	if port == 0 {
		t.accepted <- server
	} else if conn, err = net.DialTimeout("tcp", "localhost:"+strconv.Itoa(port), readTimeout); err != nil {
		t.count(-1)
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
		t.count(-1)
		_ = c.Close()
	}
}

func (t *tunnels) closeAll() {
	for id := range t.conns.Range {
		t.drop(id)
	}
}
