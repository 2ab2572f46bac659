package tenants

// Collects what each tenant uses. A tenant is listed if it has a token, a quota, a worker or any data.

import (
	"cmp"
	"context"
	"maps"
	"net/http"
	"slices"

	"yr/gateway/client"
	"yr/gateway/httpapi"
	"yr/pkg/quota"
	"yr/pkg/yr"
)

func (h *Handler) list(r *http.Request) (any, error) {
	found, missed, err := h.views(r.Context(), yr.Tenant(r.URL.Query().Get("tenant")))
	if err != nil {
		return nil, err
	}
	page, err := httpapi.Cut(r.URL.Query(), found)
	page.Unreachable = missed
	return page, err
}

func (h *Handler) newView(tenant yr.Tenant) *httpapi.TenantView {
	v := &httpapi.TenantView{
		Name: tenant, State: "active", Quota: map[string]float64{}, Resources: map[string]float64{},
		Stored: []yr.RecordUsage{}, Shares: []httpapi.NodeShare{},
	}
	maps.Copy(v.Quota, h.Quotas.Limits(tenant))
	if record := h.Registry.All()[tenant]; record.Removing {
		v.State = "removing"
	} else if record.Suspended {
		v.State = "suspended"
	}
	return v
}

// views returns all tenants by name, or only one.
func (h *Handler) views(ctx context.Context, only yr.Tenant) (found []httpapi.TenantView, missed []httpapi.Unreachable, _ error) {
	api, stop := h.API("")
	defer stop()
	all := map[yr.Tenant]*httpapi.TenantView{}
	of := func(tenant yr.Tenant) *httpapi.TenantView {
		if all[tenant] == nil {
			all[tenant] = h.newView(tenant)
		}
		return all[tenant]
	}
	for _, tenant := range append(h.Quotas.Limited(), yr.DefaultTenant) {
		of(tenant)
	}
	for _, grant := range h.Tokens.Grants() {
		of(grant.Tenant).Tokens++
	}
	storage, noStorage := api.Storage(ctx)
	for _, usage := range storage.Records {
		of(usage.Tenant).Stored = append(of(usage.Tenant).Stored, usage)
	}
	load, noLoad := api.Load(ctx)
	for _, node := range load.Items {
		for _, share := range node.Shares {
			addShare(of(share.Tenant), node.Node, share)
		}
	}
	if err := cmp.Or(noStorage, noLoad, addWorkers(ctx, api, only, of)); err != nil {
		return nil, nil, err
	}
	for _, tenant := range slices.Sorted(maps.Keys(all)) {
		if tenant != "" && (only == "" || tenant == only) {
			found = append(found, *all[tenant])
		}
	}
	return found, load.Unreachable, nil
}

func addShare(v *httpapi.TenantView, node yr.Node, share yr.TenantShare) {
	if share.ClusterWide {
		node = ""
	}
	if !slices.ContainsFunc(v.Shares, func(s httpapi.NodeShare) bool { return s.Node == node && s.Quota == share.Quota }) {
		v.Shares = append(v.Shares, httpapi.NodeShare{TenantShare: share, Node: node})
	}
}

func addWorkers(ctx context.Context, api *client.Client, only yr.Tenant, of func(yr.Tenant) *httpapi.TenantView) error {
	for filter := (client.Filter{Tenant: only, Limit: httpapi.MaxLimit}); ; filter.Offset += filter.Limit {
		page, err := api.Workers(ctx, filter)
		for _, w := range page.Items {
			if v := of(w.Tenant); w.PID != 0 {
				v.Workers, v.CPU, v.MemoryMB = v.Workers+1, v.CPU+w.Resources[yr.CPU], v.MemoryMB+w.Resources[yr.Memory]
				addResources(v, w.Resources)
			}
		}
		if len(page.Items) < filter.Limit {
			return err
		}
	}
}

// addResources adds the cards and custom resources of a worker.
func addResources(v *httpapi.TenantView, amounts map[string]float64) {
	resources := yr.Resources{}
	for name, amount := range amounts {
		resources[name] = yr.Amount(amount)
	}
	use := quota.UseOf(0, resources)
	maps.DeleteFunc(use, func(name string, _ float64) bool { return !quota.IsOfResource(name) })
	quota.Use(v.Resources).Add(use, 1)
}
