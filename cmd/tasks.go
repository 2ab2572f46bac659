package cmd

import (
	"context"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"yr/cli"
	"yr/gateway/client"
	"yr/pkg/yr"
	"yr/workloads/tasks"
)

func (a *app) tasks() *cobra.Command {
	c := commandGroup("tasks", "Start and manage durable tasks", `  yr tasks start invoice 7 currency=EUR --wait
  yr tasks list --state failed
  yr tasks logs -f ID
  yr tasks retry ID --from charge
  yr tasks send ID approval true
  yr tasks move ID --dry-run
  yr tasks retain shop --for 720h`)
	c.AddCommand(
		a.tasksStart(),
		a.tasksList(), a.tasksLogs(), a.tasksProjects(), a.tasksRetain(), a.tasksRetry(), a.tasksSend(), a.tasksMove(),
		a.tasksPause("pause", "Keep a task, or all of a function, from workers", true),
		a.tasksPause("resume", "Let a paused task or function continue", false),
		a.taskCommand("show ID", "Show a task with its arguments, result, warnings, pending events and steps", (*client.Client).Task),
		a.taskCommand("cancel ID", "End a task, and those that it has started", (*client.Client).CancelTask),
		a.taskCommand("undo ID", "Run the undo calls that a failed or halted task has left", (*client.Client).UndoTask),
		a.projectCommand("undeploy PROJECT", "Cancel the tasks of a project, and delete it with its results", (*client.Client).DeleteProject),
	)
	return c
}

// commandGroup returns a command that only has subcommands.
func commandGroup(name, short, example string) *cobra.Command {
	return &cobra.Command{
		Use: name, Short: short, Example: example,
		Args: func(c *cobra.Command, args []string) error {
			if len(args) == 0 {
				return nil
			}
			return usagef("unknown command %q%s; `yr %s --help` lists the commands", args[0], didYouMean(c.SuggestionsFor(args[0])), name)
		},
		RunE:                       func(c *cobra.Command, _ []string) error { return c.Help() },
		SuggestionsMinimumDistance: 2,
	}
}

func (a *app) tasksStart() *cobra.Command {
	var s cli.TaskStart
	check := func(c *cobra.Command, args []string) error {
		return oneArg("the name of a task")(c, args[:min(1, len(args))])
	}
	start := func(ctx context.Context, at *client.Client, args []string) error {
		s.Name, s.Arguments = args[0], args[1:]
		return cli.StartTask(ctx, at, s, a.out)
	}
	c := a.tasksCommand("start [PROJECT/]NAME [[KEYWORD=]VALUE...]", "Start a deployed task; a value is JSON or a text", check, start)
	flags := c.Flags()
	flags.StringVar(&s.Project, "project", "", "its `project` or application, if several have that name (default: the one in the current folder)")
	flags.StringVar(&s.Key, "key", "", "start nothing if a task of this function has this `key`")
	flags.StringVar(&s.Group, "group", "", "the `group` whose limits it shares")
	flags.IntVar(&s.Priority, "priority", 0, "a `number` from -100 to 100; higher ones run first")
	durationVar(flags, &s.Delay, "delay", 0, "the `time` before it may run")
	flags.BoolVar(&s.Wait, "wait", false, "wait for its end, and print its result as JSON")
	return a.formatFlag(c)
}

func (a *app) tasksCommand(use, short string, args cobra.PositionalArgs, do func(context.Context, *client.Client, []string) error) *cobra.Command {
	var t target
	return t.longFlags(&cobra.Command{Use: use, Short: short, Args: args, RunE: func(c *cobra.Command, args []string) error {
		return a.ask(&t, func(at *client.Client) error { return do(c.Context(), at, args) })
	}})
}

func (a *app) taskCommand(use, short string, do func(*client.Client, context.Context, string) (tasks.View, error)) *cobra.Command {
	return a.formatFlag(a.tasksCommand(use, short, taskArg, func(ctx context.Context, at *client.Client, args []string) error {
		v, err := do(at, ctx, args[0])
		if err != nil {
			return err
		}
		return cli.ShowTask(v, a.out)
	}))
}

func (a *app) tasksRetry() *cobra.Command {
	var from string
	c := a.taskCommand("retry ID", "Begin again a task that has ended badly", func(at *client.Client, ctx context.Context, id string) (tasks.View, error) {
		return at.RetryTask(ctx, id, from)
	})
	c.Flags().StringVar(&from, "from", "", "run this `step` and all later ones again, although they succeeded")
	return c
}

func (a *app) tasksSend() *cobra.Command {
	check := func(c *cobra.Command, args []string) error {
		if len(args) != 2 && len(args) != 3 {
			return usagef("yr tasks send wants the ID of a task, the name of an event, and perhaps its value as JSON")
		}
		return taskArg(c, args[:1])
	}
	var key string
	c := a.formatFlag(a.tasksCommand("send ID EVENT [JSON]", "Send a task an event that it waits for, now or later", check, func(ctx context.Context, at *client.Client, args []string) error {
		v, err := at.SendEvent(ctx, args[0], args[1], key, []byte(strings.Join(args[2:], "")))
		if err != nil {
			return err
		}
		return cli.ShowTask(v, a.out)
	}))
	c.Flags().StringVar(&key, "key", "", "drop the event if one of its name was sent with this `key`")
	return c
}

