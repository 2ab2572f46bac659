// Package master names what a node and the leader of the cluster say to each
// other: a Machine registers, reports its Load, and hears of its Neighbours.
//
// The work is done by the packages beside it: table holds who lives and what is
// free, server is the leader's service over it, client is every node's side.
// DESIGN.md tells why they look like this.
package master

import (
	"time"

	"yr/pkg/yr"
	"yr/scheduler"
)

// How liveness is kept by default. The leader declares a node unreachable that it has not heard of for Silence. The
// node's authority ends LostAfter it *asked* for the last time with success, so it has StopMargin to stop what may be
// recreated elsewhere. A new leader gives every node the full time.
const (
	ReportEvery = time.Second
	Silence     = yr.DefaultUnreachableTimeout
	StopMargin  = time.Second
	LostAfter   = Silence - StopMargin
)

// ProbeTimeout bounds a master's attempt to connect to a node. It allows for a lost packet, and is shorter than
// LostAfter, which bounds the registration of a node that returns.
const ProbeTimeout = 2500 * time.Millisecond

// UnreachableAdvice follows the message that a master cannot connect to a node.
const UnreachableAdvice = "open that TCP port to all nodes, or set values.host_ip to an address that they can reach"

// MaxSample is the most neighbours that the answer to a report names.
const MaxSample = 32

// Window is how many bytes may be under way between a node and the leader. If it is not fixed, gRPC measures the line
// with a ping after every report and every answer.
const Window = 1 << 20

// MaxRunning is the most different labels of instances that a node reports.
const MaxRunning = 4096

// MaxDrain is the longest that a node may be given to become empty.
const MaxDrain = 24 * time.Hour

// LabelNoKeys keeps the keys of the data system away from a node that has it, as
// long as there is another: it serves the cluster and has no memory to speak of.
const LabelNoKeys = "NO_KEYS"

// Machine is what a node says about itself when it registers.
type Machine struct {
	ID       yr.Node
	Identity string // of the data directory: a restarted daemon takes its own place over, another is refused
	Tag      yr.Tag // the one kept in the data directory, zero for a new node
	Address  string // host:port where other nodes reach this one
	Version  string // of yr, "major.minor.patch"
	Master   bool
	Capacity yr.Resources // cards as "GPU/<model>/count"
	Labels   map[string][]string
	Started  time.Time // only shown
	Blank    bool      // its shared memory has nothing of an earlier incarnation

	Timeouts yr.NodeTimeouts // those that are not set are the leader's
}

// Load is what a node says about itself each second.
type Load struct {
	Available yr.Resources
	Devices   []scheduler.Device // all cards, in the order that says which are neighbours
	Workers   int
	Pending   int // calls that wait for room
	Store     yr.StoreView

	// Running are the labels of the instances that run here, and how many have each. The
	// leader is told of MaxRunning of them, those in order of their text; rules about others do not see this node.
	Running map[scheduler.Label]int
	// Bundles is what the bundles reserved here have in all, under the names that they
	// have in Available: see scheduler.Node.Reserve.
	Bundles yr.Resources

	// IdleAvailable and IdleDevices are what would be free if the idle workers ended, as they do for work that
	// the leader sends here. Empty if there is none.
	IdleAvailable yr.Resources
	IdleDevices   []scheduler.Device

	// Taken are requests that the leader placed here since the last report and that
	// Available accounts for. Without it the leader holds their room back for
	// two seconds; with it no longer than needed. At most 4096.
	Taken []yr.ID

	// Empty says that the node has no drain blockers. The leader reads it only during a drain.
	Empty bool

	// DiskStalled says that a sync of the node's disk is overdue. The node gets no new work meanwhile.
	DiskStalled bool

	Demand  []scheduler.Demand // the work of this node that waits for resources, the oldest first
	IdleFor time.Duration      // since work last used the node
	Held    scheduler.Occupancy
}

// Neighbour is a node as the leader last described it. Its maps are shared: read
// only.
type Neighbour struct {
	ID          yr.Node
	Tag         yr.Tag // what the IDs made there begin with
	Address     string
	Incarnation uint64
	Capacity    yr.Resources
	Available   yr.Resources // when the leader answered; old at once
	Labels      map[string][]string
	Cordoned    bool
	Master      bool
}

// Drain is what a node that is being emptied is asked to do. The zero value means
// that it is not, or not any more.
type Drain struct {
	Cordoned bool // no new work: also while it drains, and when nobody waits for that
	Draining bool
	Until    time.Time // until when whoever asked will wait, by this node's clock; zero: not known
	End      bool      // end what still runs, or move what can be recovered: nobody waits any more
}

// CloneError refuses a node whose data directory is a copy of that of a running node.
func CloneError(original yr.Node, address string) error {
	return yr.E("join", yr.AlreadyRunning,
		"this data directory is a copy of that of node %q, which runs at %s; `yr reset-node` makes this one a new node", original, address)
}
