package yr

import (
	"encoding/json"
	"maps"
	"time"

	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	core "yr/pkg/yr"
)

// InvokeOptions say how a function or an instance runs. They have the names, ranges and defaults of
// Python's yr.InvokeOptions, whose docstring explains them; a field that is zero has the default.
type InvokeOptions struct {
	CPU             float64            // millicores, 300 to 16000; 0: 500
	Memory          float64            // MB, at least 128; 0: 500
	CustomResources map[string]float64 // such as {"ssd": 1}
	Concurrency     int                // calls at once in one worker, up to 1000; 0: 1, or 1000 with Async

	EnvVars    map[string]string // of the worker
	RuntimeEnv map[string]any    // "pip": packages, "working_dir", "env_vars", "shared_dir", "image", "container", "cpu_limit", "mem_limit"
	Registered string            // URN of the registered function whose code path and environment the worker has
	Runtime    string            // such as "python3.12", unless Registered says it; empty: the node's Python
	Handler    string            // the command line of workers that are a program of their own
	Ports      []uint16          // TCP ports of the worker that others may reach, under the address of its node

	Labels              []string // "key" or "key:value", of the instance
	Affinities          []Affinity
	InstancePriority    int
	PreemptedAllowed    bool
	ScheduleTimeout     time.Duration // how long it may wait for room; 0: 30 s, below 0: for ever
	ResourceGroup       string        // whose resources are used
	ResourceGroupBundle int           // its number, from 1; 0: any
	CustomExtensions    map[string]string

	// Of functions.

	RetryTimes   int // extra attempts of a call whose worker died, or that raised
	MaxInstances int // workers; 0: no limit
	MinInstances int // workers that are kept

	// Of instances.

	Name              string        // by which other programs find it
	Namespace         string        // of the name; empty: that of the client
	GetIfExists       bool          // with Name: the one that there is, if there is one
	Upgrade           bool          // with Name, Detached and RecoverRetryTimes: the one that there is gets this build, and keeps its state
	Detached          bool          // it outlives this client
	RecoverRetryTimes int           // how often it is made anew when its process died
	Unordered         bool          // calls of one client need not run in the order in which they were made
	Async             bool          // the class has coroutine methods
	IdleTimeout       time.Duration // after which it ends when nobody calls it; 0: never

	// Grace is how long a canceled function may take to return, by default 5 s. For an instance it is the time of its
	// shutdown hook, by default the node's.
	Grace time.Duration

	// Of the instances that a daemon makes for services, tasks, actors and jobs.

	Placement     string // what has found room for it on the client's node, where it runs or nowhere
	NoCPU         bool   // reserve no CPU, whatever the field CPU says
	ServesOthers  bool   // with Placement: others may wait for it, so waiting workers lend it their resources
	IgnoresCordon bool   // with Placement: no other node can run it, so it starts on a cordoned one
	Overcommit    bool   // with Placement: it starts also if CPU and memory are not free
	Account       string // whose fair share the worker counts against; empty: the program's
	Further       bool   // with Placement: others of its kind are at work, so it takes only room that has long been idle
}

// Affinity is a rule about where a worker runs: on a node with such labels, or with instances
// that have them.
type Affinity struct {
	OfInstances bool // whose labels are looked at; else the nodes'
	Elsewhere   bool // not there
	Required    bool // or it does not run; else rather
	Tests       []LabelTest
}

// LabelTest holds where the label Key has one of the values, or any without values; with Not, where it does not.
type LabelTest struct {
	Key    string
	Values []string
	Not    bool
}

const (
	defaultCPU, leastCPU, mostCPU = 500, 300, 16000
	defaultMemory, leastMemory    = 500, 128
	mostConcurrency               = 1000
	defaultScheduleTimeout        = 30 * time.Second
	recoverTimeout                = 10 * time.Minute
)

// function is what the daemon is told of a function's options.
func (o *InvokeOptions) function() (*wirepb.Options, error) {
	w, err := o.common()
	if err != nil {
		return nil, err
	}
	w.RetryTimes = uint32(o.RetryTimes)                                           //nolint:gosec // checked by common
	w.MaxInstances, w.MinInstances = int32(o.MaxInstances), int32(o.MinInstances) //nolint:gosec // as above
	w.GraceMs = max(0, o.Grace.Milliseconds())
	return w, nil
}

