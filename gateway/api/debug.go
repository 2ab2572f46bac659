package api

import (
	"maps"
	"net/http"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"

	"yr/gateway/httpapi"
	"yr/pkg/yr"
)

// CheckResult is the outcome of a check of a node's invariants.
type CheckResult struct {
	Violation string `json:"violation"` // describes a broken invariant, and is empty if all hold
}

// debugCounters is what tests compare before and after: the agent's counters,
// and what the daemon's process holds.
func (a *API) debugCounters(w http.ResponseWriter, _ *http.Request) {
	descriptors, err := os.ReadDir("/proc/self/fd")
	if err != nil {
		httpapi.Fail(w, yr.Wrap("count descriptors", yr.Internal, err))
		return
	}
	counters := maps.Clone(a.options.Source.Counters())
	if counters == nil {
		counters = make(map[string]uint64)
	}
	store := a.options.Source.Node().Store
	setDefault(counters, "segments", store.Segments)
	setDefault(counters, "objects", store.Objects)
	setDefault(counters, "workers", a.options.Source.Node().Workers)
	counters["goroutines"] = uint64(runtime.NumGoroutine()) //nolint:gosec // a count
	counters["fds"] = uint64(len(descriptors) - 1)          //nolint:gosec // without the one that reads the directory
	var memory runtime.MemStats
	runtime.ReadMemStats(&memory)
	counters["heap_bytes"] = memory.HeapAlloc
	httpapi.JSON(w, counters)
}

func setDefault(counters map[string]uint64, name string, n int) {
	if _, ok := counters[name]; !ok {
		counters[name] = uint64(max(n, 0))
	}
}

// debugCheck reports a broken invariant with status 200, so that a client can tell it from a failed request.
func (a *API) debugCheck(w http.ResponseWriter, _ *http.Request) {
	var result CheckResult
	if err := a.options.Source.Check(); err != nil {
		result.Violation = err.Error()
	}
	httpapi.JSON(w, result)
}

// debugGC collects garbage and gives free memory back to the machine.
func (a *API) debugGC(w http.ResponseWriter, _ *http.Request) {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	debug.FreeOSMemory()
	runtime.ReadMemStats(&after)
	live := []metrics.Sample{{Name: "/gc/heap/live:bytes"}} // without the garbage that a busy daemon has made since
	metrics.Read(live)
	httpapi.JSON(w, map[string]uint64{
		"heap_bytes_before": before.HeapAlloc, "heap_bytes": after.HeapAlloc, "live_heap_bytes": live[0].Value.Uint64(),
	})
}
