package services

import (
	"cmp"
	"crypto/rand"
	"encoding/json"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	core "yr/pkg/yr"
	"yr/sdk/go/yr"
	"yr/workloads/pool"
)

// MaxBody bounds an event and a result, in bytes.
const MaxBody = 6 << 20

// revision is one revision of a function. Its instances on a node share a job, so whatever their handlers call inherits their code and
// environment, and ends with the last instance.
type revision struct {
	s       *Services
	f       *core.Function
	class   hostClass
	jobName string
}

func (s *Services) newRevision(f *core.Function) *revision {
	return &revision{s: s, f: f, class: hostClassFor(f.Runtime), jobName: rand.Text()}
}

// spec describes an instance of the pool with the given key.
func (rev *revision) spec(key PoolKey, spread bool) (pool.Spec, error) {
	f := rev.f
	u, _ := core.ParseURN(f.URN)
	o, err := rev.options(key, spread)
	o.Account = "service " + core.ServiceOf(o.Labels)
	s := pool.Spec{
		Job: rev.jobName, Tenant: u.Tenant, CodePaths: f.CodePaths(), Package: f.Package, Env: environment(u, f),
		Language: rev.class.language, Module: rev.class.module, Class: rev.class.name, Options: o,
	}
	switch {
	case err != nil:
		return s, BadResources.Errorf("the resources of the request cannot be read: %v", err)
	case s.Language == "":
		return s, LoadFailed.Errorf("%s has the runtime %s; services run in Python, Java and C++ (%s)", f.URN, f.Runtime, core.RuntimeProgram)
	case f.Service.Sessions && !rev.class.sessions:
		return s, LoadFailed.Errorf("%s has enableAgentSession, which only handlers in Python and Java can use; register it without", f.URN)
	case f.Service.Command != "" && s.Language != yr.Python:
		return s, LoadFailed.Errorf("%s has a command and the runtime %s; a Python worker supervises commands, so leave the runtime out", f.URN, f.Runtime)
	case f.Service.Command != "":
		s.Module, s.Args = "yr._service.command", []any{f.Service.Command, f.Service.ReadyPath, !f.Service.NoPort}
	case s.Language == yr.Python:
		s.Args = []any{o.Runtime, o.RuntimeEnv, f.Service.Concurrency}
	case s.Language == yr.Cpp:
		s.Options.Runtime, s.Options.Handler = core.RuntimeProgram, f.Handler
	}
	return s, nil
}

// environment returns the variables that describe a function to its handler and the handler's context.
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
	if name := siteName(f); name != "" && f.Service.ReadyPath != "" {
		env["YR_READY_HOST"] = name
	}
	if len(f.Service.Files) > 0 {
		env["YR_SERVED_PATHS"] = strings.Join(slices.Sorted(maps.Keys(f.Service.Files)), "\n")
	}
	if f.Service.UsesAppData {
		env[core.UsesAppDataVariable] = "1"
	}
	if f.Service.MinUptime != 0 {
		env["YR_MIN_UPTIME"] = strconv.Itoa(f.Service.MinUptime)
	}
	return env
}

// options returns the resources and placement of an instance.
func (rev *revision) options(key PoolKey, spread bool) (o yr.InvokeOptions, err error) {
	f := rev.f
	label := core.ServiceLabel + strings.ReplaceAll(f.URN, ":", "/")
	o = yr.InvokeOptions{
		CPU: max(cmp.Or(key.CPU, f.CPU), pool.MinCPU), Memory: max(cmp.Or(key.Memory, f.Memory), pool.MinMemory), CustomResources: maps.Clone(f.Resources),
		Runtime: f.Runtime, RuntimeEnv: map[string]any{}, Labels: []string{label},
		// The daemon enforces the slots. The process needs extra threads for interrupts, and for calls that handlers make to other
		// functions.
		Concurrency: 2 * core.MaxConcurrency,
		Grace:       seconds(f.Service.PreStopTimeout) + 2*time.Second,
	}
	o.EnvVars = map[string]string{"RUNTIME_CPU": strconv.Itoa(int(o.CPU)), "RUNTIME_MEMORY": strconv.Itoa(int(o.Memory))}
	o.EnvVars["RUNTIME_INSTANCE_LABEL"] = key.Label
	o.EnvVars["YR_LAZY_THREADS"] = "1" // starting all threads would slow down a cold start
	if f.Service.Contexts {
		o.EnvVars["YR_SESSION_CTX_ID"] = key.Context
	}
	if f.Package != "" {
		o.RuntimeEnv["working_dir"] = f.Package
	}
	if f.Image != "" {
		o.RuntimeEnv["image"] = f.Image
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
