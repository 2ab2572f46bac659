package python

import (
	"maps"
	"strconv"
	"strings"

	"yr/agent/launch/language"
)

// preloadVariable lists modules that a template imports before it forks. The SDK's preload.py reads it.
const preloadVariable = "YR_PRELOAD"

// isWorkerVariable reports whether a variable identifies one worker, or is meant for its setup hook.
func isWorkerVariable(name string) bool {
	return name == "INSTANCE_ID" || name == "YR_RUNTIME_ID" || name == "RG_NAME" || strings.HasPrefix(name, "YR_WORKER_")
}

// templateVariables returns the variables of a worker that its template must already have.
func (p *Python) templateVariables(spec *language.Spec) map[string]string {
	variables := map[string]string{}
	maps.Copy(variables, spec.Env)
	if spec.Env[preloadVariable] == "" {
		maps.DeleteFunc(variables, func(name, _ string) bool { return !isExecVariable(name) })
		return variables
	}
	// A module can read any variable while it is imported, and its files can change between two jobs.
	maps.DeleteFunc(variables, func(name, _ string) bool { return isWorkerVariable(name) })
	if strings.HasPrefix(spec.Env[preloadVariable], "yr.") {
		// The SDK chose the modules. They do not read an instance's settings, so instances and functions share a template.
		delete(variables, "GRACEFUL_SHUTDOWN_TIME")
		delete(variables, "YR_ASYNCIO_MAX_CONCURRENCY")
	}
	variables["YR_JOB_ID"] = string(spec.Job)
	if threads := spec.Threads(p.env); threads > 0 {
		variables[language.ThreadsVariable] = strconv.Itoa(threads)
	}
	return variables
}
