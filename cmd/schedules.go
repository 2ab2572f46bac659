package cmd

import (
	"context"
	"net/url"
	"strconv"

	"github.com/spf13/cobra"

	"yr/cli"
	"yr/gateway/client"
)

func (a *app) schedules() *cobra.Command {
	c := commandGroup("schedules", "List, pause, run and delete the schedules of tasks", `  yr schedules list
  yr schedules pause nightly
  yr schedules run shop/nightly`)
	c.AddCommand(
		a.schedulesList(),
		a.scheduleCommand(client.PauseSchedule, "Stop a schedule from starting tasks, also after new releases"),
		a.scheduleCommand(client.ResumeSchedule, "Let a paused schedule continue at its next time"),
		a.scheduleCommand(client.RunSchedule, "Start a schedule's task now, with the schedule's arguments"),
		a.scheduleCommand(client.DeleteSchedule, "Delete a schedule until it is deployed again"),
	)
	return c
}

func (a *app) schedulesList() *cobra.Command {
	var project, from string
	var limit int
	list := func(ctx context.Context, at *client.Client, _ []string) error {
		query := url.Values{"project": {project}, "from": {from}, "limit": {strconv.Itoa(limit)}}
		return cli.ListSchedules(ctx, at, query, a.out)
	}
	c := a.tasksCommand("list", "List schedules with their next times and last tasks", noArgs, list)
	c.Flags().StringVar(&project, "project", "", "only those of this `project` or application")
	c.Flags().StringVar(&from, "from", "", "begin at this `PROJECT/NAME`")
	c.Flags().IntVar(&limit, "limit", 0, "show at most this `number`; by default all")
	return a.formatFlag(c)
}

func (a *app) scheduleCommand(action client.ScheduleAction, short string) *cobra.Command {
	var project string
	change := func(ctx context.Context, at *client.Client, args []string) error {
		return cli.ChangeSchedule(ctx, at, action, project, args[0], a.out)
	}
	c := a.tasksCommand(string(action)+" [PROJECT/]NAME", short, oneArg("the name of a schedule"), change)
	c.Flags().StringVar(&project, "project", "", "its `project` or application, if several have that name")
	return a.formatFlag(c)
}
