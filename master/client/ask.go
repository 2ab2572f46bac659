package client

// Questions to the leader. Each is put to whoever leads until it is answered or its
// context ends; without a deadline of its own a question waits ten seconds.

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"yr/master"
	"yr/master/internal/codec"
	"yr/master/masterpb"
	"yr/pkg/yr"
	"yr/scheduler"
)

// ErrGone says that the leader knows no living node of that tag or id, as opposed
// to not having answered.
var ErrGone = errors.New("there is no such node in the cluster")

// ask bounds a question and puts it.
func (c *Client) ask(ctx context.Context, question func(context.Context, masterpb.MasterClient) error) error {
	if _, bounded := ctx.Deadline(); !bounded {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, askPatience)
		defer cancel()
	}
	return c.leaders.ask(ctx, question)
}

// Schedule asks the leader where a request fits, with all nodes in view; this node
// is tried first. If the verdict is Placed, the node is returned too and its room
// is held back until it reports, or for two seconds; the plan cannot be used with
// scheduler.Node.Take.
func (c *Client) Schedule(ctx context.Context, r scheduler.Request) (scheduler.Plan, master.Neighbour, error) {
	var answer *masterpb.ScheduleResponse
	request := codec.Request(c.options.Machine.ID, r)
	err := c.ask(ctx, func(ctx context.Context, leader masterpb.MasterClient) (err error) {
		answer, err = leader.Schedule(ctx, request)
		return err
	})
	if err != nil {
		return scheduler.Plan{}, master.Neighbour{}, err
	}
	plan, err := codec.SchedulerPlan(answer)
	if err != nil || len(answer.GetNeighbour()) == 0 {
		return plan, master.Neighbour{}, err
	}
	node, err := c.meet(answer.GetNeighbour())
	return plan, node, err
}

// ScheduleGroup is Schedule for several requests at once: all of them are placed, or none.
func (c *Client) ScheduleGroup(ctx context.Context, g scheduler.Group) (scheduler.GroupPlan, error) {
	var answer *masterpb.ScheduleGroupResponse
	request := codec.Group(c.options.Machine.ID, g)
	err := c.ask(ctx, func(ctx context.Context, leader masterpb.MasterClient) (err error) {
		answer, err = leader.ScheduleGroup(ctx, request)
		return err
	})
	if err != nil {
		return scheduler.GroupPlan{}, err
	}
	for _, raw := range answer.GetNeighbours() {
		if _, err := c.meet(raw); err != nil {
			return scheduler.GroupPlan{}, err
		}
	}
	return codec.SchedulerGroupPlan(answer)
}