// Message is the same of an instance's.
func (o *InvokeOptions) Message() (*wirepb.Options, error) {
	w, err := o.common()
	if err != nil {
		return nil, err
	}
	if o.GetIfExists && o.Name == "" {
		return nil, invalid("GetIfExists needs a Name")
	}
	if o.Upgrade {
		w.CustomExtensions = map[string]string{wire.UpgradeExtension: "true"}
		maps.Copy(w.CustomExtensions, o.CustomExtensions)
	}
	if o.Async && o.Concurrency == 0 {
		w.Concurrency = mostConcurrency
	}
	w.Name, w.Namespace, w.GetIfExists, w.Detached = o.Name, o.Namespace, o.GetIfExists, o.Detached
	w.RecoverRetryTimes, w.RecoverTimeoutMs = uint32(o.RecoverRetryTimes), recoverTimeout.Milliseconds() //nolint:gosec // as above
	w.ServesOthers, w.IgnoresCordon = o.ServesOthers, o.IgnoresCordon
	w.Placement, w.Overcommit, w.Further, w.Account = o.Placement, o.Overcommit, o.Further, o.Account
	w.IsAsync, w.Ordered = o.Async, !o.Unordered && !o.Async && w.Concurrency == 1
	w.IdleTimeoutS = int64((o.IdleTimeout + time.Second - 1) / time.Second)
	if w.GraceMs = o.Grace.Milliseconds(); o.Grace == 0 {
		w.GraceMs = -1
	}
	return w, nil
}

func (o *InvokeOptions) common() (*wirepb.Options, error) {
	w := &wirepb.Options{
		Cpu: o.CPU, Memory: o.Memory, CustomResources: o.CustomResources, Concurrency: uint32(max(1, o.Concurrency)), //nolint:gosec // checked below
		EnvVars: o.EnvVars, Labels: o.Labels, Priority: int32(o.InstancePriority), Preemptible: o.PreemptedAllowed, //nolint:gosec // checked below
		Runtime: o.Runtime, Handler: o.Handler, Function: o.Registered, ResourceGroup: o.ResourceGroup, Bundle: uint32(max(0, o.ResourceGroupBundle)), CustomExtensions: o.CustomExtensions, //nolint:gosec // not negative
	}
	if o.NoCPU {
		w.Cpu = 0
	} else if w.Cpu == 0 {
		w.Cpu = defaultCPU
	}
	if w.Memory == 0 {
		w.Memory = defaultMemory
	}
	switch timeout := o.ScheduleTimeout; {
	case timeout == 0:
		w.ScheduleTimeoutMs = defaultScheduleTimeout.Milliseconds()
	case timeout < 0:
		w.ScheduleTimeoutMs = -1
	default:
		w.ScheduleTimeoutMs = timeout.Milliseconds()
	}
	switch {
	case !o.NoCPU && (w.Cpu < leastCPU || w.Cpu > mostCPU):
		return nil, invalid("CPU is %v, and must be %d to %d (1000 is one core)", o.CPU, leastCPU, mostCPU)
	case w.Memory < leastMemory:
		return nil, invalid("Memory is %v, and must be at least %d (MB)", o.Memory, leastMemory)
	case o.Concurrency < 0 || o.Concurrency > mostConcurrency:
		return nil, invalid("Concurrency is %d, and must be 1 to %d", o.Concurrency, mostConcurrency)
	case min(o.RetryTimes, o.RecoverRetryTimes, o.MaxInstances, o.MinInstances, o.InstancePriority) < 0:
		return nil, invalid("a number is below 0")
	}
	for name, amount := range o.CustomResources {
		if name == "" || amount < 0 {
			return nil, invalid("the resource %q is %v; it needs a name and an amount", name, amount)
		}
	}
	if len(o.RuntimeEnv) > 0 {
		text, err := json.Marshal(o.RuntimeEnv)
		if err != nil {
			return nil, invalid("RuntimeEnv: %v", err)
		}
		w.RuntimeEnv = string(text)
	}
	for _, port := range o.Ports {
		w.Ports = append(w.Ports, &wirepb.Port{Number: uint32(port), Protocol: "TCP"})
	}
	for i := range o.Affinities {
		w.Affinities = append(w.Affinities, o.Affinities[i].rule())
	}
	w.PreferredInOrder = len(w.Affinities) > 0
	return w, nil
}

func invalid(format string, args ...any) error {
	return core.E("options", core.ParamInvalid, format, args...)
}

// The words of control.proto.
const (
	ofNodes, ofInstances                = 10, 20
	preferred, required, elsewhere      = 1, 3, 1 // elsewhere is added
	labelIn, labelExists, labelNegation = 1, 3, 1 // labelNegation is added
)

func (a *Affinity) rule() *wirepb.Affinity {
	w := &wirepb.Affinity{Kind: ofNodes, Type: preferred}
	if a.OfInstances {
		w.Kind = ofInstances
	}
	if a.Required {
		w.Type = required
	}
	if a.Elsewhere {
		w.Type += elsewhere
	}
	for _, t := range a.Tests {
		test := &wirepb.LabelTest{Op: labelIn, Key: t.Key, Values: t.Values}
		if len(t.Values) == 0 {
			test.Op = labelExists
		}
		if t.Not {
			test.Op += labelNegation
		}
		w.Tests = append(w.Tests, test)
	}
	return w
}
