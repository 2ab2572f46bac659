package tasks

import (
	"cmp"
	"encoding/json"
	"net/http"
	"slices"

	"yr/gateway/httpapi"
	"yr/pkg/tokens"
	"yr/pkg/yr"
	"yr/workloads/tasks"
)

// ?tenant= confines a request to one tenant. The gateway sets it for a tenant's token, and it is forwarded to the owner. A task
// belongs to the tenant that its workers run as, and a project to the tenant of all its functions.

func tenantOf(r Request) yr.Tenant {
	if r.URL.RawQuery == "" {
		return ""
	}
	return yr.Tenant(r.URL.Query().Get("tenant"))
}

// markPlain restricts a request with the role user to JSON values. Loading a pickle runs code, which that role may not do.
func markPlain(r *http.Request) {
	if httpapi.Caller(r.Context()).Role == tokens.User {
		r.URL.RawQuery += "&plain=1"
	}
}

// checkPlain enforces the restriction of markPlain. sdkOnly says that the request has fields that only the SDK sets.
func checkPlain(r Request, sdkOnly bool, values ...[]byte) error {
	if r.URL.RawQuery == "" || !r.URL.Query().Has("plain") {
		return nil
	}
	if sdkOnly || slices.ContainsFunc(values, func(v []byte) bool { return len(v) > 0 && !json.Valid(v) }) {
		return httpapi.Forbidden("the role user may send only JSON to a task of yr.task, without stored values, a parent or a step; the rest needs the role developer")
	}
	return nil
}

// owns reports whether a tenant may access a function. The empty tenant may access all functions.
func owns(tenant yr.Tenant, f *tasks.Function) bool {
	return tenant == "" || cmp.Or(f.Environment.Tenant, yr.DefaultTenant) == tenant
}

func checkQueue(r Request, q tasks.Queue) error {
	tenant := tenantOf(r)
	if tenant == "" {
		return nil
	}
	switch f, err := r.Controller.Function(r.Context(), q); {
	case err != nil:
		return err
	case f == nil:
		return tasks.ErrNoVersion
	case !owns(tenant, f):
		return httpapi.WrongTenant(tenant, "the function of queue", q.Prefix())
	}
	return nil
}

// checkTasks rejects tasks of other tenants. It skips empty IDs.
func checkTasks(r Request, ids ...tasks.ID) error {
	tenant := tenantOf(r)
	for _, id := range ids {
		if tenant == "" || id == "" {
			continue
		}
		f, err := r.Controller.Function(r.Context(), byID(id).Queue)
		if err != nil {
			return err
		}
		if f == nil {
			return tasks.About(id, tasks.ErrNoInvocation)
		}
		if !owns(tenant, f) {
			return httpapi.WrongTenant(tenant, "task", string(id))
		}
	}
	return nil
}

// checkProject rejects another tenant's project, and accepts a missing one. A project without functions is open to the tenant of
// the same name and to the default tenant.
func checkProject(r Request, name string) error {
	tenant := tenantOf(r)
	if _, err := r.Controller.Catalog.Project(name); tenant == "" || err != nil {
		return nil //nolint:nilerr // the route reports the missing project
	}
	versions := r.Controller.Catalog.Versions(name)
	foreign := slices.ContainsFunc(versions, func(v *tasks.Version) bool {
		if v.Release != 0 {
			return v.Tenant != tenant
		}
		return slices.ContainsFunc(v.Functions, func(f *tasks.Function) bool { return !owns(tenant, f) })
	})
	if foreign || len(versions) == 0 && name != string(tenant) && tenant != yr.DefaultTenant {
		return httpapi.WrongTenant(tenant, "project", name)
	}
	return nil
}
