package cpp

import (
	"context"
	"path/filepath"

	"yr/agent/launch/language"
	"yr/pkg/yr"
)

const containedRuntime = language.ContainerDir + "/cpp/bin/runtime"

// OrderContained implements language.Contained. The image brings glibc and libstdc++, and yr mounts the node's own SDK.
func (c *Cpp) OrderContained(_ context.Context, in *language.Container, o *language.Order) ([]yr.Mount, error) {
	spec, runtime := in.Spec, c.runtime(&language.Spec{})
	if runtime == "" {
		return nil, c.Explain(language.Failure{})
	}
	setCodePaths(spec, o)
	o.Env["FUNCTION_LIB_PATH"] = o.Env["YR_FUNCTION_LIB_PATH"]
	o.Env["LD_LIBRARY_PATH"] = new(Cpp).libraryPath(spec, containedRuntime) // without the node's own variables
	o.Command = []string{containedRuntime}
	if spec.Handler != "" && (spec.Runtime == yr.RuntimeProgram || filepath.IsAbs(spec.Handler)) {
		in.SetHandler(o)
		o.Command = append(o.Command, "-runtimeId=runtime-"+o.Worker, "-jobId="+string(spec.Job))
	}
	return []yr.Mount{{Source: runtime, Target: containedRuntime}, {Source: libraryDir(runtime), Target: libraryDir(containedRuntime)}}, nil
}
