// Package parts deploys the tasks, schedules and actor classes of applications, from any node. It uses the handlers of
// tasks and actors, which translate a tenant's names and find a project's owner.
package parts

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"

	actorsapi "yr/gateway/actors"
	"yr/gateway/httpapi"
	tasksapi "yr/gateway/tasks"
	"yr/pkg/httpclient"
	"yr/pkg/retry"
	"yr/pkg/tenancy"
	"yr/pkg/yr"
	"yr/workloads/actors"
	"yr/workloads/parts"
	"yr/workloads/pool"
	"yr/workloads/tasks"
	"yr/workloads/tasks/controller"
)

// Options configure a Deployer.
type Options struct {
	Workers *pool.Workers
	Tasks   *controller.Elector
	Actors  *actors.Actors
	Dial    httpclient.Dial // connects to the gateway of another node
}

// Deployer loads, activates and removes parts. Calls that change one application must not overlap.
type Deployer struct {
	opt   Options
	tasks *http.ServeMux
}

// New returns a Deployer.
func New(o Options) *Deployer {
	d := &Deployer{opt: o, tasks: http.NewServeMux()}
	tasksapi.Register(d.tasks, tasksapi.NewForwarder(o.Tasks, o.Dial))
	return d
}

// Load imports a release's modules in a worker, and returns what they declare. It stores nothing.
func (d *Deployer) Load(ctx context.Context, s parts.Source) (parts.Description, error) {
	return parts.Load(ctx, d.opt.Workers, s)
}

// Activate makes exactly the described parts current. It needs no worker, and can be repeated.
func (d *Deployer) Activate(ctx context.Context, s parts.Source, described parts.Description) error {
	// Actors come first, because a schedule may start a task that calls them.
	if err := d.classes(s.Tenant, s.Application).Replace(ctx, s.ActorTypes(described)); err != nil {
		return err
	}
	return d.request(ctx, s.Tenant, http.MethodPut, "/releases", s.TaskRelease(described), new(any))
}

// Count counts the data that Remove would delete.
func (d *Deployer) Count(ctx context.Context, tenant yr.Tenant, application string) (stored parts.Stored, err error) {
	query := projectQuery(tenant, application)
	query.Set("limit", strconv.Itoa(httpapi.MaxTaskPage))
	for stored.Tasks < parts.MaxCount {
		var page httpapi.TaskPage
		if err := d.request(ctx, tenant, http.MethodGet, "?"+query.Encode(), nil, &page); err != nil {
			return stored, err
		}
		stored.Tasks += len(page.Items)
		for _, task := range page.Items {
			if task.Invocation.Ended == 0 {
				stored.OpenTasks++
			}
		}
		if page.Next == "" {
			break
		}
		query.Set("from", string(page.Next))
	}
	var projects []tasks.Project
	if err := d.request(ctx, tenant, http.MethodGet, "/projects?schedules=0&tenant="+url.QueryEscape(string(tenant)), nil, &projects); err != nil {
		return stored, err
	}
	stored.HasProject = slices.ContainsFunc(projects, func(p tasks.Project) bool {
		return p.Name == application || p.Name == tenancy.Qualified(tenant, application)
	})
	stored.Actors, err = d.classes(tenant, application).Count(ctx, parts.MaxCount)
	return stored, err
}

// Remaining counts the open tasks that do not run the current release.
func (d *Deployer) Remaining(ctx context.Context, tenant yr.Tenant, application string) (r tasks.Remaining, err error) {
	err = d.request(ctx, tenant, http.MethodGet, "/releases?"+projectQuery(tenant, application).Encode(), nil, &r)
	return r, err
}

// StartTasks starts a batch of a trigger's tasks. It can be repeated.
func (d *Deployer) StartTasks(ctx context.Context, tenant yr.Tenant, application string, b controller.Batch) (left controller.Backlog, err error) {
	err = d.request(ctx, tenant, http.MethodPost, "/batches?"+projectQuery(tenant, application).Encode(), b, &left)
	return left, err
}

// Remove cancels an application's tasks, waits for their end, and deletes its tasks, schedules and actors. It can be
// repeated.
func (d *Deployer) Remove(ctx context.Context, tenant yr.Tenant, application string) error {
	target := "/releases?" + projectQuery(tenant, application).Encode()
	backoff := retry.Backoff{Min: 10 * time.Millisecond, Max: time.Second}
	for {
		switch err := d.request(ctx, tenant, http.MethodDelete, target, nil, new(any)); {
		case errors.Is(err, yr.ObjectNotFound):
			return d.classes(tenant, application).Delete(ctx)
		case err != nil:
			return err
		case !backoff.Sleep(ctx):
			return yr.E("application "+application, yr.DeadlineExceeded, "its canceled tasks have not ended yet")
		}
	}
}

func (d *Deployer) classes(tenant yr.Tenant, application string) actorsapi.Group {
	return actorsapi.Group{
		Actors: d.opt.Actors, Records: d.opt.Tasks.Records, Tenant: tenant, Prefix: parts.ActorPrefix(application),
	}
}

func projectQuery(tenant yr.Tenant, application string) url.Values {
	return url.Values{"project": {application}, "tenant": {string(tenant)}}
}

// request calls a route of tasks.
func (d *Deployer) request(ctx context.Context, tenant yr.Tenant, method, target string, body, into any) error {
	text, err := json.Marshal(body)
	if err != nil {
		return err
	}
	ctx = httpapi.WithAuditSubject(ctx, new(string)) // the caller's request keeps its own subject
	r, err := http.NewRequestWithContext(ctx, method, httpapi.TasksPath+target, bytes.NewReader(text))
	if err != nil {
		return err
	}
	r.Header.Set("X-Tenant-Id", string(tenant))
	w := httpapi.NewRecorder()
	d.tasks.ServeHTTP(w, r)
	if w.Status == http.StatusOK {
		return json.Unmarshal(w.Bytes(), into)
	}
	var failure httpapi.Error
	if json.Unmarshal(w.Bytes(), &failure) != nil {
		return yr.E("tasks", yr.Communication, "the project's master responded with status %d; try again", w.Status)
	}
	return yr.E("tasks", failure.Code, "%s", failure.Message)
}
