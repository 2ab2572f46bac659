package server

// The verdicts about silent nodes, and their return. Each is in the registry before any node learns of it.

import (
	"context"

	"yr/master"
	"yr/master/masterpb"
	"yr/master/table"
	"yr/pkg/cluster"
	"yr/pkg/yr"
)

// declare stores that a node is unreachable or dead, and has its restartable instances recreated.
func (s *Server) declare(ctx context.Context, r *reign, o table.Overdue, reason string) error {
	record, err := s.write(ctx, r, func(ctx context.Context) (cluster.NodeRecord, error) {
		switch {
		case s.record(o.ID).Revision != o.Revision:
			return cluster.NodeRecord{}, yr.E("give up", yr.ParamInvalid, "the state of node %q has just changed; try again", o.ID)
		case o.Dead:
			return s.options.Nodes.Fence(ctx, o.ID, o.Incarnation)
		}
		return s.options.Nodes.SetUnreachable(ctx, o.ID, o.Incarnation, true)
	})
	if err != nil {
		return err
	}
	verdict := "a node is unreachable"
	if o.Dead {
		verdict = "a node is lost"
	}
	s.options.Log.Warn().Str("node", string(o.ID)).Uint64("incarnation", o.Incarnation).Str("reason", reason).Msg(verdict)
	s.mourn(r, record)
	return nil
}

// record returns the zero value for an unknown node.
func (s *Server) record(node yr.Node) cluster.NodeRecord {
	s.mu.Lock()
	defer s.mu.Unlock()
	record, _ := s.table.Record(node)
	return record
}

// readmit ends the outage of a node that has sent a heartbeat, if it was declared unreachable.
func (s *Server) readmit(ctx context.Context, r *reign, node yr.Node, incarnation uint64) error {
	if record := s.record(node); !record.Unreachable || record.Incarnation != incarnation {
		return nil
	}
	_, err := s.write(ctx, r, func(ctx context.Context) (cluster.NodeRecord, error) {
		return s.options.Nodes.SetUnreachable(ctx, node, incarnation, false)
	})
	if err == nil {
		s.options.Log.Info().Str("node", string(node)).Msg("a node is reachable again")
	}
	return err
}

// giveUp declares a silent node dead before its timeout. A node that is dead or has left is no error.
func (s *Server) giveUp(ctx context.Context, r *reign, node yr.Node, reason string) error {
	s.mu.Lock()
	record, known := s.table.Record(node)
	reports := s.table.Alive(node, record.Incarnation)
	s.mu.Unlock()
	switch {
	case !known:
		return yr.E("give up", yr.ParamInvalid, "there is no node %q in this cluster; `yr nodes` lists them", node)
	case reports:
		return yr.E("give up", yr.ParamInvalid,
			"node %q has sent a heartbeat in the last seconds; stop it there, or wait until it is unreachable", node)
	case !record.Life().IsMember():
		return nil
	}
	verdict := table.Overdue{ID: node, Incarnation: record.Incarnation, Dead: true, Revision: record.Revision}
	err := s.declare(ctx, r, verdict, reason)
	now := s.record(node)
	hasJustChanged := now.Incarnation == record.Incarnation && now.Revision > record.Revision
	if err != nil && hasJustChanged {
		return s.giveUp(ctx, r, node, reason) // for example, its timeout has made it unreachable meanwhile
	}
	return err
}

// GiveUp implements masterpb.MasterServer.
func (s *Server) GiveUp(ctx context.Context, q *masterpb.GiveUpRequest) (*masterpb.GiveUpResponse, error) {
	return decide(ctx, s, 0, func(r *reign) (*masterpb.GiveUpResponse, error) {
		return &masterpb.GiveUpResponse{}, s.giveUp(ctx, r, yr.Node(q.GetNode()), "an operator has given it up")
	})
}

// admitBesideSilent prepares the registration of a machine while nodes are silent. A node whose name the machine takes
// with a new data directory is dead.
func (s *Server) admitBesideSilent(ctx context.Context, r *reign, m master.Machine) error {
	s.mu.Lock()
	silent := s.table.Silent()
	s.mu.Unlock()
	for _, n := range silent {
		if n.ID == m.ID && n.Identity != m.Identity {
			return s.giveUp(ctx, r, n.ID, "a new node has taken its name")
		}
	}
	return nil
}
