package jobs

import (
	"cmp"
	"maps"
	"strings"

	"yr/agent/launch"
	"yr/agent/launch/language"
	"yr/pkg/edition"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
	"yr/scheduler/fair"
)

// A registered function is looked up once, when a driver or an option names it. From then on its code paths and its
// environment are part of the job or of the options.

// Functions finds registered functions. It never blocks.
type Functions interface {
	Find(urn string) (yr.Function, error)
}

// ResolveHello adds the code paths and the environment of the registered function that a driver names, and
// its edition.
func (t *Table) ResolveHello(h *wirepb.Hello) error {
	h.EnvVars = WithEdition(h.GetEnvVars(), h.GetEdition())
	if p := h.GetPriority(); p < -fair.MaxPriority || p > fair.MaxPriority {
		return yr.E("hello", yr.ParamInvalid, "the program's priority %d is outside %d to %d", p, -fair.MaxPriority, fair.MaxPriority)
	}
	own, err := launch.ParseRuntimeEnv(h.GetRuntimeEnv())
	if err != nil {
		return err
	}
	if h.GetFunction() == "" || t.functions == nil {
		return nil
	}
	f, err := t.functions.Find(h.GetFunction())
	if err != nil {
		return err
	}
	if language := h.GetLanguage(); language != "" && !f.Runs(language) {
		return yr.E("hello", yr.ParamInvalid, "function %s runs %s, this program needs one that runs %s", f.URN, f.Runtime, language)
	}
	h.CodePaths = append(f.CodePaths(), h.GetCodePaths()...)
	h.EnvVars = merge(h.GetEnvVars(), variables(&f))
	h.RuntimeEnv = own.Over(runtimeEnvOf(&f)).String()
	return nil
}

// WithEdition returns the variables of a job's workers with the program's edition, if it names one.
func WithEdition(env map[string]string, name string) map[string]string {
	if name == "" {
		return env
	}
	return merge(map[string]string{edition.Variable: name}, env)
}

// runtimeEnvOf returns the code and the packages that a registered function needs on every node.
func runtimeEnvOf(f *yr.Function) launch.RuntimeEnv {
	return launch.RuntimeEnv{Image: f.Image, WorkingDir: f.Package, Packages: language.Packages{Pip: f.Pip}}
}

// ResolveOptions merges the job's runtime_env, and the registered function that o names, into o.
func (t *Table) ResolveOptions(j *Job, o *wirepb.Options, c *Code) error {
	own, err := launch.ParseRuntimeEnv(o.GetRuntimeEnv())
	if err != nil {
		return err
	}
	base := j.RuntimeEnv
	if o.GetLanguage() != j.Language {
		base.Packages = language.Packages{} // they are for the program's own language
	}
	want := own.Over(base)
	env := merge(o.GetEnvVars(), want.EnvVars)
	want.EnvVars = nil
	if urn := o.GetFunction(); urn != "" && t.functions != nil {
		f, err := t.functions.Find(urn)
		if err != nil {
			return err
		}
		if c.Symbol != nil && !f.Runs(o.GetLanguage()) {
			return yr.E("call "+c.Name, yr.ParamInvalid, "it was called as code in %s, and the workers of %s run %s; name a registered function with that runtime",
				o.GetLanguage(), urn, f.Runtime)
		}
		env = merge(env, variables(&f))
		o.CodePaths, o.Runtime = f.CodePaths(), f.Runtime
		want = want.Over(runtimeEnvOf(&f))
		o.Handler = cmp.Or(o.GetHandler(), f.Handler)
		o.Cpu, o.Memory = cmp.Or(o.GetCpu(), f.CPU), cmp.Or(o.GetMemory(), f.Memory)
	}
	if len(env) > 0 {
		o.EnvVars = env
	}
	if want.Contained() && !t.peers.Standalone() {
		requireRuntime(o, cmp.Or(want.Container, &yr.Container{}).Runtime)
	}
	o.RuntimeEnv = want.String()
	j.notePackages(o.GetRuntimeEnv())
	return nil
}

// variables returns the environment variables of a registered function's workers.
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

// merge returns the union of two maps. The first takes precedence.
func merge(first, second map[string]string) map[string]string {
	if len(second) == 0 {
		return first
	}
	both := maps.Clone(second)
	maps.Copy(both, first)
	return both
}

// InheritFunction lets a worker in another language than its driver's call code that lies beside its own. The job's
// code paths are only for the driver's language.
func (j *Job) InheritFunction(o, worker *wirepb.Options) {
	if o.GetLanguage() != j.Language && o.GetLanguage() == worker.GetLanguage() {
		o.Function = cmp.Or(o.GetFunction(), worker.GetFunction())
	}
}
