package api

import (
	"context"
	"net/http"
	"slices"

	"yr/gateway/fanout"
	"yr/gateway/httpapi"
	"yr/pkg/yr"
)

// Adds memory use to lists of instances. An instance is listed by the node that owns it, but measured by the node that runs it.

const memoryPath = "/yr/v1/memory"

// memory responds with the MB that each worker of this node uses.
func (a *API) memory(w http.ResponseWriter, _ *http.Request) { httpapi.JSON(w, a.memoryUsed()) }

func (a *API) memoryUsed() map[string]float64 {
	if a.options.MemoryUsed == nil {
		return map[string]float64{}
	}
	return a.options.MemoryUsed()
}

// serveMeasured serves a list of instances or workers with their memory use, which is omitted for nodes that do not respond.
func (a *API) serveMeasured(w http.ResponseWriter, r *http.Request, l list[yr.InstanceView]) {
	p, err := joined(a, r, l)
	if err != nil {
		httpapi.Fail(w, err)
		return
	}
	if local, _ := httpapi.Flag(r.URL.Query(), "local"); !local { // otherwise the requesting node adds it
		a.measure(r.Context(), p.Items)
	}
	httpapi.JSON(w, p)
}

func (a *API) measure(ctx context.Context, views []yr.InstanceView) {
	hosts := map[yr.Node]bool{}
	for _, v := range views {
		hosts[v.Node] = hosts[v.Node] || v.PID > 0
	}
	take := func(_ yr.NodeView, used map[string]float64) {
		for i := range views {
			if mb, ok := used[views[i].Worker]; ok {
				views[i].MemoryUsed = mb
			}
		}
	}
	if hosts[a.self()] {
		take(yr.NodeView{}, a.memoryUsed())
	}
	if a.options.Fan.Alone() {
		return
	}
	others, _ := a.options.Fan.Others(ctx)
	others = slices.DeleteFunc(slices.Clone(others), func(n yr.NodeView) bool { return !hosts[n.ID] })
	fanout.Get(ctx, a.options.Fan, others, memoryPath, nil, take)
}
