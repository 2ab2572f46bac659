package agent

import (
	"context"
	"time"

	"yr/agent/balance"
	"yr/pkg/yr"
)

// MoveInstance moves an instance whose home is this node. instances.Table.RequestMove documents the arguments.
func (a *Agent) MoveInstance(ctx context.Context, id yr.ID, to yr.Node, maxPause time.Duration) (yr.Move, error) {
	return a.router.MoveInstance(ctx, id, to, maxPause)
}

// NewMemoryBalancer returns a balancer of this node's memory, without Settings and Peers.
func (a *Agent) NewMemoryBalancer() *balance.Memory {
	return &balance.Memory{
		Node: a.opt.Node, Values: a.router.Data(), Store: a.router.StoreWithoutCopies, Refused: a.router.RefusedMemory(),
		Nodes: a.opt.Client.Nodes, Log: a.opt.Log,
	}
}

// SetOffload is objects.Table.SetOffload.
func (a *Agent) SetOffload(offload func(bytes uint64) bool) { a.router.SetOffload(offload) }

// AwaitSuccessor is data.System.AwaitSuccessor.
func (a *Agent) AwaitSuccessor(ctx context.Context) { a.router.AwaitSuccessor(ctx) }

// SaveKeys is data.System.SaveKeys. Call it after Close.
func (a *Agent) SaveKeys(ctx context.Context) (discarded int, why error) {
	return a.router.SaveKeys(ctx)
}
