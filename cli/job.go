package cli

import (
	"context"
	"io"
	"time"

	"yr/gateway/client"
	"yr/pkg/yr"
)

// SubmitOptions say what `yr job submit` runs.
type SubmitOptions struct {
	yr.Submission
	Code    Code
	NoWait  bool
	Edition string // empty: see chooseEdition
}

// exitInterrupted is the exit status after Ctrl-C.
const exitInterrupted = 130

// SubmitJob uploads the code of a job and submits it. Unless told not to wait, it shows the job's
// output and returns its exit status.
func SubmitJob(ctx context.Context, c *client.Client, opt SubmitOptions, out *Output) (status int, err error) {
	if opt.Env == nil {
		opt.Env = map[string]string{}
	}
	if err := addEdition(ctx, c, opt.Edition, opt.Code.Source, opt.Env); err != nil {
		return 0, err
	}
	if opt.WorkingDir, opt.Pip, err = opt.Code.Upload(ctx, c, opt.Tenant, out); err != nil {
		return 0, err
	}
	opt.Pip = yr.WithImageGuard(opt.Pip, opt.Image)
	v, err := c.SubmitJob(ctx, opt.Submission)
	if err != nil {
		return 0, err
	}
	if len(v.Mounts) != len(opt.Mounts) {
		return 0, yr.E("submit", yr.VersionMismatch,
			"this node is too old for --mount, and runs the job without; type `yr job stop %s`, and upgrade the node", v.ID)
	}
	if opt.NoWait {
		return 0, out.Value(v, func() { out.Printf("%s\n", v.ID) })
	}
	out.Notef("job %s is submitted\n", v.ID)
	name, log := client.JobName{Tenant: v.Tenant, ID: v.ID}, out
	if out.JSON {
		log = &Output{Out: out.Err}
	}
	if err = JobLog(ctx, c, name, true, log); err == nil {
		v, err = c.Job(ctx, name)
	}
	select {
	case <-ctx.Done():
		out.Notef("the job goes on; `yr job stop %s` ends it\n", name.ID)
		return exitInterrupted, nil
	default:
	}
	if err != nil {
		return 0, err
	}
	return exitStatusOf(v), out.Value(v, func() { out.Notef("%s\n", jobSummary(v)) })
}

func exitStatusOf(v yr.SubmissionView) int {
	switch {
	case v.State == yr.SubmissionSucceeded:
		return 0
	case v.ExitCode != nil && *v.ExitCode != 0:
		return *v.ExitCode
	}
	return 1
}

// JobLog shows what a job has printed.
func JobLog(ctx context.Context, c *client.Client, name client.JobName, follow bool, out *Output) error {
	return out.Relay(func(w io.Writer) error { return c.JobLog(ctx, name, follow, w) })
}

// JobStatus shows the state of a job.
func JobStatus(ctx context.Context, c *client.Client, name client.JobName, out *Output) error {
	v, err := c.Job(ctx, name)
	if err != nil {
		return err
	}
	return out.Value(v, func() {
		out.Printf("%s\n  command    %s\n  submitted  %s ago, at node %s\n", jobSummary(v), Message(v.Command), age(v.Submitted), v.Home)
		if v.Instance != "" {
			out.Printf("  driver     instance %s on node %s, for %s\n", v.Instance, v.Node, runningTime(v))
		}
	})
}

// StopJob ends a job.
func StopJob(ctx context.Context, c *client.Client, name client.JobName, out *Output) error {
	v, err := c.StopJob(ctx, name)
	if err != nil {
		return err
	}
	if !v.State.Ended() {
		return yr.E("stop job "+v.ID, yr.GetTimeout, "it is told to stop and has not ended yet; `yr job status %s` shows when it has", v.ID)
	}
	return out.Value(v, func() { out.Printf("%s\n", jobSummary(v)) })
}

// DeleteJob deletes a job that has ended.
func DeleteJob(ctx context.Context, c *client.Client, name client.JobName, out *Output) error {
	v, err := c.DeleteJob(ctx, name)
	if err != nil {
		return err
	}
	return out.Value(v, func() { out.Printf("job %s is deleted\n", v.ID) })
}

func jobSummary(v yr.SubmissionView) Lines {
	if v.Reason == "" {
		return Lines(sprintf("job %s %s", v.ID, v.State))
	}
	return Lines(sprintf("job %s %s: %s", v.ID, v.State, Message(v.Reason)))
}

func listJobs(ctx context.Context, c *client.Client, f client.Filter, out *Output) error {
	page, err := c.Jobs(ctx, f)
	return show(out, page, err, func(v yr.SubmissionView) []any {
		return []any{v.ID, v.Tenant, string(v.State), v.Node, age(v.Submitted), runningTime(v), brief(v.Command, 40), brief(v.Reason, 90)}
	}, "ID", "TENANT", "STATE", "NODE", "AGE", "RAN", "COMMAND", "REASON")
}

// runningTime formats the running time of a job's command.
func runningTime(v yr.SubmissionView) string {
	if v.Started.IsZero() || v.Ended.IsZero() {
		return age(v.Started)
	}
	return v.Ended.Sub(v.Started).Round(100 * time.Millisecond).String()
}
