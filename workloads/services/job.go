package services

import (
	"cmp"
	"encoding/json"
	"maps"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	core "yr/pkg/yr"
	"yr/sdk/go/yr"
)

// MaxBody bounds an event and a result, in bytes.
const MaxBody = 6 << 20

// What an instance has at least, and if nothing is said.
const leastCPU, leastMemory = 300, 128

// job is the client of one revision of a function. Whatever its handlers call finds their
// code and environment, and ends with it; it ends with its last instance or reply.
type job struct {
	s      *Services
	f      *core.Function
	class  hostClass
	client func() (*yr.Client, error)
	users  atomic.Int32
	over   chan struct{}
}

// newJob makes a job with one user.
func (s *Services) newJob(f *core.Function) *job {
	j := &job{s: s, f: f, class: hostOf(f.Runtime), over: make(chan struct{})}
	j.users.Store(1)
	j.client = sync.OnceValues(func() (*yr.Client, error) {
		u, _ := core.ParseURN(f.URN)
		return yr.Open(s.life, yr.Options{Node: s.opt.Agent, Tenant: string(u.Tenant), CodePaths: f.CodePaths(), Package: f.Package, Env: environment(u, f)})
	})
	s.working.Go(func() {
		<-j.over
		if client, err := j.client(); err == nil {
			_ = client.Close()
		}
	})
	return j
}

// enter adds a user, unless the last one has left.
func (j *job) enter() bool {
	for n := j.users.Load(); n > 0; n = j.users.Load() {
		if j.users.CompareAndSwap(n, n+1) {
			return true
		}
	}
	return false
}

func (j *job) leave() {
	if j.users.Add(-1) == 0 {
		close(j.over)
	}
}

// environment is where a handler, and its context, learn of their function.
func environment(u core.URN, f *core.Function) map[string]string {
	service, name := u.Service()
	env := map[string]string{}
	maps.Copy(env, f.Environment)
	users, _ := json.Marshal(env)
	maps.Copy(env, map[string]string{
		"RUNTIME_PROJECT_ID": string(u.Tenant), "RUNTIME_PACKAGE": service, "RUNTIME_FUNC_NAME": name,
		"RUNTIME_FUNC_VERSION": u.Version, "RUNTIME_SERVICE_FUNC_VERSION": u.Name, "RUNTIME_USERDATA": string(users),
		"RUNTIME_HANDLER": f.Handler, "RUNTIME_TIMEOUT": strconv.Itoa(f.Service.Timeout),
		"RUNTIME_INITIALIZER_HANDLER": f.Service.Initializer, "RUNTIME_INITIALIZER_TIMEOUT": strconv.Itoa(f.Service.InitTimeout),
		"PRE_STOP_HANDLER": f.Service.PreStop, "PRE_STOP_TIMEOUT": strconv.Itoa(f.Service.PreStopTimeout),
		"RUNTIME_MAX_RESP_BODY_SIZE": strconv.Itoa(MaxBody), "RUNTIME_CODE_ROOT": f.CodePath,
	})
	return env
}

// options are those of an instance of a pool.
func (j *job) options(key Pool, spread bool) (o yr.InvokeOptions, err error) {
	f := j.f
	label := "service=" + strings.ReplaceAll(f.URN, ":", "/")
	o = yr.InvokeOptions{
		CPU: max(cmp.Or(key.CPU, f.CPU), leastCPU), Memory: max(cmp.Or(key.Memory, f.Memory), leastMemory), CustomResources: maps.Clone(f.Resources),
		Runtime: f.Runtime, RuntimeEnv: map[string]any{}, Labels: []string{label}, ScheduleTimeout: roomTimeout,
		// Slots are counted here. The process also runs the calls that handlers make of other functions, and interrupts.
		Concurrency: 2 * core.MaxConcurrency,
		Grace:       seconds(f.Service.PreStopTimeout) + 2*time.Second,
	}
	o.EnvVars = map[string]string{"RUNTIME_CPU": strconv.Itoa(int(o.CPU)), "RUNTIME_MEMORY": strconv.Itoa(int(o.Memory))}
	o.EnvVars["RUNTIME_INSTANCE_LABEL"] = key.Label
	o.EnvVars["YR_LAZY_THREADS"] = "1" // a cold start cannot wait for that many
	if f.Service.Contexts {
		o.EnvVars["YR_SESSION_CTX_ID"] = key.Context
	}
	if f.Package != "" {
		o.RuntimeEnv["working_dir"] = f.Package
	}
	if len(f.Pip) > 0 {
		o.RuntimeEnv["pip"] = f.Pip
	}
	if spread {
		o.Affinities = append(o.Affinities, yr.Affinity{OfInstances: true, Elsewhere: true, Tests: []yr.LabelTest{{Key: label}}})
	}
	if key.NodeLabel != "" {
		name, value, _ := strings.Cut(key.NodeLabel, ":")
		o.Affinities = append(o.Affinities, yr.Affinity{Required: true, Tests: []yr.LabelTest{{Key: name, Values: strings.Fields(value)}}})
	}
	if key.Resources != "" {
		err = json.Unmarshal([]byte(key.Resources), &o.CustomResources)
	}
	return o, err
}
