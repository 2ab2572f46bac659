package cli

// `yr edition`: the editions of this folder's programs and of the cluster, and the old defaults that programs have met.

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"yr/cli/pyproject"
	"yr/gateway/client"
	"yr/gateway/httpapi"
	"yr/pkg/edition"
)

// ProjectEdition is the edition of the programs in the working directory.
type ProjectEdition struct {
	Edition edition.Edition  `json:"edition"`
	Source  string           `json:"source,omitempty"` // the variable or the nearest pyproject.toml; empty: neither
	Changes []edition.Change `json:"changes"`          // that the newest edition would bring
}

// FindProjectEdition looks where a script in the working directory would look.
func FindProjectEdition() (ProjectEdition, error) {
	source := edition.Variable
	e, err := edition.FromEnvironment()
	if e == "" && err == nil {
		source = pyproject.Nearest(".")
		e, err = pyproject.Edition(".")
	}
	changes := edition.Changes(e, edition.Newest, edition.Program)
	return ProjectEdition{Edition: cmp.Or(e, edition.Oldest), Source: source, Changes: changes}, err
}

// editionsView is the output of `yr edition`.
type editionsView struct {
	*httpapi.ClusterEdition // nil if the cluster has not told it

	Project ProjectEdition      `json:"project"`
	Met     []edition.Encounter `json:"met"`
}

// ShowEditions prints the editions, and what the newest would change. ask runs a function with a client of the cluster.
// If that fails, as it does without a cluster or with a tenant's token, the rest is still printed.
func ShowEditions(ctx context.Context, ask func(func(*client.Client) error) error, out *Output) error {
	project, err := FindProjectEdition()
	if err != nil {
		return err
	}
	view := editionsView{Project: project}
	err = ask(func(at *client.Client) error {
		var metErr error
		view.Met, metErr = at.OldRules(ctx, "")
		cluster, err := at.Edition(ctx)
		if err == nil {
			view.ClusterEdition = &cluster
		}
		return cmp.Or(err, metErr)
	})
	if errors.Is(err, context.Canceled) {
		return err
	}
	if err != nil {
		defer out.Warnf("the cluster's part is incomplete: %v", err)
	}
	return out.Value(view, func() {
		project.print(out)
		printEncounters(view.Met, out)
		if view.ClusterEdition != nil {
			out.Printf("\n")
			PrintClusterEdition(*view.ClusterEdition, edition.Newest, out)
		}
	})
}

func (p ProjectEdition) print(out *Output) {
	out.Printf("Programs in this folder have edition %s (%s), unless they name another.\n",
		p.Edition, cmp.Or(p.Source, "there is no pyproject.toml"))
	if len(p.Changes) > 0 {
		out.Printf("`edition = %q`, in [tool.yr] or in yr.init, would change these defaults:\n", edition.Newest)
	}
	for _, change := range p.Changes {
		printChange(change, out)
	}
}

func printChange(change edition.Change, out *Output) {
	title := string(change.Rule)
	if change.Option != "" {
		title += " (overridden by " + change.Option + ")"
	}
	out.Printf("\n%s\n  Now: %s.\n  Then: %s.\n", title, change.Old, change.New)
}

func printEncounters(list []edition.Encounter, out *Output) {
	if len(list) == 0 {
		return
	}
	var rows [][]any
	for _, met := range list {
		rows = append(rows, []any{met.Rule, met.Tenant, met.Application, met.Program, met.Edition, age(met.Last)})
	}
	out.Printf("\nOld defaults that programs have met:\n")
	out.Table([]any{"RULE", "TENANT", "APPLICATION", "PROGRAM", "EDITION", "AGE"}, rows)
}

// oldRules returns the old defaults that the application has met. A node of 0.4.0 cannot tell.
func (a Application) oldRules(ctx context.Context) []edition.Encounter {
	list, err := a.Client.OldRules(ctx, a.Tenant)
	if err != nil {
		a.Out.Debugf("the old defaults that %s has met are not known: %v", a.Name, err)
	}
	return slices.DeleteFunc(list, func(met edition.Encounter) bool { return met.Application != a.Name })
}
