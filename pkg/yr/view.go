package yr

import (
	"cmp"
	"fmt"
	"time"
)

// The views are what lists, `yr why` and the HTTP interface show: plain copies,
// safe to keep, with one reason that a person can read wherever something waits.

// NodeView shows a machine.
type NodeView struct {
	ID        Node               `json:"id"`
	Tag       string             `json:"tag,omitempty"` // first characters of every ID that is born there
	Address   string             `json:"address"`       // host:port for other nodes and for HTTP
	Version   string             `json:"version,omitempty"`
	Master    bool               `json:"master"`
	Leader    bool               `json:"leader,omitempty"` // of the masters
	State     NodeState          `json:"state"`
	Reason    string             `json:"reason,omitempty"` // of a state other than ready
	Capacity  map[string]float64 `json:"capacity"`
	Available map[string]float64 `json:"available"`
	Labels    map[string]string  `json:"labels,omitempty"`
	Workers   int                `json:"workers"`
	Store     StoreView          `json:"store"`
	Started   time.Time          `json:"started"`

	// Silent says that an unreachable node sends no heartbeats. Otherwise only the leader's connections to it fail.
	Silent bool `json:"silent,omitempty"`

	// Obtainable is Available plus the resources of idle workers. It is empty if no worker is idle.
	Obtainable map[string]float64 `json:"obtainable,omitempty"`

	// Shares is known only to the node itself. Others read it from the node's LoadView.
	Shares []TenantShare `json:"-"`
}

// Holding is what one program or workload holds of a node.
type Holding struct {
	Tenant    Tenant             `json:"tenant"`
	Account   string             `json:"account"` // a job's ID, or the name of a service, task or actor class
	Share     float64            `json:"share"`   // the largest fraction of any resource
	Resources map[string]float64 `json:"resources"`
}

// TenantShare is what a tenant uses of one limit of a node.
type TenantShare struct {
	Tenant      Tenant `json:"tenant"`
	Quota       string `json:"quota"`                  // the name of the quota that sets Limit, such as "max_jobs"
	Used        int64  `json:"used"`                   // in bytes if Quota ends in "_mb"
	Limit       int64  `json:"limit"`                  // the quota, or else the default share, in the unit of Used; -1 if there is neither
	Reached     bool   `json:"reached,omitempty"`      // the tenant has no room left, or was refused within the last minute
	ClusterWide bool   `json:"cluster_wide,omitempty"` // every node reports the same use, so it must not be summed
}

// StoreView shows a node's shared memory, in bytes.
type StoreView struct {
	Capacity uint64 `json:"capacity"`
	Leased   uint64 `json:"leased"` // segments handed to sessions, full or not
	Live     uint64 `json:"live"`   // bytes of blobs somebody still refers to
	Warm     uint64 `json:"warm"`   // free segments kept with their pages
	Segments int    `json:"segments"`
	Objects  int    `json:"objects"`
	Inline   uint64 `json:"inline"` // bytes of small objects in the daemon's own memory
	// Room is how many bytes the node would take from a node that leaves. Only the node itself knows it.
	Room uint64 `json:"-"`
}

// LoadView shows what a node has counted until At. Two of them make rates.
type LoadView struct {
	Node     Node              `json:"node"`
	At       time.Time         `json:"at"`
	Store    StoreView         `json:"store"`
	Counters map[string]uint64 `json:"counters"`
	Holders  []Holding         `json:"holders,omitempty"`
	Shares   []TenantShare     `json:"shares,omitempty"`
}

// DataView shows the data system's ring of keys.
type DataView struct {
	Version uint64           `json:"topology_version"` // of the slot map
	Workers []DataWorkerView `json:"workers"`
	// Unreplicated counts the slots without a complete second copy. Their keys would be lost with their primary.
	Unreplicated int `json:"unreplicated_slots"`
	// Offline counts the slots whose holders are all unreachable. Requests for their keys fail until one returns.
	Offline int `json:"offline_slots"`

	SecondLevel SecondLevelView `json:"second_level,omitzero"` // of the node that answers
}

// SecondLevelView shows where a node keeps the values of keys beyond memory.
type SecondLevelView struct {
	Kind  string `json:"kind"`            // where large values go: "records", "directory", "bucket" or "none"
	Place string `json:"place,omitempty"` // which directory or bucket
	Error string `json:"error,omitempty"` // why the last look at it, or the last write, has failed
	// Unsaved counts the values, since the daemon began, that were written back and could not be saved.
	Unsaved int `json:"unsaved,omitempty"`
}

// DataWorkerView shows a node in the words of openYuanrong's data system.
type DataWorkerView struct {
	Address   string   `json:"worker_address"`
	Node      Node     `json:"node"`
	HostID    string   `json:"host_id"`
	Lifecycle string   `json:"lifecycle"`   // "start", "ready", "exiting": clients choose among those that are ready
	Health    string   `json:"health"`      // "STARTING", "HEALTHY", "DRAINING"
	State     string   `json:"state"`       // "JOINING", "ACTIVE", "LEAVING"
	Ranges    []string `json:"hash_ranges"` // of the 32-bit ring that are at home here: "(start,end]", all: "[0,4294967295]"

	// SecondCopies are the slots of other nodes of which this node has a complete copy.
	SecondCopies []Slot `json:"second_copy_slots,omitempty"`
}

