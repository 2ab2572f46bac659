// Package devices is a node's service for device objects. It connects local processes to the cluster's location table, hosts that table on
// the first node of the slot map, and brokers connections between processes (dial.go). It never touches device memory. See DESIGN.md.
package devices

import (
	"context"
	"errors"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"yr/agent/devices/table"
	"yr/pkg/peer"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

const (
	protocol = "devices"
	// handshakeTimeout is how long another daemon may take to accept a connection, and to respond to its first message.
	handshakeTimeout = 5 * time.Second
)

// Options configure a Service.
type Options struct {
	Node  yr.Node
	Peers *peer.Peers
}

// Service serves the device clients of a node.
type Service struct {
	opt    Options
	ctx    context.Context // every connection ends with it
	cancel context.CancelFunc
	wg     sync.WaitGroup

	receivedBytes *prometheus.CounterVec

	mu         sync.Mutex
	nodes      map[yr.Node]yr.SlotNode // live nodes
	tableOwner yr.SlotNode             // zero before the first slot map
	local      map[string]*client      // processes on this node, by member ID
	table      *table.Table            // nil unless this node is tableOwner
	members    map[string]*client      // the table's members on all nodes
}

// client is a member with its connection.
type client struct {
	table.Member
	*link
}

// New returns a Service. It has no table until the first call of Slots.
func New(opt Options) *Service {
	s := &Service{opt: opt, local: map[string]*client{}, members: map[string]*client{}, receivedBytes: newReceivedBytes()}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	return s
}

// Open starts accepting connections from other nodes.
func (s *Service) Open(context.Context) error {
	l := s.opt.Peers.Listen(protocol)
	context.AfterFunc(s.ctx, func() { _ = l.Close() })
	s.wg.Go(func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			s.wg.Go(func() { s.servePeer(conn) })
		}
	})
	return nil
}

// Close closes all connections except direct ones between processes.
func (s *Service) Close(context.Context) error {
	s.cancel()
	s.wg.Wait()
	return nil
}

// Slots applies a new slot map. If the table moves, all clients are disconnected, and register their objects with the new table.
func (s *Service) Slots(m *yr.SlotMap) {
	living := slices.DeleteFunc(slices.Clone(m.Nodes), func(n yr.SlotNode) bool { return n.ID == "" || n.Unreachable() })
	if len(living) == 0 {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	before := s.nodes
	s.nodes = map[yr.Node]yr.SlotNode{}
	for _, n := range living {
		s.nodes[n.ID] = n
	}
	moved := living[0].ID != s.tableOwner.ID || living[0].Outages > s.tableOwner.Outages
	s.tableOwner = living[0]
	for _, c := range s.members {
		if moved || before[c.Node].ID != "" && s.nodes[c.Node].ID == "" {
			c.close()
		}
	}
	if !moved {
		return
	}
	for _, c := range s.local {
		c.close()
	}
	s.table, s.members = nil, map[string]*client{}
	if s.tableOwner.ID == s.opt.Node {
		s.table = table.New(time.Now())
	}
}

// Serve handles the connection of an admitted process until it closes. It calls welcome once the table is reachable, and returns no error
// after that.
func (s *Service) Serve(conn *net.UnixConn, member table.Member, welcome func() error) error {
	member.Node = s.opt.Node
	c := &client{member, newLink(conn)}
	s.mu.Lock()
	tableOwner := s.tableOwner
	s.local[c.ID] = c
	s.mu.Unlock()
	defer func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.local[c.ID] == c {
			delete(s.local, c.ID)
		}
	}()
	defer context.AfterFunc(s.ctx, c.close)()

	toTable := func(m *message) { s.handle(c, m) }
	if tableOwner.ID == s.opt.Node || tableOwner.ID == "" {
		if err := s.join(c); err != nil {
			return err
		}
		defer s.leave(c)
	} else {
		join := &message{Kind: wirepb.DeviceMessage_JOIN, Member: c.ID, Tenant: string(c.Tenant), Pid: int64(c.PID), Command: c.Command}
		upstream, err := s.dialPeer(tableOwner, join)
		if err != nil {
			return err
		}
		up := newLink(upstream)
		var relay sync.WaitGroup
		relay.Go(func() {
			up.run(c.send)
			c.close()
		})
		defer relay.Wait()
		defer up.close()
		toTable = up.send
	}
	if err := welcome(); err != nil {
		c.close()
		return err
	}
	var dials sync.WaitGroup
	defer dials.Wait()
	c.run(func(m *message) {
		if m.GetKind() == wirepb.DeviceMessage_DIAL {
			dials.Go(func() { s.dial(c, m) })
		} else {
			s.count(m)
			toTable(m)
		}
	})
	return nil
}

