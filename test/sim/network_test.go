package sim

// The network: machines, their processes, and TCP between them. It knows nothing of yr.

import (
	"context"
	"net"
	"net/netip"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// network connects machines. Its lock guards all machines, processes, listening sockets and connections.
type network struct {
	random    *random
	slowLinks atomic.Bool // the handshake of a link between nodes is late, as after the loss of a packet

	mu       sync.Mutex
	machines map[netip.Addr]*machine
	cut      map[[2]*machine]int // how many faults drop the packets from one machine to another
	conns    map[*conn]struct{}  // the open ones
	sent     int                 // bytes, on all connections
	changed  chan struct{}       // closed and replaced by change
}

type machine struct {
	net     *network
	ip      netip.Addr
	off     bool
	sockets map[string]*socket // by address or path

	refusesConnections bool // as a firewall does; open ones go on
}

// process owns connections. Its goroutines cannot be stopped, so a pause or an end takes effect at its I/O.
type process struct {
	*machine
	ctx    context.Context // ends with the process
	cancel context.CancelFunc
	paused bool
}

func newNetwork(r *random) *network {
	return &network{
		random: r, machines: map[netip.Addr]*machine{}, cut: map[[2]*machine]int{},
		conns: map[*conn]struct{}{}, changed: make(chan struct{}),
	}
}

func (n *network) addMachine() *machine {
	n.mu.Lock()
	defer n.mu.Unlock()
	ip := netip.AddrFrom4([4]byte{192, 0, 2, 1})
	for n.machines[ip] != nil {
		ip = ip.Next()
	}
	n.machines[ip] = &machine{net: n, ip: ip, sockets: map[string]*socket{}}
	return n.machines[ip]
}

// change runs f under the lock and wakes everything that may be waiting for it.
func (n *network) change(f func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	f()
	for c := range n.conns {
		c.pathChanged()
	}
	close(n.changed)
	n.changed = make(chan struct{})
}

// await returns when done, which runs under the lock, reports true.
func (n *network) await(ctx context.Context, done func() bool) error {
	for ctx.Err() == nil {
		n.mu.Lock()
		ok, changed := done(), n.changed
		n.mu.Unlock()
		if ok {
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
	return ctx.Err()
}

// drop discards the packets on the given paths until heal is called.
func (n *network) drop(paths [][2]*machine) (heal func()) {
	add := func(count int) {
		n.change(func() {
			for _, path := range paths {
				n.cut[path] += count
			}
		})
	}
	add(1)
	return func() { add(-1) }
}

func (m *machine) reaches(to *machine) bool {
	return !m.off && !to.off && m.net.cut[[2]*machine{m, to}] == 0
}

func (m *machine) talksTo(other *machine) bool { return m.reaches(other) && other.reaches(m) }

func (m *machine) latency(to *machine) time.Duration {
	if m == to {
		return 0
	}
	return m.net.random.between(100*time.Microsecond, 600*time.Microsecond)
}

func (m *machine) setPower(on bool) { m.net.change(func() { m.off = !on }) }

// spawn starts a process that ends at the latest with ctx.
func (m *machine) spawn(ctx context.Context) *process {
	p := &process{machine: m}
	p.ctx, p.cancel = context.WithCancel(ctx)
	context.AfterFunc(p.ctx, p.end)
	return p
}

// end closes what the process has open, as the kernel does.
func (p *process) end() {
	p.cancel()
	p.net.change(func() {
		for c := range p.net.conns {
			if c.owner == p {
				c.close()
			}
		}
		for address, s := range p.sockets {
			if s.owner == p {
				delete(p.sockets, address)
			}
		}
	})
}

func (p *process) ended() bool { return p.ctx.Err() != nil }

func (p *process) setPaused(paused bool) { p.net.change(func() { p.paused = paused }) }

// awaitRunning blocks while the process is paused. It fails once the process has ended.
func (p *process) awaitRunning() error {
	return p.net.await(p.ctx, func() bool { return !p.paused })
}

// dial connects to a TCP address, or to a Unix socket of the same machine. A lost SYN is sent again after 1, 2, 4 ... seconds.
func (p *process) dial(ctx context.Context, kind, address string) (net.Conn, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(p.ctx, cancel)()
	n, to := p.net, p.machine
	failed := func(err error) (net.Conn, error) { return nil, &net.OpError{Op: "dial", Net: kind, Err: err} }
	for wait := time.Second; ; wait *= 2 {
		if err := n.await(ctx, func() bool { return !p.paused }); err != nil {
			return failed(err)
		}
		n.mu.Lock()
		if at, err := netip.ParseAddrPort(address); err == nil && !at.Addr().IsLoopback() {
			to = n.machines[at.Addr()]
		}
		open := p.talksTo(to)
		n.mu.Unlock()
		if open {
			wait = 2 * p.latency(to)
		}
		if !sleep(ctx, wait) {
			return failed(ctx.Err())
		}
		if open {
			break
		}
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	s := to.sockets[address]
	if s == nil || s.owner.ended() || p.ended() || to.refusesConnections && to != p.machine {
		return failed(syscall.ECONNREFUSED)
	}
	ours, theirs := connect(p, s.owner)
	s.backlog = append(s.backlog, theirs)
	signal(s.ready)
	return ours, nil
}

// socket is a listening socket. It belongs to a daemon's parent, so connections wait in it while the daemon restarts.
type socket struct {
	owner   *process
	address net.Addr
	backlog []*conn
	ready   chan struct{}
}

// listen returns the socket at an address, which p opens unless it has done so before.
func (p *process) listen(kind, address string) *socket {
	p.net.mu.Lock()
	defer p.net.mu.Unlock()
	if s := p.sockets[address]; s != nil && s.owner == p {
		return s
	}
	s := &socket{owner: p, address: &net.UnixAddr{Net: kind, Name: address}, ready: make(chan struct{}, 1)}
	if at, err := netip.ParseAddrPort(address); err == nil {
		s.address = net.TCPAddrFromAddrPort(at)
	}
	p.sockets[address] = s
	return s
}

// listener is one process's descriptor of a socket.
type listener struct {
	*socket
	process *process
	closed  context.Context
	close   context.CancelFunc
}

func (s *socket) listenerOf(p *process) *listener {
	l := &listener{socket: s, process: p}
	l.closed, l.close = context.WithCancel(p.ctx)
	return l
}

func (l *listener) Accept() (net.Conn, error) {
	n := l.process.net
	for l.closed.Err() == nil {
		n.mu.Lock()
		if len(l.backlog) > 0 {
			defer n.mu.Unlock()
			c := l.backlog[0]
			l.backlog, c.owner = slices.Delete(l.backlog, 0, 1), l.process
			return c, nil
		}
		n.mu.Unlock()
		select {
		case <-l.ready:
		case <-l.closed.Done():
		}
	}
	return nil, net.ErrClosed
}

func (l *listener) Close() error {
	l.close()
	return nil
}

func (l *listener) Addr() net.Addr { return l.address }

// SetDeadline supports only a deadline that has passed, with which the agent ends its Accept.
func (l *listener) SetDeadline(t time.Time) error {
	if t.IsZero() || t.After(time.Now()) {
		return os.ErrNoDeadline
	}
	return l.Close()
}

func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// sleep reports whether d has passed before ctx ended.
func sleep(ctx context.Context, d time.Duration) bool {
	if d > 0 {
		timer := time.NewTimer(d)
		defer timer.Stop()
		select {
		case <-timer.C:
		case <-ctx.Done():
		}
	}
	return ctx.Err() == nil
}
