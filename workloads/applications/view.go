package applications

import (
	"context"
	"errors"
	"maps"
	"slices"

	"yr/pkg/packages"
	"yr/pkg/yr"
	"yr/workloads/appspec"
)

// List returns a page of the applications of a tenant, or of all tenants if tenant is empty.
func (a *Applications) List(ctx context.Context, tenant yr.Tenant, offset, limit int) (views []appspec.View, total int, _ error) {
	prefix := headsPrefix
	if tenant != "" {
		prefix = ID{Tenant: tenant}.key(headsPrefix)
	}
	heads, err := list[head](ctx, a.store, prefix)
	heads = slices.DeleteFunc(heads, func(h *head) bool { return h.Current == 0 })
	for _, h := range heads[min(offset, len(heads)):min(offset+limit, len(heads))] {
		v, err := a.read(ctx, h.ID)
		if err == nil {
			views = append(views, v)
		} else if !errors.Is(err, yr.InstanceNotFound) {
			return nil, 0, err
		}
	}
	return views, len(heads), err
}

// Get returns an application, or fails with InstanceNotFound.
func (a *Applications) Get(ctx context.Context, id ID) (appspec.View, error) {
	v, err := a.read(ctx, id)
	if err == nil {
		v.Remaining = a.remaining(ctx, id)
	}
	return v, err
}

func (a *Applications) read(ctx context.Context, id ID) (appspec.View, error) {
	var in intent
	changing, err := a.store.get(ctx, id.key(intentsPrefix), &in)
	if err != nil {
		return appspec.View{}, err
	}
	h, current, err := a.store.current(ctx, id)
	switch {
	case err != nil:
		return appspec.View{}, err
	case h.Current == 0:
		return appspec.View{}, id.notFound()
	case in.Removing:
		return a.view(current, appspec.StateRemoving), nil
	case changing != 0:
		return a.view(current, appspec.StateSwitching), nil
	}
	v := a.view(current, appspec.StateReady)
	if len(current.Manifest.Lasting) > 0 {
		nodes, err := a.opt.Member.Nodes(ctx)
		if problem := lastingNodeProblem(nodes, current.Node); err == nil && problem != "" {
			v.State, v.Problems = appspec.StateDegraded, []string{problem}
		}
	}
	if len(current.Manifest.Triggers) > 0 {
		err = a.addTriggers(ctx, &v)
	}
	return v, err
}

// History returns the kept releases, the newest first.
func (a *Applications) History(ctx context.Context, id ID) (views []appspec.ReleaseView, _ error) {
	releases, err := list[release](ctx, a.store, id.key(releasesPrefix)+"/")
	if err == nil && len(releases) == 0 {
		return nil, id.notFound()
	}
	for _, r := range slices.Backward(releases) {
		views = append(views, a.view(r, "").Release)
	}
	return views, err
}

// ChangedFiles returns the first results of Options.ChangedFiles.
func (a *Applications) ChangedFiles(tenant yr.Tenant, application string, release int) []string {
	paths := []string{}
	if a.opt.ChangedFiles != nil {
		paths = append(paths, a.opt.ChangedFiles(tenant, application, release)...)
	}
	return paths[:min(len(paths), packages.MostNamed)]
}

func (id ID) notFound() error {
	return id.errorf(yr.InstanceNotFound, "it is not deployed for tenant %s; `yr apps list` shows what is", id.Tenant)
}

func (a *Applications) view(r *release, state string) appspec.View {
	m := &r.Manifest
	v := appspec.ReleaseView{
		Number: r.Number, Created: r.Created, By: r.By, Description: r.Description, RollbackOf: r.RollbackOf,
		Package: m.Package, Image: m.Options.Image, Lasting: m.Lasting, LastingNode: r.Node, Edition: m.Edition,
		Variables: sortedSet(slices.Collect(maps.Keys(m.Options.Env))), Secrets: sortedSet(slices.Concat(m.Secrets, r.Given)),
		Services: []appspec.ServiceView{}, Tasks: []string{}, Schedules: []appspec.ScheduleView{}, Actors: []string{},
	}
	for _, s := range m.Services {
		service := appspec.ServiceView{Name: s.Name, URN: r.urn(s.Name).String(), Public: s.Settings.Public}
		if f := a.opt.Registry.Get(r.urn(s.Name)); f != nil {
			service.Interface, service.URL = f.Service.Interface, f.URL(a.opt.FrontendURL, a.opt.PublicURL)
		}
		v.Services = append(v.Services, service)
	}
	for _, task := range r.Parts.Tasks {
		v.Tasks = append(v.Tasks, task.Name)
	}
	for _, s := range r.Parts.Schedules {
		v.Schedules = append(v.Schedules, appspec.ScheduleView{Name: s.Name, Task: s.Task, Cron: s.Cron})
	}
	for _, actor := range r.Parts.Actors {
		v.Actors = append(v.Actors, actor.Name)
	}
	return appspec.View{Name: r.Name, Tenant: r.Tenant, State: state, Release: v, Edition: m.Edition}
}

// sortedSet never returns nil, which JSON would show as null.
func sortedSet(names []string) []string {
	return append([]string{}, slices.Compact(slices.Sorted(slices.Values(names)))...)
}
