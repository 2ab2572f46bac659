package applications

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"yr/pkg/functions"
	"yr/pkg/yr"
	"yr/workloads/appspec"
	"yr/workloads/services"
)

// Runs the code of a release before the release is current.

// load imports the parts of the next release in workers, and completes the release with what the workers find.
func (r *rollout) load(ctx context.Context, dryRun bool) error {
	next, m := r.next, &r.next.Manifest
	drafts, source := next.functions(checkSequence), next.source(checkSequence)
	for _, f := range drafts {
		if err := functions.Check(f); err != nil {
			return err
		}
	}
	if _, err := r.opt.Registry.Replacement(ctx, r.old.functions(checkSequence), drafts); err != nil {
		return err
	}
	if err := r.checkDefaultProject(ctx); err != nil {
		return err
	}
	group, ctx := errgroup.WithContext(ctx)
	if dryRun || m.Release != "" || !r.changesOnlyModules() { // no database is migrated for code that does not load
		for _, f := range drafts {
			group.Go(func() error { return aboutService(f, r.noteStep(inspection(f), r.inspect(ctx, f))) })
		}
	}
	group.Go(func() (err error) {
		next.Parts, err = r.opt.Parts.Load(ctx, source)
		if len(m.Entries)+len(m.Schedules) == 0 {
			return err
		}
		if err != nil && dryRun { // the parts are unknown, and must not be listed as removed
			next.Parts = r.old.Parts
		}
		return r.noteStep("the import of tasks, schedules and actors", err)
	})
	if err := group.Wait(); err != nil {
		return err
	}
	if dryRun {
		r.notes = append(r.notes, threadWarnings(m, drafts)...)
	}
	next.ServerPackages = map[string][]string{}
	for i, f := range drafts {
		next.ServerPackages[m.Services[i].Name] = f.Pip[len(m.Pip):]
	}
	return nil
}

// changesOnlyModules reports whether the next release has the old one's data files, packages and services. Starting its
// services cannot disturb the old release then, so they need no import of their own first.
func (r *rollout) changesOnlyModules() bool {
	old, next := &r.old.Manifest, &r.next.Manifest
	sameServices := slices.EqualFunc(old.Services, next.Services, func(a, b appspec.Service) bool { return a.Name == b.Name && a.Handler == b.Handler })
	samePackages := old.HasSamePackages(next) && r.old.Installer == r.next.Installer && r.old.Pins == r.next.Pins
	return sameServices && samePackages && r.old.readsSameFiles(r.next)
}

func (c *change) inspect(ctx context.Context, f *yr.Function) error {
	if err := c.opt.Services.Inspect(ctx, f); err != nil {
		return err
	}
	return checkHosts(f)
}

// checkHosts needs the interface that a worker has detected.
func checkHosts(f *yr.Function) error {
	if len(f.Hosts) > 0 && !yr.IsWebApp(f.Service.Interface) {
		return functions.Invalid.Errorf("only a web application can have hosts; remove them")
	}
	if len(f.Service.Files) > 0 && !yr.IsWebApp(f.Service.Interface) {
		return functions.Invalid.Errorf("only a web application can have files; remove them")
	}
	return nil
}

func serviceName(f *yr.Function) string {
	u, _ := yr.ParseURN(f.URN)
	_, name := u.Service()
	return name
}

func aboutService(f *yr.Function, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("service %s: %w", serviceName(f), err)
}

// codeOf is like yr.CodeOf, and also knows the errors of the registry and of services.
func codeOf(err error) yr.Code {
	if _, ok := errors.AsType[functions.Kind](err); ok {
		return yr.ParamInvalid
	}
	if _, ok := errors.AsType[services.Kind](err); ok {
		return yr.UserCodeLoad
	}
	return yr.CodeOf(err)
}

// reason returns the text of an error without the prefix that errorf adds.
func (id ID) reason(err error) string {
	return strings.TrimPrefix(err.Error(), "application "+id.Name+": ")
}
