package cli

// yr apps and yr secrets.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"yr/cli/pyproject"
	"yr/gateway/client"
	"yr/gateway/client/apps"
	"yr/pkg/edition"
	"yr/pkg/yr"
	"yr/workloads/appspec"
)

// Application is the target of a command about one application.
type Application struct {
	appspec.ID
	Where  Where
	Client *client.Client
	Out    *Output
}

// ApplicationID returns the ID of an application. Without a name, it is the application in the current folder.
func ApplicationID(name string, tenant yr.Tenant) (id appspec.ID, err error) {
	if name == "" || name == "." {
		if name, err = pyproject.Name("."); err != nil {
			return id, fmt.Errorf("name the application, or run this in its folder: %w", err)
		}
	}
	id = appspec.ID{Tenant: cmp.Or(tenant, yr.DefaultTenant), Name: name}
	return id, id.Check()
}

// SuggestApplication replaces the error about a missing function, if an application has that name.
func SuggestApplication(ctx context.Context, c *client.Client, tenant yr.Tenant, name string, failure error) error {
	if !client.IsNoSuchFunction(failure) {
		return failure
	}
	if _, err := apps.Of(c).Application(ctx, appspec.ID{Tenant: tenant, Name: name}); err != nil {
		return failure
	}
	return fmt.Errorf("%[1]s is an application; use `yr apps rollback %[1]s` or `yr apps remove %[1]s`, or name a service as %[1]s/NAME", name)
}

// ListApplications prints a row for each application.
func ListApplications(ctx context.Context, c *client.Client, tenant yr.Tenant, out *Output) error {
	page, err := apps.Of(c).Applications(ctx, tenant)
	if err != nil {
		return err
	}
	var rows [][]any
	for _, v := range page.Items {
		r := v.Release
		rows = append(rows, []any{v.Name, v.Tenant, v.State, r.Number, age(r.Created), len(r.Services), len(r.Tasks), len(r.Schedules), len(r.Actors)})
	}
	header := []any{"NAME", "TENANT", "STATE", "RELEASE", "AGE", "SERVICES", "TASKS", "SCHEDULES", "ACTORS"}
	return out.Value(page, func() { out.Table(header, rows) })
}

// Show prints the parts of the current release.
func (a Application) Show(ctx context.Context) error {
	v, err := apps.Of(a.Client).Application(ctx, a.ID)
	if err != nil {
		return err
	}
	r := v.Release
	localizeURLs(ctx, a.Where, a.Client, r.Services, a.Out)
	var rows [][]any
	add := func(kind, detail string, names ...string) {
		for _, name := range names {
			rows = append(rows, []any{kind, name, detail})
		}
	}
	for _, s := range r.Services {
		add("service", s.URL, s.Name)
	}
	add("task", "", r.Tasks...)
	for _, s := range r.Schedules {
		add("schedule", s.Task+" at "+s.Cron, s.Name)
	}
	add("actor", "", r.Actors...)
	for _, t := range v.Triggers {
		add("trigger", describeTrigger(t), t.Name)
	}
	add("lasting", "on node "+string(r.LastingNode), r.Lasting...)
	add("variable", "", r.Variables...)
	add("secret", "", r.Secrets...)
	shown := struct {
		appspec.View
		Met []edition.Encounter `json:"met,omitempty"`
	}{v, a.oldRules(ctx)}
	return a.Out.Value(shown, func() {
		a.Out.Printf("%s: release %d, %s\n", v.Name, r.Number, v.State)
		for _, problem := range v.Problems {
			a.Out.Printf("%s\n", Message(problem))
		}
		a.Out.Table([]any{"KIND", "NAME", "DETAIL"}, rows)
		printRemaining(v, a.Out)
		a.Out.Printf("Edition %s\n", v.Edition)
		printEncounters(shown.Met, a.Out)
	})
}

