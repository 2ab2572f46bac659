package route

import (
	"cmp"
	"fmt"
	"maps"
	"strings"

	"yr/agent/launch"
	"yr/agent/launch/language"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
	"yr/scheduler"
)

// Where user code comes from and what it finds around it. A registered function is looked
// up once, when a driver or an option names it; from then on its code paths and its
// environment are part of the job's, or of the options, and travel with them.

// Functions finds registered functions. It never blocks.
type Functions interface {
	Find(urn string) (yr.Function, error)
}

// completeJob gives a driver's workers what the function has that it names.
func (r *Router) completeJob(h *wirepb.Hello) error {
	own, err := launch.ParseRuntimeEnv(h.GetRuntimeEnv())
	if err != nil {
		return err
	}
	if h.GetFunction() == "" || r.opt.Functions == nil {
		return nil
	}
	f, err := r.opt.Functions.Find(h.GetFunction())
	if err != nil {
		return err
	}
	if language := h.GetLanguage(); language != "" && !f.Runs(language) {
		return yr.E("hello", yr.ParamInvalid, "function %s runs %s, this program needs one that runs %s", f.URN, f.Runtime, language)
	}
	h.CodePaths = append(f.CodePaths(), h.GetCodePaths()...)
	h.EnvVars = over(h.GetEnvVars(), variables(&f))
	h.RuntimeEnv = own.Over(packaged(&f)).String()
	return nil
}

// packaged is the code and the packages that a function brings to every node.
func packaged(f *yr.Function) launch.RuntimeEnv {
	return launch.RuntimeEnv{WorkingDir: f.Package, Packages: language.Packages{Pip: f.Pip}}
}

// completeOptions gives the options of a function or class what the registered function has that they
// name, and what the job's runtime_env says.
func (r *Router) completeOptions(j *job, o *wirepb.Options, c *code) error {
	own, err := launch.ParseRuntimeEnv(o.GetRuntimeEnv())
	if err != nil {
		return err
	}
	base := j.runtimeEnv
	if o.GetLanguage() != j.language {
		base.Packages = language.Packages{} // they are for the program's own language
	}
	want := own.Over(base)
	env := over(o.GetEnvVars(), want.EnvVars)
	want.EnvVars = nil
	if urn := o.GetFunction(); urn != "" && r.opt.Functions != nil {
		f, err := r.opt.Functions.Find(urn)
		if err != nil {
			return err
		}
		if c.symbol != nil && !f.Runs(o.GetLanguage()) {
			return yr.E("call "+c.name, yr.ParamInvalid, "it was called as code in %s, and the workers of %s run %s; name a registered function with that runtime",
				o.GetLanguage(), urn, f.Runtime)
		}
		env = over(env, variables(&f))
		o.CodePaths, o.Runtime = f.CodePaths(), f.Runtime
		want = want.Over(packaged(&f))
		o.Handler = cmp.Or(o.GetHandler(), f.Handler)
		if o.GetCpu() == 0 {
			o.Cpu = f.CPU
		}
		if o.GetMemory() == 0 {
			o.Memory = f.Memory
		}
	}
	if len(env) > 0 {
		o.EnvVars = env
	}
	o.RuntimeEnv = want.String()
	return nil
}

// variables are what workers of a function find in their environment.
func variables(f *yr.Function) map[string]string {
	env := maps.Clone(f.Environment)
	if env == nil {
		env = map[string]string{}
	}
	if f.CodePath != "" {
		env["YR_FUNCTION_LIB_PATH"] = f.CodePath
	}
	if len(f.Layers) > 0 {
		env["LAYER_LIB_PATH"] = strings.Join(f.Layers, ",")
	}
	return env
}

// over is what both maps have; the first one counts.
func over(first, second map[string]string) map[string]string {
	if len(second) == 0 {
		return first
	}
	both := maps.Clone(second)
	maps.Copy(both, first)
	return both
}

