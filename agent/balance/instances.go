package balance

import (
	"context"
	"maps"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"yr/pkg/retry"
	"yr/pkg/yr"
	"yr/scheduler/rebalance"
)

const (
	// maxPause is how long a move by load may hold calls back while it waits for a running call.
	maxPause = 2 * time.Second
	// restRounds is for how many rounds an instance is left alone after a move or an attempt.
	restRounds = 10
)

// Cluster lists and moves the instances of all nodes.
type Cluster interface {
	// PlacedInstances returns nil unless every node has responded.
	PlacedInstances(ctx context.Context) []yr.InstanceView
	MoveInstance(ctx context.Context, id yr.ID, to yr.Node, maxPause time.Duration) (yr.Move, error)
}

// Instances moves instances by load while this node is the leader. It keeps nothing that another leader would need.
type Instances struct {
	Interval time.Duration
	Minimums func() map[string]int // of each pool's nodes
	Leads    func() bool
	Nodes    func(context.Context) ([]yr.NodeView, error)
	Cluster  Cluster
	Log      zerolog.Logger
}

// Run returns when ctx ends.
func (b *Instances) Run(ctx context.Context) {
	restsUntil := map[yr.ID]int{}
	for round := 0; retry.Sleep(ctx, b.Interval); round++ {
		if !b.Leads() {
			continue
		}
		maps.DeleteFunc(restsUntil, func(_ yr.ID, until int) bool { return until < round })
		nodes, _ := b.Nodes(ctx) // without nodes nothing is planned
		instances := b.Cluster.PlacedInstances(ctx)
		for i := range instances {
			instances[i].Movable = instances[i].Movable && restsUntil[instances[i].ID] == 0
		}
		var moving sync.WaitGroup
		for _, move := range rebalance.Plan(nodes, instances, b.Minimums()) {
			restsUntil[move.Instance] = round + restRounds
			moving.Go(func() {
				if _, err := b.Cluster.MoveInstance(ctx, move.Instance, move.To, maxPause); err != nil {
					b.Log.Warn().Err(err).Stringer("instance", move.Instance).Msg("an instance was not moved")
				}
			})
		}
		moving.Wait()
	}
}
