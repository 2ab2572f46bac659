package server

// The leader connects to each node when it joins, and regularly afterwards. The table decides what the results mean.

import (
	"context"
	"fmt"
	"sync"
	"time"

	"yr/master"
	"yr/master/table"
	"yr/pkg/yr"
)

// probesPerTick limits the leader to 20 probes a second.
const probesPerTick = 5

// probe returns an error with the node's address if the leader cannot connect to it.
func (s *Server) probe(ctx context.Context, node yr.Node, address string) error {
	if s.options.Probe == nil || node == s.options.Node {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, master.ProbeTimeout)
	defer cancel()
	if err := s.options.Probe(ctx, node, address); err != nil {
		return fmt.Errorf("the leader at %s cannot connect to node %q at %s (%w)", s.options.Address, node, address, err)
	}
	return nil
}

// refuseUnreachable fails with the code InitConnection, which no other refusal of a registration has.
func (s *Server) refuseUnreachable(ctx context.Context, m master.Machine) error {
	if err := s.probe(ctx, m.ID, m.Address); err != nil {
		return yr.E("join", yr.InitConnection, "%v", err)
	}
	return nil
}

// startProbes runs the probes that are due in goroutines of wg.
func (s *Server) startProbes(r *reign, wg *sync.WaitGroup) {
	s.mu.Lock()
	probes := s.table.BeginProbes(time.Now(), probesPerTick)
	s.mu.Unlock()
	for _, p := range probes {
		wg.Go(func() { s.runProbe(r, p) })
	}
}

func (s *Server) runProbe(r *reign, p table.Probe) {
	err := s.probe(r.life, p.Node, p.Address)
	if r.life.Err() != nil {
		return
	}
	s.mu.Lock()
	changed := s.table.EndProbe(time.Now(), p, err)
	s.mu.Unlock()
	if !changed {
		return
	}
	r.replanSlots(false)
	if err != nil {
		s.options.Log.Warn().Err(err).Str("node", string(p.Node)).Msg("a node is unreachable")
	} else {
		s.options.Log.Info().Str("node", string(p.Node)).Msg("a node is reachable again")
	}
}
