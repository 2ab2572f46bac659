// Package tenants is the API that lists, limits, suspends and removes tenants.
package tenants

import (
	"context"
	"encoding/json"
	"maps"
	"net/http"
	"slices"
	"time"

	"yr/gateway/client"
	"yr/gateway/fanout"
	"yr/gateway/httpapi"
	"yr/pkg/durable"
	"yr/pkg/packages"
	"yr/pkg/quota"
	"yr/pkg/tenants"
	"yr/pkg/tokens"
	"yr/pkg/yr"
	sdk "yr/sdk/go/yr"
	"yr/workloads/actors"
)

const recordsTimeout = 5 * time.Second

// Node is what the handler needs of its daemon.
type Node struct {
	Quotas         *quota.Ledger
	RequireRelease func(feature, release string) error
	RemoveFiles    func(context.Context, yr.Tenant) error // on this node
}

// Handler serves httpapi.TenantsPath.
type Handler struct {
	Node
	Self     yr.Node
	Registry *tenants.Registry
	Tokens   *tokens.Store
	Records  durable.Store
	Packages *packages.Store
	Actors   *actors.Actors // nil on a node that runs no workloads
	Fan      *fanout.Fan

	// API connects to this node's routes as a developer of a tenant, even of a suspended one. For "" it is an administrator.
	API func(yr.Tenant) (_ *client.Client, stop func())
	SDK func(context.Context, yr.Tenant) (*sdk.Client, error)
}

// Register adds the routes.
func (h *Handler) Register(mux *http.ServeMux) {
	const one = httpapi.TenantsPath + "/{name}"
	mux.HandleFunc("GET "+httpapi.TenantsPath, httpapi.JSONHandler(h.list))
	mux.HandleFunc("PATCH "+one, httpapi.JSONHandler(h.change))
	mux.HandleFunc("DELETE "+one, httpapi.JSONHandler(h.remove))
	mux.HandleFunc("DELETE "+one+"/files", httpapi.JSONHandler(h.removeOwnFiles))
}

func (h *Handler) change(r *http.Request) (any, error) {
	tenant, change := yr.Tenant(r.PathValue("name")), httpapi.TenantChange{}
	body := json.NewDecoder(r.Body)
	body.DisallowUnknownFields()
	if err := body.Decode(&change); err != nil {
		return nil, yr.E("change a tenant", yr.ParamInvalid, `the body must be like {"suspended": true, "quota": {"max_cpu": 8000}}: %v`, err)
	}
	if slices.ContainsFunc(slices.Collect(maps.Keys(change.Quota)), quota.IsNew) {
		if err := h.RequireRelease("a quota of the disk, of cards or custom resources", "0.6"); err != nil {
			return nil, err
		}
	}
	if err := h.store(r.Context(), tenant, func(record *tenants.Record) error { return apply(change, record) }); err != nil {
		return nil, err
	}
	found, _, err := h.views(r.Context(), tenant)
	if len(found) == 0 {
		return h.newView(tenant), err
	}
	return found[0], err
}

func apply(change httpapi.TenantChange, record *tenants.Record) error {
	for name, amount := range change.Quota {
		if err := quota.CheckAmount(name, amount); err != nil {
			return err
		}
	}
	for _, name := range change.Reset {
		if err := quota.CheckAmount(name, 0); err != nil {
			return err
		}
		delete(record.Quota, name)
	}
	maps.Copy(record.Quota, change.Quota)
	if record.Removing {
		return yr.E("change a tenant", yr.KeyExists, "its removal has begun; finish that with `yr tenants remove`")
	}
	if change.Suspended != nil {
		record.Suspended = *change.Suspended
	}
	return nil
}

// store changes a tenant's record, which a node of an earlier release would ignore.
func (h *Handler) store(ctx context.Context, tenant yr.Tenant, change func(*tenants.Record) error) error {
	const op = "change a tenant"
	if !tenant.IsValid() {
		return yr.E(op, yr.ParamInvalid, "%.140q is not a tenant's name; `yr tenants list` shows them", tenant)
	}
	if err := h.RequireRelease("changing a tenant", "0.5"); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, recordsTimeout)
	defer cancel()
	return h.Registry.Change(ctx, tenant, func(record *tenants.Record) error {
		err := change(record)
		if record.Suspended && tenant == yr.DefaultTenant {
			return yr.E(op, yr.ParamInvalid, "the tenant default is the administrators' own, and cannot be suspended or removed")
		}
		return err
	})
}
