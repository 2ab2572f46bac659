package server

// What the leader's service and the controller of node pools do for each other.

import (
	"context"
	"encoding/json"
	"strings"
	"time"

	"yr/master"
	"yr/master/masterpb"
	"yr/master/table"
	"yr/pkg/cluster"
	"yr/pkg/yr"
	"yr/scheduler"
)

// Pools adds and removes nodes; pools.Controller implements it.
type Pools interface {
	// Run manages the pools until ctx ends, which it does when this master stops leading.
	Run(ctx context.Context, nodes master.Nodes)
	// Advise says what the pools can do for work that has no room. never means that no present node can hold it.
	Advise(nodes master.Nodes, shape scheduler.Group, never bool) (growth yr.Growth, reason string)
	Status(nodes master.Nodes) yr.PoolStatus
	Change(ctx context.Context, change yr.PoolChange) error
}

// Pools implements masterpb.MasterServer.
func (s *Server) Pools(ctx context.Context, q *masterpb.PoolsRequest) (*masterpb.PoolsResponse, error) {
	return decide(ctx, s, 0, func(r *reign) (*masterpb.PoolsResponse, error) {
		if s.options.Pools == nil {
			return &masterpb.PoolsResponse{}, nil
		}
		if len(q.GetChange()) > 0 {
			var change yr.PoolChange
			if err := json.Unmarshal(q.GetChange(), &change); err != nil {
				return nil, yr.Wrap("change the pool", yr.ParamInvalid, err)
			}
			return &masterpb.PoolsResponse{Changed: true}, s.options.Pools.Change(ctx, change)
		}
		status, err := json.Marshal(s.options.Pools.Status(ledNodes{s, r}))
		return &masterpb.PoolsResponse{Status: status}, err
	})
}

// advise lets refused work wait if a pool could hold it, and adds the state of the pools to the reason.
func (s *Server) advise(r *reign, shape scheduler.Group, verdict *scheduler.Verdict, code *yr.Code, reason *string) yr.Growth {
	if s.options.Pools == nil || *verdict == scheduler.Placed || *code == yr.ParamInvalid {
		return yr.Growth{}
	}
	growth, advice := s.options.Pools.Advise(ledNodes{s, r}, shape, *verdict == scheduler.Never)
	if growth.Required {
		*verdict, *code = scheduler.Wait, yr.ResourceNotEnough
		*reason = "it needs a new node for " + (&scheduler.Demand{Shape: shape}).Need().String()
	}
	if advice != "" {
		*reason = strings.TrimRight(*reason, ".\n") + "; " + advice
	}
	return growth
}

// ledNodes implements master.Nodes for one term of leadership.
type ledNodes struct {
	server *Server
	reign  *reign
}

func (n ledNodes) Usage() map[yr.Node]master.Usage {
	n.server.mu.Lock()
	defer n.server.mu.Unlock()
	return n.server.table.Usage(time.Now(), n.reign.board.Load().slots)
}

func (n ledNodes) SetDraining(ctx context.Context, node yr.Node, draining bool) error {
	return n.server.restrain(ctx, n.reign, node, func(cluster.Restraint) cluster.Restraint {
		if draining {
			return cluster.Restraint{Cordoned: true, Drain: time.Second} // no deadline ends it, so none is shown
		}
		return cluster.Restraint{}
	})
}

func (n ledNodes) Evict(ctx context.Context, node yr.Node) error {
	return n.server.restrain(ctx, n.reign, node, func(cluster.Restraint) cluster.Restraint {
		return cluster.Restraint{Cordoned: true, Drain: time.Second, Evicted: true}
	})
}

func (n ledNodes) GiveUp(node yr.Node) error {
	return n.server.giveUp(n.reign.life, n.reign, node, "its pool reports that its machine is gone")
}

func (n ledNodes) Forget(node yr.Node) error {
	n.server.mu.Lock()
	record, _ := n.server.table.Record(node)
	n.server.mu.Unlock()
	if record.Life().IsMember() {
		return yr.E("forget node", yr.Communication, "node %s has not been declared dead yet", node)
	}
	return n.server.forget(n.reign, table.Overdue{ID: node, Incarnation: record.Incarnation})
}
