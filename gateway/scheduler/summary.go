package scheduler

import (
	"cmp"
	"maps"
	"net/http"
	"slices"
	"strings"

	"yr/gateway/httpapi"
	"yr/pkg/yr"
)

// summaries lists a tenant's instances as the frontend shows them: a plain array, unless ?page= or
// ?page_size= ask for a part. ?instance_id= filters, and ?fields= names what each entry has.
func (s *Scheduler) summaries(w http.ResponseWriter, r *http.Request) {
	query := r.URL.Query()
	size, errSize := httpapi.Number(query, "page_size", httpapi.DefaultLimit, 1, httpapi.MaxLimit)
	page, errPage := httpapi.Number(query, "page", 1, 1, 1<<30)
	if err := cmp.Or(errSize, errPage); err != nil {
		httpapi.Fail(w, err)
		return
	}
	tenant, id := cmp.Or(query.Get("tenant_id"), r.Header.Get("X-Tenant-Id"), string(yr.DefaultTenant)), query.Get("instance_id")
	views, _ := s.sorted(r.Context(), func(v yr.InstanceView) bool {
		return string(v.Tenant) == tenant && (id == "" || v.ID.String() == id || v.Class == yr.SandboxClass && v.Name == id)
	})
	isSandbox := s.options.IsSandboxID != nil && s.options.IsSandboxID(id)
	if isSandbox && (len(views) != 1 || views[0].State != httpapi.SandboxRunning) {
		var err error
		if views, err = s.options.RecordedSandboxes.AddTo(r.Context(), views, yr.Tenant(tenant), id, ""); err != nil {
			httpapi.Fail(w, err)
			return
		}
	}
	all := []map[string]any{}
	for _, v := range views {
		entry := map[string]any{
			"id": v.ID, "tenantID": v.Tenant, "function": v.Class, "status": v.State, "node_id": v.Node, "image": v.Image,
			"required_cpu": v.Resources[yr.CPU], "required_mem": v.Resources[yr.Memory], "limit_cpu": 0, "limit_mem": 0,
			"runtime_seconds": int(s.options.Now().Sub(v.Since).Seconds()),
		}
		if v.Class == yr.SandboxClass {
			entry["id"], entry["status"] = v.Name, strings.ToLower(v.State)
			if v.State == httpapi.SandboxStandby { // the client opens only running sandboxes by their ID
				entry["status"] = httpapi.SandboxRunning
			}
		}
		if fields := query.Get("fields"); fields != "" {
			maps.DeleteFunc(entry, func(name string, _ any) bool { return !slices.Contains(strings.Split(fields, ","), name) })
		}
		all = append(all, entry)
	}
	if !query.Has("page") && !query.Has("page_size") {
		httpapi.JSON(w, all)
		return
	}
	part := httpapi.Slice(all, len(all), (page-1)*size, size)
	httpapi.JSON(w, map[string]any{"instances": part.Items, "count": part.Total, "tenantID": tenant, "page": page, "pageSize": size})
}
