// Package ports gives each web application a TCP port of its own, which is the same on every node.
//
// The port is part of the function's record, so it opens and closes with the function. This file keeps a node's
// listeners in step with the registry, and assign.go chooses the numbers.
package ports

import (
	"context"
	"errors"
	"net"
	"strconv"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"yr/pkg/durable"
	"yr/pkg/functions"
	"yr/pkg/retry"
	"yr/pkg/yr"
)

const (
	// retryInterval is how often a node tries to open a port that another program holds.
	retryInterval = 2 * time.Second
	// acceptPause follows a failed accept, which usually means that the process has no descriptor left.
	acceptPause = 50 * time.Millisecond
)

// Options configure Ports.
type Options struct {
	First, Last int      // the range from which this node assigns ports, inclusive
	Hosts       []string // the addresses to listen at, the node's own first
	Listen      func(address string) (net.Listener, error)

	Registry *functions.Registry
	Records  durable.Store
	Log      zerolog.Logger
}

// Ports is a net.Listener for the ports of all web applications.
type Ports struct {
	opt    Options
	conns  chan net.Conn
	ctx    context.Context
	cancel context.CancelFunc
	wg     sync.WaitGroup

	mu    sync.Mutex
	ports map[int]*port
}

// port is the state of one port on this node.
type port struct {
	function      yr.URN
	listeners     []net.Listener // empty while another program holds the port
	reservedUntil time.Time      // keeps the port open between Assign and the function's registration
	warned        bool           // the log says that the port cannot be opened
}

// New returns Ports without listeners.
func New(opt Options) *Ports {
	p := &Ports{opt: opt, conns: make(chan net.Conn), ports: map[int]*port{}}
	p.ctx, p.cancel = context.WithCancel(context.Background())
	return p
}

// Open opens the ports of the registered applications, and follows the registry until Close.
func (p *Ports) Open() {
	changed := p.opt.Registry.Changed()
	again := p.reconcile()
	p.wg.Go(func() {
		for {
			select {
			case <-p.ctx.Done():
				return
			case <-changed:
			case <-again:
			}
			changed = p.opt.Registry.Changed()
			again = p.reconcile()
		}
	})
}

// Close implements net.Listener. Accepted connections stay open.
func (p *Ports) Close() error {
	p.cancel()
	p.mu.Lock()
	for number := range p.ports {
		p.remove(number)
	}
	p.mu.Unlock()
	p.wg.Wait()
	return nil
}

// Accept implements net.Listener.
func (p *Ports) Accept() (net.Conn, error) {
	select {
	case conn := <-p.conns:
		return conn, nil
	case <-p.ctx.Done():
		return nil, net.ErrClosed
	}
}

// Addr implements net.Listener. It names the first port of the range.
func (p *Ports) Addr() net.Addr { return &net.TCPAddr{Port: p.opt.First} }

// Function returns the application that has a port, or nil.
//
// hot: once per request.
func (p *Ports) Function(number int) *yr.Function {
	p.mu.Lock()
	defer p.mu.Unlock()
	if open := p.ports[number]; open != nil {
		if f := p.opt.Registry.Get(open.function); f != nil && f.Service.Port == number {
			return f
		}
	}
	return nil
}

// registered returns the applications of the registry by their ports.
func (p *Ports) registered() map[int]yr.URN {
	byPort := map[int]yr.URN{}
	for _, f := range p.opt.Registry.All() {
		if f.Service.Port == 0 {
			continue
		}
		if u, _ := yr.ParseURN(f.URN); u == u.Draft() {
			byPort[f.Service.Port] = u
		}
	}
	return byPort
}

// reconcile opens and closes ports to match the registry. If work is left, the channel says when to try again.
func (p *Ports) reconcile() (again <-chan time.Time) {
	wanted := p.registered()
	p.mu.Lock()
	defer p.mu.Unlock()
	for number, open := range p.ports {
		if _, ok := wanted[number]; !ok && time.Now().After(open.reservedUntil) {
			p.remove(number)
		}
	}
	for number, u := range wanted {
		open, err := p.listen(number, u)
		open.reservedUntil = time.Time{}
		if len(open.listeners) > 0 || p.ctx.Err() != nil {
			continue
		}
		again = time.After(retryInterval)
		if !open.warned {
			open.warned = true
			p.opt.Log.Warn().Err(err).Stringer("function", u).Msg("the port of a web application stays closed until it is free")
		}
	}
	return again
}

// listen opens a port for a function, unless it is open. It stops at the first address that fails: nodes that share a
// machine cannot all have the loopback address. p.mu is held.
func (p *Ports) listen(number int, u yr.URN) (*port, error) {
	open := p.ports[number]
	if open == nil {
		open = new(port)
		p.ports[number] = open
	}
	open.function = u
	if len(open.listeners) > 0 || p.ctx.Err() != nil {
		return open, p.ctx.Err()
	}
	for _, host := range p.opt.Hosts {
		l, err := p.opt.Listen(net.JoinHostPort(host, strconv.Itoa(number)))
		if err != nil {
			return open, err
		}
		open.listeners = append(open.listeners, l)
		p.wg.Go(func() { p.acceptFrom(l) })
	}
	return open, nil
}

// remove closes a port. p.mu is held.
func (p *Ports) remove(number int) {
	for _, l := range p.ports[number].listeners {
		_ = l.Close()
	}
	delete(p.ports, number)
}

func (p *Ports) acceptFrom(l net.Listener) {
	for {
		conn, err := l.Accept()
		if err != nil {
			if errors.Is(err, net.ErrClosed) || !retry.Sleep(p.ctx, acceptPause) {
				return
			}
			continue
		}
		select {
		case p.conns <- conn:
		case <-p.ctx.Done():
			_ = conn.Close()
		}
	}
}
