package jobs

// The uploaded code of jobs.

import (
	"maps"
	"slices"
	"strings"

	"yr/agent/launch"
	"yr/pkg/packages"
	"yr/pkg/wire/wirepb"
)

// InheritCode gives the calls that a worker makes the code that its program has uploaded.
func InheritCode(o, worker *wirepb.Options) {
	if !strings.Contains(worker.GetRuntimeEnv(), `"code":`) { // most workers have none, and parsing holds the loop
		return
	}
	inherited, _ := launch.ParseRuntimeEnv(worker.GetRuntimeEnv())
	own, err := launch.ParseRuntimeEnv(o.GetRuntimeEnv()) // ResolveOptions reports the error
	if err == nil && own.Code == nil {
		own.Code = inherited.Code
		o.RuntimeEnv = own.String()
	}
}

// notePackages records the packages that a runtime_env of the job names.
func (j *Job) notePackages(runtimeEnv string) {
	for _, uri := range packages.NamedIn(runtimeEnv) {
		if j.packages == nil {
			j.packages = map[string]bool{}
		}
		j.packages[strings.Clone(uri)] = true
	}
}

// Packages returns the URIs that must not expire, because a job can start a worker with them after any idle time.
func (t *Table) Packages() (uris []string) {
	for _, j := range t.jobs {
		uris = slices.AppendSeq(uris, maps.Keys(j.packages))
		uris = append(uris, packages.NamedIn(j.RuntimeEnv.String())...)
	}
	return uris
}
