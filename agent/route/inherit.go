package route

// A program that a release's worker starts, such as a one-off command, opens its own job. That job gets the release.

import (
	"cmp"
	"maps"

	"yr/agent/launch"
	"yr/agent/launch/language"
	"yr/pkg/edition"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

// inherit adds the variables, code and packages of the worker that has started a driver to the driver's HELLO.
// The driver's own settings win. It returns the changed fields, or nil if the HELLO names no worker of its tenant.
func (r *Router) inherit(p Peer, h *wirepb.Hello) *wirepb.Hello {
	id, err := yr.ParseID(h.GetStartedBy())
	if err != nil || h.GetResumeToken() != "" {
		return nil
	}
	w := r.workers.Get(id)
	if w == nil || w.Job.Tenant != cmp.Or(p.Tenant, yr.Tenant(h.GetTenant()), yr.DefaultTenant) {
		return nil
	}
	if p.Confinement != nil && p.Confinement.Worker != id {
		return nil
	}
	variables := maps.Clone(w.Job.Env)
	delete(variables, edition.Variable) // the program has read it, and may have named another
	h.EnvVars = language.Overlay(variables, h.GetEnvVars())

	own, _ := launch.ParseRuntimeEnv(h.GetRuntimeEnv()) // ResolveHello and ResolveOptions have checked both
	parent, _ := launch.ParseRuntimeEnv(w.Options.GetRuntimeEnv())
	shared := launch.RuntimeEnv{Packages: parent.Packages, WorkingDir: parent.WorkingDir, Image: parent.Image}
	h.RuntimeEnv = own.Over(shared).String()
	if own.None() && !shared.None() || shared.Contained() {
		h.Interpreter = w.Job.Interpreter // the program's own is in an environment that other nodes have elsewhere
	}
	return &wirepb.Hello{EnvVars: h.GetEnvVars(), RuntimeEnv: h.GetRuntimeEnv(), Interpreter: h.GetInterpreter()}
}
