package httpapi

import (
	"context"
	"slices"

	"yr/pkg/yr"
)

// The requests and responses of sandboxes.

// SandboxesPath is the prefix of the routes of sandboxes.
const SandboxesPath = "/api/sandbox/v1/sandboxes"

// SnapshotsPath is the prefix of the routes of their snapshots.
const SnapshotsPath = "/api/sandbox/v1/snapshots"

// SandboxSpec describes a new sandbox.
type SandboxSpec struct {
	Name          string            `json:"name,omitempty"`
	Namespace     string            `json:"namespace,omitempty"`
	Runtime       string            `json:"runtime,omitempty"`
	Ports         []string          `json:"ports,omitempty"` // PORT or PROTOCOL:PORT
	CPU           float64           `json:"cpu,omitempty"`
	Memory        float64           `json:"memory,omitempty"`
	Env           map[string]string `json:"env,omitempty"`
	IdleTimeout   int32             `json:"idleTimeoutSeconds,omitempty"`
	CreateTimeout int32             `json:"createTimeoutSeconds,omitempty"`

	// Each of these asks for a container.
	Image      string         `json:"image,omitempty"`
	Rootfs     *SandboxRootfs `json:"rootfs,omitempty"`
	SnapshotID string         `json:"snapshotId,omitempty"`
	Network    map[string]any `json:"network,omitempty"` // only blockNetwork is offered

	// These apply to a container.
	CPULimit          float64           `json:"cpu_limit,omitempty"`
	MemoryLimit       float64           `json:"mem_limit,omitempty"`
	StorageMB         int64             `json:"storageMb,omitempty"`
	StorageLimitMB    int64             `json:"storage_limit_mb,omitempty"`
	HostDirs          []yr.Mount        `json:"hostDirs,omitempty"` // from below values.containers.host_dirs or writable_dirs
	InheritEntrypoint bool              `json:"inheritEntrypoint,omitempty"`
	ScheduleTimeout   int32             `json:"scheduleTimeoutSeconds,omitempty"`
	Affinities        []SandboxAffinity `json:"scheduleAffinities,omitempty"`

	// Handle makes a new container temporary: it is deleted when this handle and all later ones are released.
	Handle     string `json:"handle,omitempty"`
	WorkingDir string `json:"workingDir,omitempty"` // is stored for the clients that add a handle

	// These are rejected.
	Mounts      []any          `json:"mounts,omitempty"`
	XPU         string         `json:"xpu,omitempty"`
	Failover    bool           `json:"failover,omitempty"`
	DataPlane   map[string]any `json:"dataPlane,omitempty"`
	ExtraConfig map[string]any `json:"extra_config,omitempty"`
	Tunnel      struct {
		Enabled bool `json:"enabled"`
	} `json:"tunnel,omitzero"`
}

// SandboxRootfs names the image and the runtime of a sandbox.
type SandboxRootfs struct {
	Type     string `json:"type,omitempty"`
	ImageURL string `json:"imageurl,omitempty"`
	Runtime  string `json:"runtime,omitempty"`
	User     string `json:"user,omitempty"`
	ReadOnly bool   `json:"readonly,omitempty"`
}

// SandboxAffinity is a rule about the labels of a sandbox's node.
type SandboxAffinity struct {
	Kind     int `json:"kind"`
	Affinity int `json:"affinity"`
	LabelOps []struct {
		Type   int      `json:"type"`
		Key    string   `json:"labelKey"`
		Values []string `json:"labelValues"`
	} `json:"labelOps"`
}

// SandboxCreated is a new sandbox.
type SandboxCreated struct {
	SandboxID  string         `json:"sandboxId"`
	InstanceID string         `json:"instanceId"`
	Status     string         `json:"status"`
	URLs       map[int]string `json:"urls,omitempty"` // by port
	Held       bool           `json:"held,omitempty"` // see SandboxHolding
}

// SandboxHolding is the response to a new handle.
type SandboxHolding struct {
	Held       bool   `json:"held"` // the sandbox is temporary, and the client must release its handle
	WorkingDir string `json:"workingDir"`
}

// SandboxEnvelope is openYuanrong's response format. Data holds encoded JSON.
type SandboxEnvelope struct {
	Code    int    `json:"code"`
	Message string `json:"message"`
	Data    []byte `json:"data"`
}

// SandboxCommand is a request to start a command.
type SandboxCommand struct {
	Argv     []string `json:"argv"`
	Terminal string   `json:"terminal,omitempty"` // the value of $TERM; empty means pipes
	TerminalSize
}

// TerminalSize is the size of a terminal.
type TerminalSize struct {
	Rows    uint16 `json:"rows,omitempty"`
	Columns uint16 `json:"columns,omitempty"`
}

// CommandRef names a command that runs.
type CommandRef struct {
	Sandbox string `json:"sandbox"` // its ID
	Number  string `json:"number"`
}

// CommandInput is sent to a running command. The response is the number of bytes of Data accepted.
type CommandInput struct {
	Data  []byte `json:"data,omitempty"`
	Close bool   `json:"close,omitempty"` // end of input
	Kill  bool   `json:"kill,omitempty"`  // kill the command; no more output will be fetched
	TerminalSize
}

// CommandOutput is what a command has printed since the last poll.
type CommandOutput struct {
	Stdout   []byte `json:"stdout,omitempty"`
	Stderr   []byte `json:"stderr,omitempty"`
	ExitCode *int   `json:"exit_code,omitempty"` // set with the last output
}

// RecordedSandboxes lists sandboxes by their records: all, those of a tenant, or one of these. It may be nil.
type RecordedSandboxes func(ctx context.Context, tenant yr.Tenant, id string) ([]yr.InstanceView, error)

// AddTo adds the recorded sandboxes to a list of instances, in place of their instances that are starting or have ended.
// A sandbox whose record says that it runs is added too if the list lacks it, as while it is being paused. If the list
// covers only one node, node names it.
func (list RecordedSandboxes) AddTo(
	ctx context.Context, views []yr.InstanceView, tenant yr.Tenant, id string, node yr.Node,
) ([]yr.InstanceView, error) {
	if list == nil {
		return views, nil
	}
	key := func(v yr.InstanceView) [2]string { return [2]string{string(v.Tenant), v.Name} }
	runs, isReplaced := map[[2]string]bool{}, map[[2]string]bool{}
	for _, v := range views {
		if v.Class == yr.SandboxClass && v.State == SandboxRunning {
			runs[key(v)] = true
		}
	}
	recorded, err := list(ctx, tenant, id)
	recorded = slices.DeleteFunc(recorded, func(v yr.InstanceView) bool {
		isElsewhere := node != "" && v.Node != node
		return v.State == SandboxRunning && (runs[key(v)] || isElsewhere)
	})
	for _, v := range recorded {
		isReplaced[key(v)] = true
	}
	views = slices.DeleteFunc(views, func(v yr.InstanceView) bool { return v.Class == yr.SandboxClass && isReplaced[key(v)] })
	return append(views, recorded...), err
}
