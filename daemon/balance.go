package daemon

import (
	"context"
	"sync"

	"yr/agent/balance"
	"yr/gateway/api"
	"yr/pkg/yr"
)

// mover is the node's part in the routes that move instances and values.
func (d *Daemon) mover(memory *balance.Memory) api.Mover {
	take := func(ctx context.Context, list []yr.LargeValue) uint64 {
		if d.draining.Load() || d.stopping.Load() {
			return 0
		}
		return memory.Take(ctx, list)
	}
	return api.Mover{Instance: d.agent.MoveInstance, TakeValues: take, Store: memory.Store}
}

// runBalancers starts to move values and instances by load. They reach other nodes through the gateway.
func (d *Daemon) runBalancers(memory *balance.Memory) {
	s, cluster := &d.plan.Settings, d.gateway.API()
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	d.closers = append(d.closers, closer{"balancers", func(context.Context) error {
		cancel()
		running.Wait()
		return nil
	}})
	memory.Settings, memory.Peers = s.Rebalance, cluster
	running.Go(func() { memory.Run(ctx) })
	if yr.IsTemporary(s.Labels) {
		running.Go(func() { memory.HandOver(ctx, d.draining.Load) })
	}
	if s.Rebalance.Overflow {
		offloader := balance.NewOffloader(memory)
		d.agent.SetOffload(offloader.Request)
		running.Go(func() { offloader.Run(ctx) })
	}
	if s.Rebalance.Interval == 0 || d.masters == nil {
		return
	}
	instances := balance.Instances{
		Interval: s.Rebalance.Interval, Minimums: d.poolMinimums, Nodes: d.client.Nodes, Cluster: cluster, Log: memory.Log,
		Leads: func() bool {
			_, leads := leadership{d.masters}.Leading()
			return leads
		},
	}
	running.Go(func() { instances.Run(ctx) })
}
