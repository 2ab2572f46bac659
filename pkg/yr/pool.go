package yr

import (
	"strings"
	"time"
)

// PoolLabel is the label whose value is the name of a node's pool. Nodes that were started by hand lack it.
const PoolLabel = "yr.pool"

// IsTemporary reports whether a node with these labels is a machine of a pool. Such machines are removed when they are
// idle, and may vanish together. All other nodes are permanent.
func IsTemporary[V string | []string](labels map[string]V) bool { return len(labels[PoolLabel]) > 0 }

// UnknownGPU stands for GPUs of an unknown model in the resources of a pool.
const UnknownGPU = "GPU/unknown/count"

// GPUs adds up the GPUs of all models.
func (r Resources) GPUs() (count Milli) {
	for name, amount := range r {
		if strings.HasPrefix(name, "GPU/") {
			count += amount
		}
	}
	return count
}

// Pool is a set of equal nodes that the leader starts and stops as demand changes.
type Pool struct {
	Name      string
	Resources Resources           // of each node
	Labels    map[string][]string // of each node, including PoolLabel
	Min, Max  int
	IdleTime  time.Duration // after which an unused node is removed
	// KeepsWorkers says that the workers of services and actors are not moved to free a machine.
	KeepsWorkers bool
}

// DemandView is waiting work of one kind and shape.
type DemandView struct {
	// Kind is "call", "instance", "sandbox", "group", "service", "task", "actor", "job" or "application".
	Kind      string             `json:"kind"`
	Name      string             `json:"name,omitempty"`
	Tenant    Tenant             `json:"tenant"`
	Resources map[string]float64 `json:"resources"` // of one worker, or of all bundles of a group
	Count     int                `json:"count"`     // of missing workers or groups
	Waiting   int                `json:"waiting"`   // calls that wait for those workers; Count for the other kinds
	Since     time.Time          `json:"since"`
	Reason    string             `json:"reason"`
}

// PoolView is the state of a pool.
type PoolView struct {
	Name      string             `json:"name"`
	Provider  string             `json:"provider"`
	Resources map[string]float64 `json:"resources"`
	Min       int                `json:"min"`
	Max       int                `json:"max"`
	Machines  []MachineView      `json:"machines"`
	Problem   string             `json:"problem,omitempty"`

	StartingSecondsAgo *float64       `json:"starting_seconds_ago,omitempty"` // as in PoolOffer
	State              string         `json:"state,omitempty"`                // "paused" or "emptied"
	Changed            map[string]any `json:"changed,omitempty"`              // the settings that replace those of the configuration
}

// MachineStates are the states of a pool's machine, in the order in which it goes through them.
var MachineStates = []string{"starting", "running", "draining", "stopping"}

// Count returns the number of machines in a state.
func (p *PoolView) Count(state string) (count int) {
	for _, m := range p.Machines {
		if m.State == state {
			count++
		}
	}
	return count
}

// MachineView is a machine of a pool. Its node has the same name.
type MachineView struct {
	Name   Node      `json:"name"`
	State  string    `json:"state"` // one of MachineStates, or "foreign" if another cluster has requested it
	Since  time.Time `json:"since,omitzero"`
	Reason string    `json:"reason,omitempty"`

	KeptBy    string    `json:"kept_by,omitempty"` // why a running machine is not removed
	KeptSince time.Time `json:"kept_since,omitzero"`
}

// PoolStatus is the unmet demand of a cluster, and its pools.
type PoolStatus struct {
	Demand []DemandView `json:"demand"`
	Pools  []PoolView   `json:"pools"`
}

// PoolOffer is what every tenant may know about a pool.
type PoolOffer struct {
	Name      string             `json:"name"`
	Resources map[string]float64 `json:"resources"` // of each node
	Max       int                `json:"max"`       // 0 while it is paused
	// StartingSecondsAgo is 0 while a machine is starting, and nil if none has under the present leader.
	StartingSecondsAgo *float64 `json:"starting_seconds_ago,omitempty"`
}

// The actions of a PoolChange.
const (
	PoolSet      = "set"      // replace some settings, or create the pool
	PoolPause    = "pause"    // request no machines
	PoolEmpty    = "empty"    // pause, and drain all machines
	PoolResume   = "resume"   // undo both
	PoolReset    = "reset"    // return to the configuration
	PoolShutdown = "shutdown" // stop the machines of all pools without a drain, because the cluster is about to stop
)

// PoolChange changes a pool in a running cluster.
type PoolChange struct {
	Pool     string         `json:"pool,omitempty"`
	Action   string         `json:"action"`
	Settings map[string]any `json:"settings,omitempty"` // for PoolSet
}
