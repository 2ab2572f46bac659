// Package groups keeps resource groups: room that is reserved before there is work for
// it, in bundles that may lie on several nodes.
//
// A group is at home on the node where it was asked for. That node claims its name, has
// the leader say where the bundles go, has all of them reserved or none, and gives them
// back when the group ends: it is removed, its job has ended, or its home is lost. Like
// agent/keys the package is called within the router's turn: it does no I/O, takes no
// lock and never waits.
package groups

import (
	"time"

	"google.golang.org/protobuf/proto"

	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
	"yr/scheduler"
)

// Namespace is where the registry keeps the names of resource groups, which are none of
// instances.
const Namespace = "\x00resource groups"

const (
	// maxBundles bounds one group. A gang has 256 members at most.
	maxBundles = 1024
	// askAgain is how long it is believed that there is no room.
	askAgain = 250 * time.Millisecond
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

// Job is who made a group. Two values of one job are equal.
type Job interface {
	ID() yr.Job
	Tenant() yr.Tenant
	Ended() bool
}

// Host is what the groups of a node need of it.
type Host interface {
	Now() time.Time
	// Recovering reports whether those are still on their way back who were here before a
	// restart. Recovered runs f when they had the time to; at once if nobody is awaited.
	Recovering() bool
	Recovered(f func())
	// Plan finds room for bundles in the whole cluster. then runs in a turn, perhaps now.
	Plan(q scheduler.Group, then func(plan scheduler.GroupPlan, err error))
	// Changed has those looked at who wait for room.
	Changed()
	// EndGroup ends what runs in a group, and what waits to.
	EndGroup(k Key, why string)
	Names
	Others
	Room
}

// Names are the registry. What is asked takes effect in order, and then runs in a turn.
type Names interface {
	// Claim takes a name. holder is the node that has it already.
	Claim(k Key, group yr.ID, bundles int, then func(record []byte, holder yr.Node, err error))
	// Renew finds out, in a new life of this node, whether the name still stands for the
	// group: record is nil if others have had it meanwhile.
	Renew(k Key, group yr.ID, then func(record []byte))
	Drop(k Key, record []byte)
	// Find looks for the group of a name; node is "" if there is none, or none any more.
	Find(k Key, then func(at Sight, err error))
	// Settled runs f when all of that was done which was asked before.
	Settled(f func())
}

// Sight is what the registry knows of a group.
type Sight struct {
	Node    yr.Node
	Group   yr.ID
	Bundles int
}

// Others are the other nodes.
type Others interface {
	Tell(node yr.Node, t wire.Type, m proto.Message)
	// Reserve asks a node for the room of a bundle.
	Reserve(node yr.Node, j Job, m *wirepb.Reserve, then func(m *wirepb.Reserved, err error))
	// Ask passes a question on.
	Ask(node yr.Node, m *wirepb.GroupAsk, then func(*wirepb.GroupAnswer, error))
}

// Room is what runs on this node.
type Room interface {
	// Occupied reports whether a worker of this node runs in a bundle.
	Occupied(b Bundle) bool
	// Vacate ends what runs in a bundle.
	Vacate(b Bundle, why string)
	// EndIdle ends a worker that has nothing to do. What it holds comes back when it is gone.
	EndIdle() bool
	// Took says that the room of the leader's placement is accounted for.
	Took(request yr.ID)
	// Freed has others hear soon of what is free here.
	Freed()
}

// Options configure a Table.
type Options struct {
	Host   Host
	Node   yr.Node
	NodeIP string
	Tag    yr.Tag
	Room   *scheduler.Node // what this node has; bundles are taken out of it
	Alone  bool            // there are no other nodes, and never will be
}

// Table has the resource groups of one node: those that are at home here, the bundles
// that lie here, and what is known of groups that are at home elsewhere.
type Table struct {
	opt      Options
	host     Host
	groups   map[Key]*group
	reserved map[Bundle]*reservation
	sights   map[Key]*sight
}

// New returns a table without groups.
func New(o Options) *Table {
	return &Table{
		opt: o, host: o.Host,
		groups: make(map[Key]*group), reserved: make(map[Bundle]*reservation), sights: make(map[Key]*sight),
	}
}
