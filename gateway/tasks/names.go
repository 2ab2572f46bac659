package tasks

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"slices"

	"yr/gateway/httpapi"
	"yr/pkg/portable"
	"yr/pkg/tenancy"
	"yr/pkg/yr"
	"yr/workloads/tasks"
	"yr/workloads/tasks/controller"
)

// Translates a tenant's project names to stored names. The node that receives a request from a client does this, because the
// stored name selects the shard. Forwarded requests have no tenant header.

// ProjectNames is the kind under which the names of projects are claimed.
const ProjectNames = "project"

type projectNames struct {
	*tenancy.Names
	api http.Handler
}

// A translation rewrites the project in a tenant's request.
type translation func(*Request, yr.Tenant) error

// translations returns those of the routes that name a project.
func (n projectNames) translations() map[string]translation {
	const prefix = httpapi.TasksPath
	return map[string]translation{
		"GET " + prefix:                  n.inQuery("project"),
		"GET " + prefix + "/functions":   n.inLookup,
		"POST " + prefix + "/functions":  n.inDeclaration,
		"PATCH " + prefix + "/projects":  n.inRetention,
		"DELETE " + prefix + "/projects": n.inQuery("name"),

		"POST " + prefix + "/batches":          n.inLookup,
		"GET " + prefix + "/releases":          n.inLookup,
		"PUT " + prefix + "/releases":          n.inRelease,
		"DELETE " + prefix + "/releases":       n.inLookup,
		"GET " + prefix + "/schedules":         n.inQuery("project"),
		"DELETE " + prefix + "/schedules":      n.inLookup,
		"POST " + prefix + "/schedules/pause":  n.inLookup,
		"POST " + prefix + "/schedules/resume": n.inLookup,
		"POST " + prefix + "/schedules/run":    n.inLookup,
	}
}

// inQuery also confines the request, because programs on a node send no token. The default tenant's programs see all tasks.
func (n projectNames) inQuery(parameter string) translation {
	return func(r *Request, tenant yr.Tenant) (err error) {
		query := r.URL.Query()
		if name := query.Get(parameter); name != "" {
			name, err = n.Resolve(r.Context(), tenant, name)
			query.Set(parameter, name)
		}
		if tenant != yr.DefaultTenant {
			query.Set("tenant", string(tenant))
		}
		r.URL.RawQuery = query.Encode()
		return err
	}
}

func (n projectNames) inLookup(r *Request, tenant yr.Tenant) error {
	query := r.URL.Query()
	query.Set("project", cmp.Or(query.Get("project"), string(tenant)))
	r.URL.RawQuery = query.Encode()
	return n.inQuery("project")(r, tenant)
}

func (n projectNames) inDeclaration(r *Request, tenant yr.Tenant) error {
	return rewriteProject(r, func(d *controller.Declaration) *string { return &d.Function.Project }, n.claimer(r, tenant))
}

func (n projectNames) inRelease(r *Request, tenant yr.Tenant) error {
	return rewriteProject(r, func(release *controller.Release) *string { return &release.Project }, n.claimer(r, tenant))
}

// claimer returns a function that claims a project's name for a tenant, and returns the stored name.
func (n projectNames) claimer(r *Request, tenant yr.Tenant) func(string) (string, error) {
	return func(name string) (string, error) {
		return n.Claim(r.Context(), tenant, name, func(stored string) (tenancy.Use, error) { return n.useOf(r.Context(), tenant, stored) })
	}
}

func (n projectNames) inRetention(r *Request, tenant yr.Tenant) error {
	return rewriteProject(r, func(p *tasks.Project) *string { return &p.Name }, func(name string) (string, error) {
		return n.Resolve(r.Context(), tenant, name)
	})
}

// rewriteProject replaces the project in a request's body.
func rewriteProject[T any](r *Request, field func(*T) *string, translate func(string) (string, error)) error {
	var body T
	project := field(&body)
	if read(*r, &body) != nil || tasks.CheckName("project", *project, tasks.MaxProjectName) != nil {
		return nil //nolint:nilerr // the route reports it
	}
	stored, err := translate(*project)
	if err != nil || stored == *project {
		return err
	}
	*project = stored
	return setBody(r, body)
}

func setBody(r *Request, body any) (err error) {
	if packed(*r) {
		r.Body, err = portable.Append(nil, body, nil)
	} else {
		r.Body, err = json.Marshal(body)
	}
	return err
}

// useOf asks the project's owner. Older SDKs let tenants share a project, which is the own of each that has tasks in it.
func (n projectNames) useOf(ctx context.Context, tenant yr.Tenant, project string) (tenancy.Use, error) {
	var all, own []tasks.Project
	var page httpapi.TaskPage
	isNamed := func(p tasks.Project) bool { return p.Name == project }
	query := url.Values{"project": {project}, "limit": {"1"}, "schedules": {"0"}}
	if err := n.get(ctx, "/projects", query, &all); err != nil || !slices.ContainsFunc(all, isNamed) {
		return tenancy.Unused, err
	}
	query.Set("tenant", string(tenant))
	err := cmp.Or(n.get(ctx, "/projects", query, &own), n.get(ctx, "", query, &page))
	if slices.ContainsFunc(own, isNamed) || len(page.Items) > 0 {
		return tenancy.Own, err
	}
	return tenancy.Foreign, err
}

func (n projectNames) get(ctx context.Context, path string, query url.Values, into any) error {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, httpapi.TasksPath+path+"?"+query.Encode(), http.NoBody)
	if err != nil {
		return err
	}
	w := httpapi.NewRecorder()
	n.api.ServeHTTP(w, r)
	if w.Status != http.StatusOK {
		return yr.E("find the tenant of a project", yr.Communication, "%s", w.String())
	}
	return json.Unmarshal(w.Bytes(), into)
}
