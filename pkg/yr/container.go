package yr

import (
	"cmp"
	"slices"
)

// RuntimeLabel is the label whose values are the OCI runtimes that a node can use.
const RuntimeLabel = "sandbox.runtime"

// NoRuntimeLabel says why a node has no RuntimeLabel, for the scheduler's errors. Lists of nodes leave it out.
const NoRuntimeLabel = "sandbox.unavailable"

// CommandProgram is the name under which the yr binary supervises a job's or a service's command in a container.
const CommandProgram = "yr-command"

// The classes of the instances that run commands. CommandProgram takes one of them as its argument.
const (
	JobDriverClass   = "yr._job_driver.Driver"
	CommandHostClass = "yr._service.command.Host"
)

// SandboxLanguage is the language of the worker that serves a sandbox from inside its container.
const SandboxLanguage = "sandbox"

// The code that a sandbox's instance names, and its class in lists.
const (
	SandboxModule    = "yr.sandbox"
	SandboxClassName = "Container"
	SandboxClass     = SandboxModule + "." + SandboxClassName
)

// IsSandboxClass reports whether instances of a class are sandboxes, with or without a container.
func IsSandboxClass(class string) bool {
	return class == SandboxClass || class == SandboxModule+".instance.SandboxInstance"
}

// SandboxProgram is the name under which the yr binary is that worker.
const SandboxProgram = "yr-sandbox"

// Container holds the options of a worker's container, other than its image. It is the key "container" of a runtime_env.
type Container struct {
	Runtime      string  `json:"runtime,omitempty"` // empty: the node's default
	ReadOnly     bool    `json:"readonly,omitempty"`
	WorkDir      string  `json:"workdir,omitempty"`
	User         string  `json:"user,omitempty"` // USER[:GROUP]; empty: the image's
	Mounts       []Mount `json:"mounts,omitempty"`
	BlockNetwork bool    `json:"block_network,omitempty"`
	DiskMB       int64   `json:"disk_mb,omitempty"` // of the writable layer; 0: the node's limit
	Disk         string  `json:"disk,omitempty"`    // the name of a sandbox's kept layer
}

// Mount makes a directory of the node available in a container.
type Mount struct {
	Source   string `json:"source"`
	Target   string `json:"target"`
	Writable bool   `json:"writable,omitempty"` // only below values.containers.writable_dirs
}

// ForChild returns the options of a container that code in c starts. The child has the same runtime, and no network if
// c has none. requested may be nil.
func (c Container) ForChild(requested *Container) (*Container, error) {
	child := *cmp.Or(requested, &c)
	child.Runtime, child.BlockNetwork = cmp.Or(child.Runtime, c.Runtime), child.BlockNetwork || c.BlockNetwork
	if child.Runtime != c.Runtime {
		return nil, E("container", Unauthorized, "a worker under %s starts workers only under the same runtime; leave the runtime out", c.Runtime)
	}
	return &child, nil
}

// imageGuard is stored among the requirements of a service or job with an image. A release without containers ignores
// the image, and drops it when it rewrites the record. pip then rejects this option, so the code does not run.
const imageGuard = "--image-needs-all-nodes-upgraded-and-a-new-deployment"

// WithImageGuard returns requirements that fail on a node that ignores the image. An empty image removes the guard.
func WithImageGuard(pip []string, image string) []string {
	if image == "" {
		return WithoutImageGuard(pip)
	}
	return append([]string{imageGuard}, WithoutImageGuard(pip)...)
}

// WithoutImageGuard returns the user's own requirements.
func WithoutImageGuard(pip []string) []string {
	return slices.DeleteFunc(slices.Clone(pip), func(line string) bool { return line == imageGuard })
}
