// Package provider starts and stops the machines of a pool through Slurm, Kubernetes or a command of the user's.
// Providers keep no state: a machine is known by the name that the leader gives it.
package provider

import (
	"context"

	"yr/pkg/config"
	"yr/pkg/yr"
)

// Provider is a source of machines. Its methods are called concurrently, and return when ctx ends.
type Provider interface {
	// Start requests a machine that runs `yr start --pool-credential`. It is called at most once for a name.
	Start(ctx context.Context, name yr.Node, credential string) error
	// Stop requests the end of a machine. It succeeds if there is no such machine.
	Stop(ctx context.Context, name yr.Node) error
	// List returns all machines of the pool that were requested and still exist. It may include unrelated ones.
	List(ctx context.Context) (map[yr.Node]Machine, error)
}

// Machine is what a provider knows about a machine.
type Machine struct {
	Status string // for people, such as why it is pending
	Queued bool   // it waits for its turn in a batch system
	Ended  bool   // it will not run again, and exists until it is stopped
}

// New returns the provider of a pool.
func New(pool *config.Pool) Provider {
	switch pool.Provider {
	case "slurm":
		return slurm{pool}
	case "kubernetes":
		return &kubernetes{pool}
	}
	return command{pool}
}