// History prints the kept releases, the newest first.
func (a Application) History(ctx context.Context) error {
	page, err := apps.Of(a.Client).Releases(ctx, a.ID)
	if err != nil {
		return err
	}
	var rows [][]any
	for _, r := range page.Items {
		note := r.Description
		if r.RollbackOf != 0 {
			note = strings.TrimSuffix(fmt.Sprintf("rollback to %d: %s", r.RollbackOf, note), ": ")
		}
		rows = append(rows, []any{r.Number, age(r.Created), r.By, brief(note, 80)})
	}
	v, err := apps.Of(a.Client).Application(ctx, a.ID)
	if err != nil {
		return err
	}
	return a.Out.Value(page, func() {
		a.Out.Table([]any{"RELEASE", "AGE", "BY", "DESCRIPTION"}, rows)
		printRemaining(v, a.Out)
	})
}

// Rollback releases a copy of an earlier release. Number 0 is the release before the current one.
func (a Application) Rollback(ctx context.Context, number int, withSecrets bool) error {
	to := appspec.Rollback{To: number, WithSecrets: withSecrets}
	outcome, err := apps.Of(a.Client).RollbackApplication(ctx, a.ID, to)
	if err != nil {
		return err
	}
	return printOutcome(ctx, a.Where, a.Client, outcome, false, a.Out)
}

// Remove removes the application. It asks before it deletes stored tasks or actors, unless confirmed is set.
func (a Application) Remove(ctx context.Context, confirmed bool) error {
	err := apps.Of(a.Client).RemoveApplication(ctx, a.ID, confirmed)
	if errors.Is(err, yr.KeyExists) && !confirmed {
		if !askYesNo(ctx, yr.Reason(err)+". Remove it?", a.Out) {
			return yr.E("remove", yr.ParamInvalid, "%s. Nothing was removed; confirm with --yes", yr.Reason(err))
		}
		err = apps.Of(a.Client).RemoveApplication(ctx, a.ID, true)
	}
	if err != nil {
		return err
	}
	return a.Out.Value(a.ID, func() { a.Out.Printf("%s is removed\n", a.Name) })
}

// ListSecrets prints the names of the secrets.
func (a Application) ListSecrets(ctx context.Context) error {
	page, err := apps.Of(a.Client).Secrets(ctx, a.ID)
	if err != nil {
		return err
	}
	var rows [][]any
	for _, s := range page.Items {
		rows = append(rows, []any{s.Name, age(s.Updated)})
	}
	return a.Out.Value(page, func() { a.Out.Table([]any{"NAME", "AGE"}, rows) })
}

// SetSecrets stores the variables of files and of arguments. The value of an argument without one is read from standard input.
func (a Application) SetSecrets(ctx context.Context, args, files []string) (err error) {
	v := Variables{Files: files, Values: map[string]string{}}
	for _, arg := range args {
		name, value, hasValue := strings.Cut(arg, "=")
		if !hasValue {
			if value, err = askSecret(ctx, name, a.Out); err != nil {
				return err
			}
		}
		v.Values[name] = value
	}
	values, err := v.Read()
	if err != nil {
		return err
	}
	if len(values) == 0 {
		return yr.E("set secrets", yr.ParamInvalid, "none are given; write NAME, NAME=VALUE or --env-file FILE")
	}
	if err := apps.Of(a.Client).ChangeSecrets(ctx, a.ID, appspec.SecretChanges{Set: values}); err != nil {
		return err
	}
	names := slices.Sorted(maps.Keys(values))
	return a.Out.Value(names, func() {
		a.Out.Printf("%s: set %s; the next release gets the secrets that [tool.yr] lists\n", a.Name, strings.Join(names, ", "))
	})
}

// DeleteSecrets deletes all the named secrets, or none.
func (a Application) DeleteSecrets(ctx context.Context, names []string) error {
	if err := apps.Of(a.Client).ChangeSecrets(ctx, a.ID, appspec.SecretChanges{Delete: names}); err != nil {
		return err
	}
	return a.Out.Value(names, func() {
		a.Out.Printf("%s: deleted %s; releases that are running keep their values\n", a.Name, strings.Join(names, ", "))
	})
}