// InstanceView shows an instance, or a worker of a stateless pool (Function is then empty).
type InstanceView struct {
	ID        ID                 `json:"id"`
	Name      string             `json:"name,omitempty"`
	Namespace string             `json:"namespace,omitempty"`
	Class     string             `json:"class,omitempty"`
	Job       Job                `json:"job"`
	Tenant    Tenant             `json:"tenant"`
	Node      Node               `json:"node"`
	State     string             `json:"state"`
	Detached  bool               `json:"detached,omitempty"`
	Worker    string             `json:"worker,omitempty"` // names its log files, runtime-<worker>.out and .err
	PID       int                `json:"pid,omitempty"`
	Resources map[string]float64 `json:"resources"`
	Pending   int                `json:"pending"`
	Restarts  int                `json:"restarts"`
	Since     time.Time          `json:"since"`
	Reason    string             `json:"reason,omitempty"`
	Image     string             `json:"image,omitempty"` // as it was asked for

	ResourceGroup string `json:"resource_group,omitempty"` // the name of the group that it runs in

	// Movable is true if the instance may be moved by load.
	Movable bool `json:"movable,omitempty"`

	// MemoryUsed is the MB that its processes have for themselves, beside the Memory of Resources; 0: not known.
	MemoryUsed float64 `json:"memory_used,omitempty"`
}

// CallView shows a call that has not ended.
type CallView struct {
	ID       ID        `json:"id"`
	Function string    `json:"function"`
	Job      Job       `json:"job"`
	Node     Node      `json:"node"`
	State    string    `json:"state"` // "waiting" (for arguments), "queued", "running"
	Worker   string    `json:"worker,omitempty"`
	Attempt  int       `json:"attempt"`
	Since    time.Time `json:"since"`
	Reason   string    `json:"reason"`

	Reconstructs bool `json:"reconstructs,omitempty"` // it has ended before, and runs again because a result was lost
	Instance     ID   `json:"instance,omitzero"`      // of a method
	Behind       bool `json:"behind,omitempty"`       // it counts as running, but its worker runs another call first
}

// ObjectView shows an object that somebody refers to.
type ObjectView struct {
	ID       ID     `json:"id"`
	Job      Job    `json:"job"`
	Node     Node   `json:"node,omitempty"`
	State    string `json:"state"` // "pending", "ready", "failed"
	Where    string `json:"where"` // "inline", "shm", "disk", "remote" (on another node)
	Size     uint64 `json:"size"`
	Refs     int    `json:"refs"`
	Owner    string `json:"owner"`
	Contains int    `json:"contains"`
}

// StreamView shows a stream.
type StreamView struct {
	Name          string             `json:"name"`
	Tenant        Tenant             `json:"tenant"`
	Node          Node               `json:"node"`  // where it lives
	State         string             `json:"state"` // "ready", "stuck": its disk takes nothing, "broken": nobody can open it
	Reason        string             `json:"reason,omitempty"`
	Producers     int                `json:"producers"`
	Consumers     int                `json:"consumers"`
	Held          Elements           `json:"held"` // until every subscription has acknowledged them
	Lag           uint64             `json:"lag"`  // elements that the slowest subscription has not acknowledged
	Flow          StreamFlow         `json:"flow"`
	MaxBytes      uint64             `json:"max_bytes"` // how much it may hold; 0: no producer has said it yet
	PageSize      uint64             `json:"page_size"`
	Retain        uint32             `json:"retain_for_num_consumers"`
	CleanUp       bool               `json:"auto_clean_up"`
	Durable       bool               `json:"durable"`
	Replicated    bool               `json:"replicated,omitempty"`
	Subscriptions []SubscriptionView `json:"subscriptions"`
}

// SubscriptionView shows who receives from a stream.
type SubscriptionView struct {
	Name   string `json:"name"`
	Node   Node   `json:"node,omitempty"` // of its consumer; "": it has none now
	Acked  uint64 `json:"acked"`          // id of the last element that it needs no longer
	Lag    uint64 `json:"lag"`            // elements behind that one
	Unread uint64 `json:"unread"`         // those of them that it was not given yet

	Persistent bool `json:"persistent,omitempty"` // it outlives the close of its consumer
}

// Elements are elements of streams.
type Elements struct {
	N     uint64 `json:"elements"`
	Bytes uint64 `json:"bytes"`
}

// StreamFlow is what went through streams.
type StreamFlow struct {
	In      Elements `json:"in"`
	Out     Elements `json:"out"`     // once for each subscription
	Dropped Elements `json:"dropped"` // sent while there was no subscription
}

// Add adds what went through other streams, or later.
func (f *StreamFlow) Add(more StreamFlow) {
	f.In.add(more.In)
	f.Out.add(more.Out)
	f.Dropped.add(more.Dropped)
}

