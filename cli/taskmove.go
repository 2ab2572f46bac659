package cli

// yr tasks move and yr apps move.

import (
	"context"
	"fmt"
	"math"
	"slices"

	"yr/gateway/client"
	"yr/gateway/client/apps"
	"yr/pkg/yr"
	"yr/workloads/appspec"
	"yr/workloads/tasks"
)

// MoveTasks moves the tasks of m.IDs, or else the unfinished tasks that f selects. It fails if any task stays.
func MoveTasks(ctx context.Context, c *client.Client, f client.TaskFilter, m tasks.Move, out *Output) error {
	if len(m.IDs) > 0 {
		moved, err := c.MoveTasks(ctx, m)
		if err != nil {
			return err
		}
		return printMoved(moved, m.DryRun, out)
	}
	found, err := unfinishedTasks(ctx, c, f)
	if err != nil {
		return err
	}
	if len(found) == 0 {
		return fmt.Errorf("version %.80q has no task that waits or has failed; `yr tasks show ID` names the version of a task", f.Version)
	}
	return printMoved(moveByFunction(ctx, c, found, m), m.DryRun, out)
}

// Move moves the unfinished tasks of all other releases to the current release. It fails if any task stays.
func (a Application) Move(ctx context.Context, dryRun bool) error {
	v, err := apps.Of(a.Client).Application(ctx, a.ID)
	switch {
	case err != nil:
		return err
	case v.Remaining == nil:
		return yr.E("move", yr.VersionMismatch, "the node is older than 0.4.0; upgrade it, or use `yr tasks move --version`")
	case v.Remaining.Error != "":
		return yr.E("move", yr.Communication, "%s", v.Remaining.Error)
	case v.State != appspec.StateReady:
		return yr.E("move", yr.AlreadyRunning, "application %s is %s; try again when it is ready", v.Name, v.State)
	}
	found, err := unfinishedTasks(ctx, a.Client, client.TaskFilter{Project: a.Name, Tenant: v.Tenant})
	if err != nil {
		return err
	}
	m := tasks.Move{To: v.Remaining.Current, DryRun: dryRun}
	found = slices.DeleteFunc(found, func(t tasks.View) bool { return t.Version == m.To })
	return printMoved(moveByFunction(ctx, a.Client, found, m), dryRun, a.Out)
}

// unfinishedTasks lists the tasks that are open or have failed. A task that changes its state may be listed twice.
func unfinishedTasks(ctx context.Context, c *client.Client, f client.TaskFilter) (found []tasks.View, _ error) {
	// The second list of waiting tasks has those that fell asleep after the first.
	for _, state := range []tasks.State{tasks.Waiting, tasks.Running, tasks.Waiting, tasks.Failed, tasks.TimedOut} {
		f.State, f.Limit = string(state), math.MaxInt
		page, err := c.Tasks(ctx, f)
		if err != nil {
			return nil, err
		}
		found = append(found, page.Items...)
	}
	return found, nil
}

// moveByFunction moves tasks of one project. The error of a request becomes the reason of each task in that request.
func moveByFunction(ctx context.Context, c *client.Client, found []tasks.View, m tasks.Move) []tasks.Moved {
	byFunction := map[string][]tasks.ID{}
	for _, t := range found {
		byFunction[t.Function] = append(byFunction[t.Function], t.Invocation.ID)
	}
	all := []tasks.Moved{}
	for _, name := range sortedKeys(byFunction) {
		ids := slices.Compact(slices.Sorted(slices.Values(byFunction[name])))
		for m.IDs = range slices.Chunk(ids, tasks.MaxMoves) {
			moved, err := c.MoveTasks(ctx, m)
			if err != nil {
				for _, id := range m.IDs {
					moved = append(moved, tasks.Moved{ID: id, Version: m.To, Error: yr.Reason(err)})
				}
			}
			all = append(all, moved...)
		}
	}
	return all
}

func printMoved(all []tasks.Moved, dryRun bool, out *Output) error {
	err := out.Value(all, func() {
		if len(all) == 0 {
			out.Printf("no task remains on another release\n")
		}
		for _, one := range all {
			switch {
			case one.Error != "":
				out.Printf("%s stays: %s\n", one.ID, Message(one.Error))
			case dryRun:
				out.Printf("%s can move to %s\n", one.ID, one.Version)
			default:
				out.Printf("%s has moved to %s\n", one.ID, one.Version)
			}
		}
	})
	staying := slices.DeleteFunc(slices.Clone(all), func(one tasks.Moved) bool { return one.Error == "" })
	if err == nil && len(staying) > 0 {
		return fmt.Errorf("%d of %d tasks cannot be moved", len(staying), len(all))
	}
	return err
}

// printRemaining says which open tasks do not run an application's current release.
func printRemaining(v appspec.View, out *Output) {
	if v.Remaining == nil {
		return
	}
	if v.Remaining.Error != "" {
		out.Warnf("the tasks of other releases could not be counted: %s", v.Remaining.Error)
	}
	if len(v.Remaining.Tasks) == 0 {
		return
	}
	out.Printf("open tasks remain on other releases; `yr apps move %s` moves them to release %d:\n", v.Name, v.Release.Number)
	for _, open := range v.Remaining.Tasks {
		origin := fmt.Sprint("release ", open.Release)
		if open.Release == 0 {
			origin = "a script's code"
		}
		out.Printf("  %d of %s on %s (%s)\n", open.Count, open.Function, origin, open.Version)
	}
}