func (a *app) tasksPause(verb, short string, paused bool) *cobra.Command {
	var project, name string
	check := func(c *cobra.Command, args []string) error {
		if name == "" {
			return taskArg(c, args)
		}
		return noArgs(c, args)
	}
	c := a.tasksCommand(verb+" ID | --name FUNCTION", short, check, func(ctx context.Context, at *client.Client, args []string) error {
		if name != "" {
			p, err := at.PauseFunction(ctx, project, name, paused)
			if err != nil {
				return err
			}
			return cli.ShowProjects(a.out, p)
		}
		v, err := at.PauseTask(ctx, args[0], paused)
		if err != nil {
			return err
		}
		return cli.ShowTask(v, a.out)
	})
	c.Flags().StringVar(&name, "name", "", "all tasks of this `function`, in all its versions")
	c.Flags().StringVar(&project, "project", string(yr.DefaultTenant), "the `project` of that function")
	return a.formatFlag(c)
}

func (a *app) tasksMove() *cobra.Command {
	var f client.TaskFilter
	var m tasks.Move
	check := func(c *cobra.Command, args []string) error {
		if f.Version == "" && f.Name != "" {
			return usagef("--name selects among the tasks of --version; give both")
		}
		if f.Version == "" {
			return taskArg(c, args)
		}
		return noArgs(c, args)
	}
	c := a.tasksCommand("move ID | --version VERSION", "Have waiting or failed tasks continue with corrected code", check, func(ctx context.Context, at *client.Client, args []string) error {
		for _, id := range args {
			m.IDs = append(m.IDs, tasks.ID(id))
		}
		return cli.MoveTasks(ctx, at, f, m, a.out)
	})
	flags := c.Flags()
	flags.StringVar(&f.Name, "name", "", "with --version, only the tasks of this `function`")
	flags.StringVar(&f.Version, "version", "", "all tasks of this `version` that wait or have failed")
	flags.StringVar(&m.To, "to", "", "the `version` to move to; by default the latest of the function")
	flags.BoolVar(&m.DryRun, "dry-run", false, "only replay the journals against that code")
	flags.BoolVar(&m.Force, "force", false, "move without replaying the journals first")
	return a.formatFlag(c)
}

func taskArg(c *cobra.Command, args []string) error {
	if len(args) == 1 && !tasks.ID(args[0]).Valid() {
		return usagef("%.80q is no ID of a task; `yr tasks list` shows them", args[0])
	}
	return oneArg("the ID of a task")(c, args)
}

func (a *app) projectCommand(use, short string, do func(*client.Client, context.Context, string) (tasks.Project, error)) *cobra.Command {
	return a.formatFlag(a.tasksCommand(use, short, oneArg("the name of a project"), func(ctx context.Context, at *client.Client, args []string) error {
		p, err := do(at, ctx, args[0])
		if err != nil {
			return err
		}
		return cli.ShowProjects(a.out, p)
	}))
}

func (a *app) tasksList() *cobra.Command {
	var f client.TaskFilter
	c := a.tasksCommand("list", "List tasks, the newest first", noArgs, func(ctx context.Context, at *client.Client, _ []string) error {
		return cli.ListTasks(ctx, at, f, a.out)
	})
	flags := c.Flags()
	flags.StringVar(&f.Project, "project", "", "only those of this `project`")
	flags.StringVar(&f.Name, "name", "", "only those of this `function`")
	flags.StringVar(&f.Version, "version", "", "only those that run this `version`")
	flags.StringVar(&f.State, "state", "", "only in this `state`: waiting, running, succeeded, failed, cancelled, timed_out")
	flags.StringVar(&f.Parent, "parent", "", "only those that the task with this `ID` has started")
	flags.StringVar(&f.Search, "search", "", "only those with this `text` in their key or last error")
	flags.IntVar(&f.Limit, "limit", 50, "at most this `number`")
	return a.formatFlag(c)
}

func (a *app) tasksLogs() *cobra.Command {
	var follow bool
	c := a.tasksCommand("logs [-f] ID", "Show what a task printed", taskArg, func(ctx context.Context, at *client.Client, args []string) error {
		return cli.TaskLog(ctx, at, args[0], follow, a.out)
	})
	c.Flags().BoolVarP(&follow, "follow", "f", false, "go on until the task has ended")
	return c
}

func (a *app) tasksProjects() *cobra.Command {
	return a.formatFlag(a.tasksCommand("projects", "List projects with their retention and schedules", noArgs, func(ctx context.Context, at *client.Client, _ []string) error {
		all, err := at.Projects(ctx)
		if err != nil {
			return err
		}
		return cli.ShowProjects(a.out, all...)
	}))
}

func (a *app) tasksRetain() *cobra.Command {
	var kept time.Duration
	c := a.projectCommand("retain PROJECT --for TIME", "Say how long a project keeps tasks that have ended", func(at *client.Client, ctx context.Context, name string) (tasks.Project, error) {
		if kept == 0 {
			return tasks.Project{}, usagef("yr tasks retain wants a time, as in --for 720h")
		}
		return at.SetRetention(ctx, name, kept.Seconds())
	})
	durationVar(c.Flags(), &kept, "for", 0, "the `time` after a task's end")
	return c
}