func (e *Elements) add(more Elements) {
	e.N += more.N
	e.Bytes += more.Bytes
}

// GroupView shows a resource group.
type GroupView struct {
	ID       ID           `json:"id"`
	Name     string       `json:"name"`
	Job      Job          `json:"job"` // that it ends with
	Tenant   Tenant       `json:"tenant"`
	Node     Node         `json:"node"` // its home
	Strategy string       `json:"strategy,omitempty"`
	State    string       `json:"state"` // "pending", "created", "failed"
	Since    time.Time    `json:"since"`
	Reason   string       `json:"reason,omitempty"`
	Bundles  []BundleView `json:"bundles"`
	Detached bool         `json:"detached,omitempty"` // it outlives its job and its home
}

// BundleView shows a part of a resource group.
type BundleView struct {
	Resources map[string]float64 `json:"resources"`
	Node      Node               `json:"node,omitempty"` // that has it reserved
}

// Explanation answers `yr why`.
type Explanation struct {
	ID     string   `json:"id"`
	Kind   string   `json:"kind"`           // "call", "instance", "object", "node"
	Node   Node     `json:"node,omitempty"` // whose answer this is
	State  string   `json:"state"`
	Reason string   `json:"reason"`
	Trail  []string `json:"trail,omitempty"`  // what it waits for, and what that waits for
	Queued string   `json:"queued,omitempty"` // the line of Trail about the first queued call
	Worker string   `json:"worker,omitempty"` // where it runs or ran; names the log files, also after its end
	Chain  Chain    `json:"chain,omitzero"`
}

// MaxTrail bounds the lines of a chain of waits.
const MaxTrail = 64

// Chain says how the chain of waits in a trail ends.
type Chain struct {
	// NextID is the call or worker at which the chain continues, and NextNode is the node that knows it.
	NextID   string `json:"next_id,omitempty"`
	NextNode Node   `json:"next_node,omitempty"`
	Branches bool   `json:"branches,omitempty"` // a worker has made further calls, and may be waiting for those
	Deadlock bool   `json:"deadlock,omitempty"` // the chain is a cycle without branches
}

// EndInCycle ends a trail that has returned to an ID.
func (e *Explanation) EndInCycle(id string) {
	e.Chain = Chain{Branches: e.Chain.Branches, Deadlock: !e.Chain.Branches}
	line := "this is a deadlock: the chain returns to %s. Cancel one of its calls, or give an instance more concurrency"
	if e.Chain.Branches {
		line = "the chain returns to %s. That is a deadlock unless its workers wait for their other calls"
	}
	e.Trail = append(e.Trail, fmt.Sprintf(line, id))
}

// DeviceView is a process that holds a device object, or wants it.
type DeviceView struct {
	Key      string     `json:"key"`
	Tenant   Tenant     `json:"tenant"`
	Node     Node       `json:"node"`
	PID      int        `json:"pid"`
	Command  string     `json:"command"`
	Device   int        `json:"device"`
	State    string     `json:"state"`
	Reason   string     `json:"reason,omitempty"` // what it waits for
	Blobs    int        `json:"blobs"`
	Size     uint64     `json:"size"`
	FromNode Node       `json:"from_node,omitempty"` // whom it reads, or has read
	FromPID  int        `json:"from_pid,omitempty"`
	Path     DevicePath `json:"path,omitempty"` // of a copy; clients of 0.4 do not report it
	Since    time.Time  `json:"since"`
}

// DevicePath says how the bytes of a device object have reached a process.
type DevicePath string

// The values of DevicePath.
const (
	PathDirect   DevicePath = "direct" // from the memory of a process on the same node
	PathSocket   DevicePath = "socket"
	PathNIXL     DevicePath = "nixl"
	PathHIXL     DevicePath = "hixl"
	PathFallback DevicePath = "fallback" // a socket, although the reader has asked for NIXL or HIXL
)

// OptedIn reports whether the reader has asked for NIXL or HIXL.
func (p DevicePath) OptedIn() bool { return p == PathNIXL || p == PathHIXL || p == PathFallback }

// Known reports whether p is one of the constants.
func (p DevicePath) Known() bool { return p == PathDirect || p == PathSocket || p.OptedIn() }

// The states of a DeviceView.
const (
	DeviceOffered   = "offered"   // to all who ask
	DevicePublished = "published" // to one subscriber
	DeviceWaiting   = "waiting"
	DeviceReceiving = "receiving"
	DeviceCopied    = "copied" // received, and offered to others
)

// Remainder is something that keeps a node from being empty.
type Remainder struct {
	What   string `json:"what"`
	Reason string `json:"reason,omitempty"` // why it does not move; "": it is on its way
}

func (r Remainder) String() string {
	if r.Reason == "" {
		return r.What + " is on its way"
	}
	return r.What + " stays: " + r.Reason
}

// Compare puts what stays before what is on its way.
func (r Remainder) Compare(other Remainder) int {
	return cmp.Or(min(len(other.Reason), 1)-min(len(r.Reason), 1), cmp.Compare(r.What, other.What))
}