// meet remembers a node that the leader described.
func (c *Client) meet(raw []byte) (master.Neighbour, error) {
	n, err := codec.NeighbourOf(raw)
	if err != nil {
		return n, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.view.meet(n)
	return n, nil
}

// Locate finds the node with this tag: from memory if it was named before, else
// from the leader. errors.Is(err, ErrGone) if it lives no more.
func (c *Client) Locate(ctx context.Context, tag yr.Tag) (master.Neighbour, error) {
	if n, ok := c.Find(tag); ok {
		return n, nil
	}
	return c.locate(ctx, &masterpb.LocateRequest{Tag: tag.String()})
}

// LocateNode is Locate by the node's id.
func (c *Client) LocateNode(ctx context.Context, id yr.Node) (master.Neighbour, error) {
	if n, ok := c.Node(id); ok {
		return n, nil
	}
	return c.locate(ctx, &masterpb.LocateRequest{Node: string(id)})
}

func (c *Client) locate(ctx context.Context, request *masterpb.LocateRequest) (master.Neighbour, error) {
	if n, ok := c.locateInSlotMap(request); ok {
		return n, nil
	}
	var answer *masterpb.LocateResponse
	err := c.ask(ctx, func(ctx context.Context, leader masterpb.MasterClient) (err error) {
		answer, err = leader.Locate(ctx, request)
		return err
	})
	if err != nil {
		return master.Neighbour{}, err
	}
	if len(answer.GetNeighbour()) == 0 {
		return master.Neighbour{}, fmt.Errorf("%w: %s", ErrGone, answer.GetReason())
	}
	n, err := codec.NeighbourOf(answer.GetNeighbour())
	if err != nil {
		return n, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.view.meet(n) {
		return master.Neighbour{}, fmt.Errorf("%w: node %s was declared dead", ErrGone, n.ID)
	}
	return n, nil
}

// locateInSlotMap lets a node without a leader find the nodes that have the values of keys.
func (c *Client) locateInSlotMap(request *masterpb.LocateRequest) (master.Neighbour, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.joined || c.slots.Map() == nil {
		return master.Neighbour{}, false
	}
	for _, n := range c.slots.Map().Nodes {
		isWanted := string(n.ID) == request.GetNode() || n.Tag.String() == request.GetTag()
		if isWanted && n.Incarnation > c.view.buried[n.ID] {
			return master.Neighbour{ID: n.ID, Tag: n.Tag, Address: n.Address, Incarnation: n.Incarnation}, true
		}
	}
	return master.Neighbour{}, false
}

// Nodes lists every node of the cluster, also the lost ones.
func (c *Client) Nodes(ctx context.Context) ([]yr.NodeView, error) {
	var views []yr.NodeView
	request := &masterpb.NodesRequest{}
	for {
		var page *masterpb.NodesResponse
		err := c.ask(ctx, func(ctx context.Context, leader masterpb.MasterClient) (err error) {
			page, err = leader.Nodes(ctx, request)
			return err
		})
		if err != nil {
			return nil, err
		}
		for _, n := range page.GetNodes() {
			v, err := nodeView(n)
			if err != nil {
				return nil, err
			}
			views = append(views, v)
			request.After = string(v.ID)
		}
		if !page.GetMore() {
			return views, nil
		}
	}
}

func nodeView(m *masterpb.NodeState) (yr.NodeView, error) {
	machine, load := m.GetMachine(), m.GetLoad()
	capacity, err := codec.Resources(machine.GetCapacity())
	if err != nil {
		return yr.NodeView{}, err
	}
	available, err := codec.Resources(load.GetAvailable())
	if err != nil {
		return yr.NodeView{}, err
	}
	v := yr.NodeView{
		ID: yr.Node(machine.GetId()), Tag: machine.GetTag(), Address: machine.GetAddress(), Version: machine.GetVersion(),
		Master: machine.GetMaster(), Leader: m.GetLeader(), State: yr.NodeStateNamed(m.GetState()), Reason: m.GetReason(), Silent: m.GetSilent(),
		Capacity: capacity.Floats(), Available: available.Floats(), Labels: make(map[string]string),
		Workers: int(load.GetWorkers()), Store: codec.StoreView(load.GetStore()), Started: codec.Time(machine.GetStartedUnixMs()),
	}
	if idle := load.GetIdleAvailable(); len(idle) > 0 {
		obtainable, err := codec.Resources(idle)
		if err != nil {
			return yr.NodeView{}, err
		}
		v.Obtainable = obtainable.Floats()
	}
	for _, l := range machine.GetLabels() {
		v.Labels[l.GetKey()] = strings.Join(l.GetValues(), ",")
	}
	delete(v.Labels, yr.NoRuntimeLabel)
	return v, nil
}

// Leave ends the reports and tells the leader that this node goes, so that nobody
// waits for it. The client is to be closed afterwards.
func (c *Client) Leave(ctx context.Context) error {
	if c.stop == nil {
		return yr.E("leave", yr.Internal, "this node has not joined")
	}
	c.halt()
	c.reporting.Wait() // a report after the word would be one of a dead node, which registers again
	c.mu.Lock()
	c.slots.EndAuthority() // its slots are another's as soon as the leader knows
	c.mu.Unlock()
	request := &masterpb.LeaveRequest{Node: string(c.options.Machine.ID), Incarnation: c.Incarnation()}
	return c.ask(ctx, func(ctx context.Context, leader masterpb.MasterClient) error {
		_, err := leader.Leave(ctx, request)
		return err
	})
}

// Masters are the masters of the cluster and who of them leads.
type Masters struct {
	Addresses []string
	Leader    string
	Epoch     uint64
}

// Masters asks the leader for the masters.
func (c *Client) Masters(ctx context.Context) (m Masters, err error) {
	err = c.ask(ctx, func(ctx context.Context, leader masterpb.MasterClient) error {
		answer, err := leader.Masters(ctx, &masterpb.MastersRequest{})
		if err == nil {
			m = Masters{Addresses: answer.GetAddresses(), Leader: answer.GetLeader(), Epoch: answer.GetEpoch()}
		}
		return err
	})
	return m, err
}
