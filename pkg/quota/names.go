package quota

// The names of quotas, and which of them a worker's resources count for.

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"yr/pkg/yr"
)

// The amounts that a quota bounds, by their keys in the quota file.
const (
	Instances = "max_instances" // worker processes of any kind
	CPU       = "max_cpu"       // millicores
	Memory    = "max_memory_mb"
	GPUs      = "max_gpus"      // cards of all models
	NPUs      = "max_npus"      // likewise
	Resource  = "max_resource." // followed by the name of a custom resource
	Stored    = "max_stored_mb" // of records; no worker uses any, and the masters enforce it

	// Package share enforces the following amounts. All but ActorMessages apply to each node.
	SharedMemory  = "max_shared_memory_mb"
	Spilled       = "max_spilled_mb"     // objects and values in the disk tier
	Disk          = "max_disk_mb"        // files of durable streams and environments
	Jobs          = "max_jobs"           // submitted jobs that have not ended
	AsyncCalls    = "max_async_calls"    // asynchronous calls of services that have not ended
	ActorMessages = "max_actor_messages" // stored messages, timers and dead letters
	Sessions      = "max_sessions"       // of programs and of clients of the data system
	Requests      = "max_requests"       // HTTP requests in progress
	WriteBacks    = "max_write_backs"    // values of keys that wait for the second level
)

// MaxResourceName is the most bytes in the name of a custom resource that has a quota.
const MaxResourceName = 128

// ShareNames are the amounts that package share enforces.
var ShareNames = []string{SharedMemory, Spilled, Jobs, AsyncCalls, ActorMessages, Sessions, Requests, WriteBacks, Disk}

// positional are the amounts that 0.5.0 knows, in the order in which it stores them.
var positional = []string{
	Instances, CPU, Memory, Stored, SharedMemory, Spilled, Jobs, AsyncCalls, ActorMessages, Sessions, Requests, WriteBacks,
}

// IsNew reports whether nodes of 0.5.0 do not know a quota.
func IsNew(name string) bool { return name == Disk || IsOfResource(name) }

// IsOfResource reports whether a quota bounds cards or a custom resource.
func IsOfResource(name string) bool {
	return name == GPUs || name == NPUs || strings.HasPrefix(name, Resource)
}

// CompareNames orders quotas. The new ones come last.
func CompareNames(a, b string) int {
	position := func(name string) int {
		if IsNew(name) {
			return len(positional)
		}
		return slices.Index(positional, name)
	}
	return cmp.Or(cmp.Compare(position(a), position(b)), strings.Compare(a, b))
}

// UseOf returns what some processes with these resources count for.
func UseOf(processes int, resources yr.Resources) Use {
	use := make(Use, 1+len(resources))
	if processes > 0 {
		use[Instances] = float64(processes)
	}
	for resource, amount := range resources {
		if name := nameFor(resource); amount > 0 {
			use[name] = exact(use[name] + amount.Float())
		}
	}
	return use
}

// nameFor returns the quota that bounds a resource. A request names a card's model by a pattern, so all models share one.
func nameFor(resource string) string {
	switch kind, _, _ := strings.Cut(resource, "/"); {
	case resource == yr.CPU:
		return CPU
	case resource == yr.Memory:
		return Memory
	case kind == "GPU":
		return GPUs
	case kind == "NPU":
		return NPUs
	}
	return Resource + resource
}

// checkName fails unless a quota can have this name.
func checkName(name string) error {
	resource, isCustom := strings.CutPrefix(name, Resource)
	switch {
	case !isCustom && !IsNew(name) && !slices.Contains(positional, name):
		return fmt.Errorf("use one of %s, %s, %s, %s and %sNAME", strings.Join(positional, ", "), Disk, GPUs, NPUs, Resource)
	case !isCustom:
		return nil
	case resource == "" || len(resource) > MaxResourceName:
		return fmt.Errorf("the name of a resource must follow %s, with 1 to %d bytes", Resource, MaxResourceName)
	case nameFor(resource) != name:
		return fmt.Errorf("use %s for that resource", nameFor(resource))
	}
	return nil
}