// dialPeer connects to another node, sends first, and waits for the node to accept it.
func (s *Service) dialPeer(node yr.SlotNode, first *message) (net.Conn, error) {
	op := "reach node " + string(node.ID)
	ctx, cancel := context.WithTimeout(s.ctx, handshakeTimeout)
	defer cancel()
	dial := s.opt.Peers.Dial
	if first.GetKind() == wirepb.DeviceMessage_DIAL { // two processes take over the socket
		dial = s.opt.Peers.DialPlain
	}
	conn, err := dial(ctx, node.Address, protocol)
	if err != nil {
		return nil, yr.E(op, yr.Communication, "%v", err)
	}
	_ = conn.SetDeadline(time.Now().Add(handshakeTimeout))
	var response *message
	if _, err = conn.Write(encode(first)); err == nil {
		response, err = receive(conn)
	}
	if err == nil && response.GetCode() != 0 {
		err = errors.New(response.GetText())
	}
	if err != nil {
		_ = conn.Close()
		return nil, yr.E(op, yr.Communication, "%v", err)
	}
	_ = conn.SetDeadline(time.Time{})
	return conn, nil
}

// servePeer is the server side of dialPeer.
func (s *Service) servePeer(conn net.Conn) {
	_ = conn.SetDeadline(time.Now().Add(handshakeTimeout))
	first, err := receive(conn)
	_ = conn.SetDeadline(time.Time{})
	if err != nil {
		_ = conn.Close()
		return
	}
	if first.GetKind() == wirepb.DeviceMessage_DIAL {
		s.accept(conn, first)
		return
	}
	c := &client{table.Member{
		ID: first.GetMember(), Node: conn.RemoteAddr().(peer.Addr).Node, Tenant: yr.Tenant(first.GetTenant()),
		PID: int(first.GetPid()), Command: first.GetCommand(),
	}, newLink(conn)}
	defer s.leave(c)
	if finishHandshake(conn, s.join(c)) {
		defer context.AfterFunc(s.ctx, c.close)()
		c.run(func(m *message) { s.handle(c, m) })
	}
}

// finishHandshake responds to another node's first message. It closes a refused connection and returns false.
func finishHandshake(conn net.Conn, refusal error) bool {
	if _, err := conn.Write(encode(newResponse(0, refusal))); err != nil || refusal != nil {
		_ = conn.Close()
		return false
	}
	return true
}

func newResponse(request uint64, err error) *message {
	m := &message{Kind: wirepb.DeviceMessage_ANSWER, Request: request}
	if err != nil {
		m.Code, m.Text = uint32(yr.CodeOf(err)), err.Error() //nolint:gosec // codes are small and positive
	}
	return m
}

func (s *Service) join(c *client) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.table == nil {
		return yr.E("device objects", yr.Communication, "node %s does not keep their table now", s.opt.Node)
	}
	if old := s.members[c.ID]; old != nil {
		old.close()
	}
	s.members[c.ID] = c
	s.deliver(s.table.Join(time.Now(), c.Member))
	return nil
}

func (s *Service) handle(c *client, m *message) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.members[c.ID] == c {
		s.deliver(s.table.Handle(time.Now(), c.ID, m))
	}
}

func (s *Service) leave(c *client) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.members[c.ID] == c {
		delete(s.members, c.ID)
		s.deliver(s.table.Leave(time.Now(), c.ID))
	}
}

func (s *Service) deliver(sends []table.Send) {
	for _, one := range sends {
		s.members[one.To].send(one.Message)
	}
}

// Views lists the cluster's device objects, or nothing if another node owns the table.
func (s *Service) Views() []yr.DeviceView {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.table == nil {
		return nil
	}
	return s.table.Views()
}
