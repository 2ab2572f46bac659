package applications

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"yr/pkg/yr"
	"yr/workloads/tasks"
)

// The states of an application.
const (
	StateReady     = "ready"
	StateSwitching = "switching" // a release is being started, or undone
	StateRemoving  = "removing"
)

// View shows an application with its current release.
type View struct {
	Name    string      `json:"name"`
	Tenant  yr.Tenant   `json:"tenant"`
	State   string      `json:"state"`
	Release ReleaseView `json:"release"`

	Problems []string `json:"problems,omitempty"` // why it is degraded

	Remaining *tasks.Remaining `json:"remaining,omitempty"` // not in lists and dry runs
}

// ReleaseView shows a release. It has the names of variables and secrets, and never their values.
type ReleaseView struct {
	Number      int       `json:"number"`
	Created     time.Time `json:"created"`
	By          string    `json:"by"` // the name or ID of a tenant's token, or "admin"
	Description string    `json:"description,omitempty"`
	RollbackOf  int       `json:"rollback_of,omitempty"` // the release that this one copies
	Package     string    `json:"package"`
	Image       string    `json:"image,omitempty"`

	Lasting     []string `json:"lasting,omitempty"`
	LastingNode yr.Node  `json:"lasting_node,omitempty"`

	Variables []string       `json:"variables"`
	Secrets   []string       `json:"secrets"`
	Services  []ServiceView  `json:"services"`
	Tasks     []string       `json:"tasks"`
	Schedules []ScheduleView `json:"schedules"`
	Actors    []string       `json:"actors"`
}

// ServiceView shows a service. Interface and URL are those of the service that is registered now.
type ServiceView struct {
	Name      string `json:"name"`
	URN       string `json:"urn"`
	Public    bool   `json:"public"`
	Interface string `json:"interface,omitempty"`
	URL       string `json:"url,omitempty"`
}

// ScheduleView shows a schedule as it was declared.
type ScheduleView struct {
	Name string `json:"name"`
	Task string `json:"task"`
	Cron string `json:"cron"`
}

// List returns the applications of a tenant, or of all tenants if tenant is empty.
func (a *Applications) List(ctx context.Context, tenant yr.Tenant) (views []View, _ error) {
	prefix := headsPrefix
	if tenant != "" {
		prefix = ID{Tenant: tenant}.key(headsPrefix)
	}
	heads, err := list[head](ctx, a.store, prefix)
	for _, h := range heads {
		v, err := a.read(ctx, h.ID)
		if err == nil {
			views = append(views, v)
		} else if !errors.Is(err, yr.InstanceNotFound) {
			return nil, err
		}
	}
	return views, err
}

// Get returns an application, or fails with InstanceNotFound.
func (a *Applications) Get(ctx context.Context, id ID) (View, error) {
	v, err := a.read(ctx, id)
	if err == nil {
		v.Remaining = a.remaining(ctx, id)
	}
	return v, err
}

func (a *Applications) read(ctx context.Context, id ID) (View, error) {
	var in intent
	changing, err := a.store.get(ctx, id.key(intentsPrefix), &in)
	if err != nil {
		return View{}, err
	}
	h, current, err := a.store.current(ctx, id)
	switch {
	case err != nil:
		return View{}, err
	case h.Current == 0:
		return View{}, id.notFound()
	case in.Removing:
		return a.view(current, StateRemoving), nil
	case changing != 0:
		return a.view(current, StateSwitching), nil
	}
	return a.view(current, StateReady), nil
}

// History returns the kept releases, the newest first.
func (a *Applications) History(ctx context.Context, id ID) (views []ReleaseView, _ error) {
	releases, err := list[release](ctx, a.store, id.key(releasesPrefix)+"/")
	if err == nil && len(releases) == 0 {
		return nil, id.notFound()
	}
	for _, r := range slices.Backward(releases) {
		views = append(views, a.view(r, "").Release)
	}
	return views, err
}

func (id ID) notFound() error {
	return id.errorf(yr.InstanceNotFound, "it is not deployed for tenant %s; `yr apps list` shows what is", id.Tenant)
}

func (a *Applications) view(r *release, state string) View {
	m := &r.Manifest
	v := ReleaseView{
		Number: r.Number, Created: r.Created, By: r.By, Description: r.Description, RollbackOf: r.RollbackOf,
		Package: m.Package, Image: m.Options.Image, Lasting: m.Lasting, LastingNode: r.Node,
		Variables: sortedSet(slices.Collect(maps.Keys(m.Options.Env))), Secrets: sortedSet(slices.Concat(m.Secrets, r.Given)),
		Services: []ServiceView{}, Tasks: []string{}, Schedules: []ScheduleView{}, Actors: []string{},
	}
	for _, s := range m.Services {
		service := ServiceView{Name: s.Name, URN: r.urn(s.Name).String(), Public: s.Settings.Public}
		if f := a.opt.Registry.Get(r.urn(s.Name)); f != nil {
			service.Interface, service.URL = f.Service.Interface, f.URL(a.opt.FrontendURL, a.opt.PublicURL)
		}
		v.Services = append(v.Services, service)
	}
	for _, task := range r.Parts.Tasks {
		v.Tasks = append(v.Tasks, task.Name)
	}
	for _, s := range r.Parts.Schedules {
		v.Schedules = append(v.Schedules, ScheduleView{Name: s.Name, Task: s.Task, Cron: s.Cron})
	}
	for _, actor := range r.Parts.Actors {
		v.Actors = append(v.Actors, actor.Name)
	}
	return View{Name: r.Name, Tenant: r.Tenant, State: state, Release: v}
}

// sortedSet never returns nil, which JSON would show as null.
func sortedSet(names []string) []string {
	return append([]string{}, slices.Compact(slices.Sorted(slices.Values(names)))...)
}
