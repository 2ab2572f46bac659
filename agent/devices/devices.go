// Package devices is a node's part in device objects. It connects its processes
// with the cluster's table of locations, keeps that table when it is the first node
// of the slot map, and makes connections between processes (dial.go). It never sees
// device memory. DESIGN.md tells why.
package devices

import (
	"context"
	"errors"
	"net"
	"slices"
	"sync"
	"time"

	"yr/agent/devices/table"
	"yr/pkg/peer"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

const (
	protocol = "devices"
	// patience is for another daemon to take a connection and answer its first message.
	patience = 5 * time.Second
)

// Options configure a Service.
type Options struct {
	Node  yr.Node
	Peers *peer.Peers
}

// Service serves the device clients of a node. New, Open, Close.
type Service struct {
	opt     Options
	life    context.Context // every connection ends with it
	end     context.CancelFunc
	running sync.WaitGroup

	mu      sync.Mutex
	nodes   map[yr.Node]yr.SlotNode // that live
	keeper  yr.SlotNode             // of the table; zero before the first slot map
	local   map[string]*client      // by member: processes of this node
	table   *table.Table            // nil: another node keeps it
	members map[string]*client      // of that table, on any node
}

// A client is a member, and the link that leads to it.
type client struct {
	table.Member
	*link
}

// New returns a service that knows no table until Slots.
func New(opt Options) *Service {
	s := &Service{opt: opt, local: map[string]*client{}, members: map[string]*client{}}
	s.life, s.end = context.WithCancel(context.Background())
	return s
}

// Open begins to answer other nodes.
func (s *Service) Open(context.Context) error {
	l := s.opt.Peers.Listen(protocol)
	context.AfterFunc(s.life, func() { _ = l.Close() })
	s.running.Go(func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			s.running.Go(func() { s.servePeer(conn) })
		}
	})
	return nil
}

// Close ends all connections but those that processes have with each other.
func (s *Service) Close(context.Context) error {
	s.end()
	s.running.Wait()
	return nil
}

// Slots takes a new slot map. If the table moves, everybody is cut off, and tells the new one what they hold.
func (s *Service) Slots(m *yr.SlotMap) {
	living := slices.DeleteFunc(slices.Clone(m.Nodes), func(n yr.SlotNode) bool { return n.ID == "" })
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
	moved := living[0].ID != s.keeper.ID
	s.keeper = living[0]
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
	if s.keeper.ID == s.opt.Node {
		s.table = table.New(time.Now())
	}
}

// Serve takes the connection of a process that was admitted, and returns when that
// has ended. It calls welcome once the table can be reached, and fails only before.
func (s *Service) Serve(conn *net.UnixConn, who table.Member, welcome func() error) error {
	who.Node = s.opt.Node
	c := &client{who, newLink(conn)}
	s.mu.Lock()
	keeper := s.keeper
	s.local[c.ID] = c
	s.mu.Unlock()
	defer func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.local[c.ID] == c {
			delete(s.local, c.ID)
		}
	}()
	defer context.AfterFunc(s.life, c.close)()

	tell := func(m *message) { s.handle(c, m) }
	if keeper.ID == s.opt.Node || keeper.ID == "" {
		if err := s.join(c); err != nil {
			return err
		}
		defer s.leave(c)
	} else {
		join := &message{Kind: wirepb.DeviceMessage_JOIN, Member: c.ID, Tenant: string(c.Tenant), Pid: int64(c.PID), Command: c.Command}
		far, err := s.call(keeper, join)
		if err != nil {
			return err
		}
		up := newLink(far)
		var relay sync.WaitGroup
		relay.Go(func() {
			up.run(c.send)
			c.close()
		})
		defer relay.Wait()
		defer up.close()
		tell = up.send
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
			tell(m)
		}
	})
	return nil
}

// call makes a connection to another node, which has agreed to what first says.
func (s *Service) call(node yr.SlotNode, first *message) (net.Conn, error) {
	op := "reach node " + string(node.ID)
	ctx, cancel := context.WithTimeout(s.life, patience)
	defer cancel()
	conn, err := s.opt.Peers.Dial(ctx, node.Address, protocol)
	if err != nil {
		return nil, yr.E(op, yr.Communication, "%v", err)
	}
	_ = conn.SetDeadline(time.Now().Add(patience))
	var answer *message
	if _, err = conn.Write(encode(first)); err == nil {
		answer, err = receive(conn)
	}
	if err == nil && answer.GetCode() != 0 {
		err = errors.New(answer.GetText())
	}
	if err != nil {
		_ = conn.Close()
		return nil, yr.E(op, yr.Communication, "%v", err)
	}
	_ = conn.SetDeadline(time.Time{})
	return conn, nil
}

// servePeer is the other end of call.
func (s *Service) servePeer(conn net.Conn) {
	_ = conn.SetDeadline(time.Now().Add(patience))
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
	if agree(conn, s.join(c)) {
		defer context.AfterFunc(s.life, c.close)()
		c.run(func(m *message) { s.handle(c, m) })
	}
}

// agree answers the first message of another node, and closes a connection that is refused.
func agree(conn net.Conn, refusal error) bool {
	if _, err := conn.Write(encode(answerOf(0, refusal))); err != nil || refusal != nil {
		_ = conn.Close()
		return false
	}
	return true
}

func answerOf(request uint64, err error) *message {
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

// Views lists the device objects of the whole cluster, or nothing if another node keeps the table.
func (s *Service) Views() []yr.DeviceView {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.table == nil {
		return nil
	}
	return s.table.Views()
}
