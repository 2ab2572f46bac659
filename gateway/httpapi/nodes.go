package httpapi

// The types, paths and limits of the routes that manage nodes.

import (
	"time"

	"yr/pkg/yr"
)

// Endpoint tells an SDK that knows only host and port where this node's Unix
// socket is. It uses the socket if boot_id is its own machine's.
type Endpoint struct {
	Socket  string  `json:"socket"`
	Node    yr.Node `json:"node"`
	Version string  `json:"version"`
	BootID  string  `json:"boot_id"`
}

// MasterView shows a master.
type MasterView struct {
	Node    yr.Node      `json:"node"`
	Address string       `json:"address"`
	Leader  bool         `json:"leader"`
	State   yr.NodeState `json:"state"`
	Reason  string       `json:"reason,omitempty"` // of a state other than ready
}

// The times that a caller may choose for draining and evicting.
const (
	DefaultDrain = 10 * time.Minute
	DefaultGrace = 30 * time.Second
	MaxDrain     = 24 * time.Hour
)

// DrainProgress is a line of the answer of drain and evict, one each second: what
// still runs on the node. The last line is Done, or has the error.
type DrainProgress struct {
	Node      yr.Node        `json:"node"`
	Instances int            `json:"instances"`
	Calls     int            `json:"calls"`
	Left      []yr.Remainder `json:"left,omitempty"`   // the first of what is still there, but for calls
	More      int            `json:"more,omitempty"`   // how many others
	Reason    string         `json:"reason,omitempty"` // why the numbers are too low
	Note      string         `json:"note,omitempty"`   // about an application that moves before the drain; the line has no numbers
	Done      bool           `json:"done,omitempty"`
	Error     *Error         `json:"error,omitempty"`
}

const (
	// ImagesPath is the path of the cached images.
	ImagesPath = "/yr/v1/images"
	// PullTimeout limits a request that pulls or removes an image. The pull itself continues.
	PullTimeout = time.Hour
)

// MovePath is the path that moves an instance.
const MovePath = "/yr/v1/instances/move"

// DefaultMovePause is how long a move waits for running calls.
const DefaultMovePause = 30 * time.Second

// MoveTimeout is how long a request waits beyond that for the instance to run again.
const MoveTimeout = 5 * time.Minute