// launch starts the process of a worker on this node.
func (r *Router) launch(w *worker, o *wirepb.Options, note string) {
	language := w.job.languageOf(o)
	connecting := 0
	for _, other := range r.workers {
		if other != w && other.host == nil && other.ending == "" && !other.connected() {
			connecting++
		}
	}
	r.opt.Launcher.Start(launch.Spec{
		Worker: w.id, Token: w.token, Job: w.job.id, Connecting: connecting,
		Language: language, Interpreter: w.job.interpreterOf(language), Runtime: o.GetRuntime(), Handler: o.GetHandler(),
		Env: r.environment(w, o), Dir: w.job.dir, Note: note, Class: w.class(), Need: needOf(o),
		CodePaths: o.GetCodePaths(), JobPaths: w.job.codePaths, RuntimeEnv: o.GetRuntimeEnv(),
	})
}

// environment is what the worker finds in its environment.
func (r *Router) environment(w *worker, o *wirepb.Options) map[string]string {
	env := maps.Clone(w.job.env)
	if env == nil {
		env = make(map[string]string)
	}
	maps.Copy(env, o.GetEnvVars())
	env["INSTANCE_ID"] = w.id.String()
	if id := w.instance(); !id.IsZero() {
		env["INSTANCE_ID"] = id.String()
		env["GRACEFUL_SHUTDOWN_TIME"] = itoa(int(r.grace(o).Seconds()))
	}
	env["YR_RUNTIME_ID"] = "runtime-" + w.id.String()
	env["YR_JOB_ID"] = string(w.job.id)
	env["YR_TENANT_ID"] = string(w.job.tenant)
	env["NODE_ID"] = string(r.opt.Node)
	env["HOST_IP"] = r.opt.NodeIP
	if group := o.GetResourceGroup(); group != "" {
		env["RG_NAME"] = group
	}
	if o.GetIsAsync() {
		env["YR_ASYNCIO_MAX_CONCURRENCY"] = itoa(int(o.GetConcurrency()))
	}
	if len(w.job.codePaths) > 0 && env["YR_FUNCTION_LIB_PATH"] == "" {
		env["YR_FUNCTION_LIB_PATH"] = w.job.codePaths[0]
	}
	if ports := o.GetPorts(); len(ports) > 0 {
		env["YR_PORT_FORWARDINGS"] = forwardings(ports)
	}
	if name := r.groups.NameOf(w.bundle); name != "" {
		env["RG_NAME"] = name
	}
	maps.Copy(env, scheduler.VisibleDevices(w.plan.Devices, env))
	return env
}

// forwardings says which port of the node leads to which port of a worker: the same, since workers
// are plain processes.
func forwardings(ports []*wirepb.Port) string {
	said := make([]string, len(ports))
	for i, p := range ports {
		said[i] = fmt.Sprintf("%s:%d:%d", strings.ToLower(p.GetProtocol()), p.GetNumber(), p.GetNumber())
	}
	return strings.Join(said, ";")
}

// WorkerWaits is told what a worker waits for before it can start.
func (r *Router) WorkerWaits(id yr.ID, why string) {
	r.turn(func() {
		if w := r.workers[id]; w != nil {
			r.waits(w, why)
		}
	})
}

// waits notes what a worker waits for, for whoever asks why nothing happens.
func (r *Router) waits(w *worker, why string) {
	w.waitsFor = why
	switch {
	case w.relay != nil:
		w.relay.owner.waits(w.relay.number, why)
	case w.in != nil && w.in.state == yr.StateCreating:
		w.in.reason = why
	}
}

// preparing is what the workers of a pool wait for that are starting; "" if nothing.
func (r *Router) preparing(p *pool) string {
	if p.starting == 0 {
		return ""
	}
	for _, w := range r.workers {
		if w.pool == p && !w.everJoined && w.waitsFor != "" {
			return w.waitsFor
		}
	}
	return ""
}
