package api

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"

	"yr/pkg/yr"
)

// devices lists the processes that hold or wait for device objects, ordered by key. It filters by ?name=, ?tenant=, ?state= and
// ?node=.
func (a *API) devices(w http.ResponseWriter, r *http.Request) {
	query := r.URL.Query()
	name, tenant, state, node := query.Get("name"), query.Get("tenant"), query.Get("state"), query.Get("node")
	views := a.deviceViews(func(v yr.DeviceView) bool {
		return differs(name, v.Key) || differs(tenant, string(v.Tenant)) || differs(state, v.State) || differs(node, string(v.Node))
	})
	serve(a, w, r, list[yr.DeviceView]{"/yr/v1/devices", views, byKey})
}

func (a *API) deviceViews(unwanted func(yr.DeviceView) bool) []yr.DeviceView {
	if a.options.Devices == nil {
		return nil
	}
	views := slices.DeleteFunc(a.options.Devices(), unwanted)
	slices.SortFunc(views, byKey)
	return views
}

func byKey(a, b yr.DeviceView) int {
	return cmp.Or(cmp.Compare(a.Key, b.Key), cmp.Compare(a.Tenant, b.Tenant), a.Since.Compare(b.Since), cmp.Compare(a.Node, b.Node), cmp.Compare(a.PID, b.PID))
}

// whyDevice explains a key by the first process that waits for it. The trail lists all its processes.
func (a *API) whyDevice(key string) (yr.Explanation, bool) {
	views := a.deviceViews(func(v yr.DeviceView) bool { return v.Key != key })
	if len(views) == 0 {
		return yr.Explanation{}, false
	}
	e := yr.Explanation{ID: key, Kind: "device object", State: views[0].State, Reason: "nobody waits for it"}
	if i := slices.IndexFunc(views, func(v yr.DeviceView) bool { return v.Reason != "" }); i >= 0 {
		e.State, e.Reason = views[i].State, views[i].Reason
	}
	for _, v := range views {
		e.Trail = append(e.Trail, fmt.Sprintf("process %d (%s) on node %s, device %d: %s", v.PID, v.Command, v.Node, v.Device, v.State))
	}
	return e, true
}
