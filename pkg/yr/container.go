package yr

// RuntimeLabel is the label whose values are the OCI runtimes that a node can use.
const RuntimeLabel = "sandbox.runtime"

// SandboxLanguage is the language of the worker that serves a sandbox from inside its container.
const SandboxLanguage = "sandbox"

// The code that a sandbox's instance names, and its class in lists.
const (
	SandboxModule    = "yr.sandbox"
	SandboxClassName = "Container"
	SandboxClass     = SandboxModule + "." + SandboxClassName
)

// SandboxProgram is the name under which the yr binary is that worker.
const SandboxProgram = "yr-sandbox"

// Container holds the options of a worker's container, other than its image. It is the key "container" of a runtime_env.
type Container struct {
	Runtime      string  `json:"runtime,omitempty"` // empty: the node's default
	ReadOnly     bool    `json:"readonly,omitempty"`
	WorkDir      string  `json:"workdir,omitempty"`
	Mounts       []Mount `json:"mounts,omitempty"`
	BlockNetwork bool    `json:"block_network,omitempty"`
	DiskMB       int64   `json:"disk_mb,omitempty"` // of the writable layer; 0: the node's limit
}

// Mount makes a directory of the node readable in a container.
type Mount struct {
	Source string `json:"source"`
	Target string `json:"target"`
}
