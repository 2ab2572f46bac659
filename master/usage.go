package master

// What the leader offers to the controller of node pools.

import (
	"context"
	"time"

	"yr/pkg/yr"
	"yr/scheduler"
)

// Usage is a node as of its last report. Its maps and slices are read only.
type Usage struct {
	scheduler.Node // Available includes the resources of idle workers

	Status     yr.NodeState
	Reason     string
	Silent     bool      // it is unreachable, and sends no heartbeats
	ReportedAt time.Time // zero until it has told this leader what it offers
	IdleFor    time.Duration
	Held       scheduler.Occupancy
	Demand     []scheduler.Demand
}

// Alive is false for a node that is silent, is lost or has left, and for the zero value.
func (u *Usage) Alive() bool {
	return !u.Silent && u.Status.IsMember()
}

// Nodes is the leader's table of nodes.
type Nodes interface {
	Usage() map[yr.Node]Usage
	// SetDraining begins a drain without a deadline, or makes the node ready again.
	SetDraining(ctx context.Context, node yr.Node, draining bool) error
	// Evict begins a drain that ends the running work.
	Evict(ctx context.Context, node yr.Node) error
	// GiveUp declares a silent node dead.
	GiveUp(node yr.Node) error
	// Forget stops showing a dead node as lost.
	Forget(node yr.Node) error
}
