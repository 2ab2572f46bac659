// Package sandbox is what the front door for sandboxes and its clients say to each other.
package sandbox

// Path is where the routes begin.
const Path = "/api/sandbox/v1/sandboxes"

// Wanted describes a new sandbox.
type Wanted struct {
	Name          string            `json:"name,omitempty"`
	Namespace     string            `json:"namespace,omitempty"`
	Runtime       string            `json:"runtime,omitempty"`
	Ports         []string          `json:"ports,omitempty"` // PORT or PROTOCOL:PORT
	CPU           float64           `json:"cpu,omitempty"`
	Memory        float64           `json:"memory,omitempty"`
	Env           map[string]string `json:"env,omitempty"`
	IdleTimeout   int32             `json:"idleTimeoutSeconds,omitempty"`
	CreateTimeout int32             `json:"createTimeoutSeconds,omitempty"`

	// What needs a container or a gateway, and is refused.
	Image  string `json:"image,omitempty"`
	Rootfs any    `json:"rootfs,omitempty"`
	Mounts []any  `json:"mounts,omitempty"`
	Tunnel struct {
		Enabled bool `json:"enabled"`
	} `json:"tunnel,omitzero"`
}

// Created is a new sandbox.
type Created struct {
	SandboxID  string         `json:"sandboxId"`
	InstanceID string         `json:"instanceId"`
	Status     string         `json:"status"`
	URLs       map[int]string `json:"urls,omitempty"` // by port
}

// Envelope is how openYuanrong answers: Data is JSON once more.
type Envelope struct {
	Code    int    `json:"code"`
	Message string `json:"message"`
	Data    []byte `json:"data"`
}

// Command is what is to run.
type Command struct {
	Argv     []string `json:"argv"`
	Terminal string   `json:"terminal,omitempty"` // the kind that it gets, as in $TERM; empty: pipes
	Size
}

// Size is that of a terminal.
type Size struct {
	Rows    uint16 `json:"rows,omitempty"`
	Columns uint16 `json:"columns,omitempty"`
}

// Started names a command that runs.
type Started struct {
	Sandbox string `json:"sandbox"` // its ID
	Number  string `json:"number"`
}

// Input is what a command is told. The answer is how many bytes of Data it took.
type Input struct {
	Data  []byte `json:"data,omitempty"`
	Close bool   `json:"close,omitempty"` // there is no more
	Kill  bool   `json:"kill,omitempty"`  // and nobody will ask for more output
	Size
}

// Output is what a command has printed since the last answer.
type Output struct {
	Stdout   []byte `json:"stdout,omitempty"`
	Stderr   []byte `json:"stderr,omitempty"`
	ExitCode *int   `json:"exit_code,omitempty"` // with the last
}
