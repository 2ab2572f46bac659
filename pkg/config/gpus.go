package config

import "yr/pkg/yr"

const maxGPUCount = 1024

func (r *reader) gpuCount() int {
	n := r.atLeast(0, "function_agent", "args", "gpu_count")
	if n > maxGPUCount || n != float64(int(n)) {
		r.fail(yr.E("function_agent.args.gpu_count", yr.ParamInvalid, "%g is not a whole number from 0 to %d", n, maxGPUCount))
	}
	return int(n)
}
