package cli

import (
	"context"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"yr/gateway/client"
	"yr/gateway/httpapi"
	"yr/pkg/yr"
	"yr/workloads/tasks"
)

func taskTime(t tasks.Time) string { return t.Time().Format(time.RFC3339) }

// ListTasks shows durable tasks, the newest first.
func ListTasks(ctx context.Context, c *client.Client, f client.TaskFilter, out *Output) error {
	page, err := c.Tasks(ctx, f)
	if err != nil {
		return err
	}
	return out.Value(page, func() {
		var rows [][]any
		for _, t := range page.Items {
			v := t.Invocation
			rows = append(rows, []any{v.ID, brief(t.Project, 24), brief(t.Function, 32), string(v.State), len(v.Attempts), taskTime(v.Created), brief(t.Reason, 60)})
		}
		out.Table([]any{"ID", "PROJECT", "NAME", "STATE", "ATTEMPTS", "STARTED", "REASON"}, rows)
		if page.Next != "" {
			out.Printf("there are older ones; --limit shows more\n")
		}
	})
}

// ShowTask shows a task with its attempts and steps.
func ShowTask(t tasks.View, out *Output) error {
	return out.Value(t, func() {
		var b strings.Builder
		v := t.Invocation
		b.WriteString(sprintf("task %s is %s: %s\n", v.ID, v.State, Message(t.Reason)))
		line(&b, 2, "project", t.Project)
		line(&b, 2, "name", t.Function)
		line(&b, 2, "version", t.Version)
		line(&b, 2, "arguments", v.Call)
		line(&b, 2, "result", v.Result)
		line(&b, 2, "started", taskTime(v.Created))
		line(&b, 2, "home", string(t.Home))
		line(&b, 2, "key", v.Key)
		line(&b, 2, "group", v.Group)
		line(&b, 2, "parent", string(v.Parent))
		if v.Round > 0 {
			line(&b, 2, "restarts", strconv.Itoa(v.Round))
		}
		for _, text := range v.Warnings {
			line(&b, 2, "warning", Message(text))
		}
		for _, e := range t.Pending {
			line(&b, 2, "pending", fmt.Sprintf("event %q, sent %s: %s", e.Name, taskTime(e.At), e.Preview))
		}
		for i, a := range v.Attempts {
			line(&b, 2, fmt.Sprint("attempt ", i+1), Message(a.Explain()))
			line(&b, 4, "error", Message(strings.TrimSpace(a.Error)))
		}
		out.Printf("%s", Lines(b.String()))
		var rows [][]any
		for _, s := range t.Steps {
			outcome := string(s.Outcome)
			if s.Again {
				outcome += ", not kept"
			}
			began, took := "", ""
			if s.Began != 0 {
				began = "+" + span(v.Created, s.Began)
			}
			if s.Began != 0 && s.Finished != 0 {
				took = span(s.Began, s.Finished)
			}
			rows = append(rows, []any{brief(s.Name, 60), s.Attempt, outcome, began, took, brief(s.Call, 60), brief(s.Result, 60)})
		}
		if rows != nil {
			out.Table([]any{"STEP", "ATTEMPT", "OUTCOME", "BEGAN", "TOOK", "CALL", "RESULT"}, rows)
		}
	})
}

func span(from, to tasks.Time) string {
	d := time.Duration(to.Since(from) * float64(time.Second))
	if d >= time.Minute {
		return d.Round(time.Second).String()
	}
	return d.Round(time.Millisecond).String()
}

// explain implements `yr why`. It queries the owning master for a task, and the agents for any other ID.
func explain(ctx context.Context, c *client.Client, id string) (yr.Explanation, error) {
	if !tasks.ID(id).Valid() {
		return c.Why(ctx, id)
	}
	t, err := c.Task(ctx, id)
	if err != nil {
		return yr.Explanation{}, err
	}
	e := yr.Explanation{ID: id, Kind: "task", Node: t.Home, State: string(t.Invocation.State), Reason: t.Reason, Worker: t.Invocation.Last().Worker}
	if t.Invocation.State == tasks.Running {
		// The first line of an instance's trail counts its calls. The task is explained also if its worker is not.
		if worker, err := c.Why(ctx, e.Worker); err == nil && worker.State == yr.StateRunning.String() && len(worker.Trail) > 1 {
			e.Trail, e.Chain = worker.Trail[1:], worker.Chain
		}
	}
	return e, nil
}

// TaskLog shows the output of a task's attempts. With follow, it continues until the task ends.
func TaskLog(ctx context.Context, c *client.Client, id string, follow bool, out *Output) error {
	const lookEvery = 200 * time.Millisecond
	return out.Relay(func(w io.Writer) (err error) {
		for part := (httpapi.TaskLog{}); ; {
			part, err = c.TaskLog(ctx, id, part)
			if follow && ctx.Err() != nil {
				return nil //nolint:nilerr // Ctrl-C is how following ends
			}
			if err == nil {
				_, err = w.Write(part.Text)
			}
			if err != nil || len(part.Text) == 0 && (part.Ended || !follow) {
				return err
			}
			if len(part.Text) == 0 {
				time.Sleep(lookEvery)
			}
		}
	})
}

// ShowProjects shows projects of tasks.
func ShowProjects(out *Output, projects ...tasks.Project) error {
	return out.Value(projects, func() {
		var rows [][]any
		for _, p := range projects {
			state, schedules := "ready", []string{}
			if p.Deleted != 0 {
				state = "being deleted"
			} else if len(p.Paused) > 0 {
				state = "paused: " + brief(strings.Join(p.Paused, ", "), 60)
			}
			for _, name := range sortedKeys(p.Schedules) {
				s := p.Schedules[name]
				next := "next at " + taskTime(s.Next)
				if s.Paused {
					next = "paused"
				}
				schedules = append(schedules, sprintf("%s: %s, %s", brief(name, 32), s.Cron, next))
			}
			rows = append(rows, []any{brief(p.Name, tasks.MaxProjectName), state, string(p.Home), time.Duration(p.Retention) * time.Second, Lines(strings.Join(schedules, "\n"))})
		}
		out.Table([]any{"PROJECT", "STATE", "HOME", "RETENTION", "SCHEDULES"}, rows)
	})
}
