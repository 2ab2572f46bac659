// Package groups manages resource groups: bundles of resources that are reserved in advance, on one node or several.
//
// The node that receives the creation request owns the group. The owner claims the name, gets a placement from the leader, and
// reserves all bundles or none. Bundles are released when the group is removed, its job ends, or its owner dies, except as
// detached.go describes. The package is called under the agent's lock. It does no I/O and never blocks.
package groups

import (
	"time"

	"google.golang.org/protobuf/proto"

	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
	"yr/scheduler"
	"yr/scheduler/fair"
)

// Namespace separates the names of resource groups from the names of instances in the registry.
const Namespace = "\x00resource groups"

const (
	// maxBundles bounds one group. A gang has 256 members at most.
	maxBundles = 1024
	// retryInterval is the delay before a failed placement is retried.
	retryInterval = 250 * time.Millisecond
	// maxRetries bounds the retries in one retryInterval, however many groups wait.
	maxRetries = 16
	// takeoverTimeout is how long a request waits for the next owner of a detached group.
	takeoverTimeout = 20 * time.Second
)

// Key is the name of a group, unique in a cluster.
type Key struct {
	Tenant yr.Tenant
	Name   string
}

// Bundle names a part of a group on every node; zero is none.
type Bundle struct {
	Group yr.ID
	Index int
}

// Wire is the bundle in messages: empty if there is none.
func (b Bundle) Wire() (group []byte, index uint32) {
	if b.Group.IsZero() {
		return nil, 0
	}
	return b.Group[:], uint32(b.Index) //nolint:gosec // below maxBundles
}

// ReadBundle is the inverse of Wire.
func ReadBundle(group []byte, index uint32) (Bundle, error) {
	if len(group) == 0 {
		return Bundle{}, nil
	}
	id, err := yr.ParseID(string(group))
	if err == nil && index >= maxBundles {
		err = yr.E("bundle", yr.ParamInvalid, "number %d is over the limit of %d", index, maxBundles)
	}
	return Bundle{id, int(index)}, err
}

// Job is the job that created a group. Values for the same job compare equal.
type Job interface {
	ID() yr.Job
	Tenant() yr.Tenant
	Ended() bool
	// Account is whose share and quota the bundles count against.
	Account() fair.Owner
}

// Host is what a Table needs from its node.
type Host interface {
	Now() time.Time
	// Recovering reports whether sessions are still reconnecting after a restart. Recovered runs f once recovery is over.
	Recovering() bool
	Recovered(f func())
	// Changed triggers scheduling of the work that waits for resources.
	Changed()
	// EndGroup ends the running and queued work of a group.
	EndGroup(k Key, why string)
	Names
	Peers
	Records
	LocalWorkers
}

// Names is the registry of group names. Requests take effect in order, and callbacks run under the lock.
type Names interface {
	// Claim takes a name. holder is the node that has it already.
	Claim(k Key, group yr.ID, bundles int, then func(record []byte, holder yr.Node, err error))
	// Renew claims a name again in a new incarnation of this node. record is nil if another group has used the name meanwhile.
	Renew(k Key, group yr.ID, then func(record []byte))
	Drop(k Key, record []byte)
	// Find looks for the group of a name; node is "" if there is none, or none any more. The error has the
	// code Unavailable while a detached group has no owner.
	Find(k Key, then func(at Registration, err error))
	// Settled runs f after all earlier requests have completed.
	Settled(tenant yr.Tenant, f func())
}

// Registration is a group's entry in the registry.
type Registration struct {
	Node    yr.Node
	Group   yr.ID
	Bundles int
}

// Peers sends requests to other nodes.
type Peers interface {
	Tell(node yr.Node, t wire.Type, m proto.Message)
	// Reserve asks a node to reserve a bundle.
	Reserve(node yr.Node, j Job, m *wirepb.Reserve, then func(m *wirepb.Reserved, err error))
	// Ask forwards a request.
	Ask(node yr.Node, m *wirepb.GroupAsk, then func(*wirepb.GroupAnswer, error))
}

// LocalWorkers gives access to this node's workers.
type LocalWorkers interface {
	// Occupied reports whether a worker of this node runs in a bundle.
	Occupied(b Bundle) bool
	// Vacate ends what runs in a bundle.
	Vacate(b Bundle, why string)
}

// Request asks for nodes for the bundles of a group that have none.
type Request struct {
	scheduler.Group
	Key     Key
	ID      yr.ID // of the group
	Owner   fair.Owner
	Indexes []uint32 // the index in the group of each of Bundles
}

// Capacity is the owner of this node's resources.
type Capacity interface {
	// PlaceGroup finds nodes for all bundles, or for none. done runs under the lock, possibly before PlaceGroup returns.
	PlaceGroup(g Request, done func(scheduler.GroupPlan, error))
	// ReserveBundle takes resources on this node and charges them to an owner.
	ReserveBundle(b Bundle, owner fair.Owner, need yr.Resources) error
	// EndBundle stops charging for a bundle whose workers are being stopped. ReleaseBundle then frees its resources.
	EndBundle(b Bundle)
	ReleaseBundle(b Bundle)
	// Confirm records that the leader's placement is now counted in this node's usage.
	Confirm(placement yr.ID)
}

// Options configure a Table.
type Options struct {
	Host     Host
	Node     yr.Node
	NodeIP   string
	Tag      yr.Tag
	Capacity Capacity
	Alone    bool // there are no other nodes, and never will be
}

// Table holds the groups that a node owns, the bundles reserved on the node, and a cache of other nodes' groups.
type Table struct {
	opt      Options
	host     Host
	groups   map[Key]*group
	reserved map[Bundle]*reservation
	sights   map[Key]*cachedGroup
	draining bool

	retries      int // since retriesSince
	retriesSince time.Time
}

// New returns a table without groups.
func New(o Options) *Table {
	return &Table{
		opt: o, host: o.Host,
		groups: make(map[Key]*group), reserved: make(map[Bundle]*reservation), sights: make(map[Key]*cachedGroup),
	}
}
