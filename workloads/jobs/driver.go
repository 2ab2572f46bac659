package jobs

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"yr/pkg/retry"
	core "yr/pkg/yr"
	"yr/sdk/go/yr"
	"yr/workloads/pool"
)

// The driver is the instance that runs a job's command. Its class is Driver in sdk/python/yr/_workloads/jobs/driver.py.
const (
	driverModule, driverClass = "yr._job_driver", "Driver"
	driverNamespace           = "yr-jobs"

	// startTimeout is how long a job may wait for resources, unless a machine is starting for it.
	startTimeout = 30 * time.Minute
	// scheduleTimeout is how long a driver is queued on one node before all nodes are considered again.
	scheduleTimeout = 2 * time.Second
	// driverAttempts limits consecutive calls to a driver that is alive but unreachable.
	driverAttempts = 20
)

// driverLocation is the result of the driver's method "place".
type driverLocation struct {
	Node string `yr:"node"`
	IP   string `yr:"ip"`
	PID  int    `yr:"pid"`
}

// driverUpdate is the result of the driver's method "follow".
type driverUpdate struct {
	At          int64  `yr:"at"` // the offset of Text in the output; beyond the requested offset if output was dropped
	Text        []byte `yr:"text"`
	ExitCode    *int   `yr:"exit_code"`   // set with the last Text, once all processes of the job have exited
	Interrupted bool   `yr:"interrupted"` // a drain has signalled the command, so its exit code does not say that it is complete
}

func (item workItem) driverName() string { return fmt.Sprintf("job-driver-%d", item.Lease) }

// reservesCPUVariable is "0" in the environment of a job that leaves all cores to its functions.
const reservesCPUVariable = "YR_JOB_RESERVES_CPU"

// createDriver creates a job's driver without starting the command.
func (js *Jobs) createDriver(ctx context.Context, j job, item workItem) (*yr.Instance, error) {
	runtimeEnv := RuntimeEnv(&j.Submission)
	if j.WorkingDir != "" {
		runtimeEnv["copy_for"] = j.workItem().driverName() // not the job's ID, which can be reused
	}
	o := yr.InvokeOptions{
		Name: j.workItem().driverName(), Namespace: driverNamespace, GetIfExists: true, Detached: true, ScheduleTimeout: scheduleTimeout,
		CPU: j.CPU, NoCPU: core.IsOff(j.Env[reservesCPUVariable]), Memory: j.Memory, CustomResources: j.Resources,
		RuntimeEnv: runtimeEnv, Registered: j.Function, CustomExtensions: j.Extensions,
	}
	for _, key := range j.Labels {
		o.Affinities = append(o.Affinities, yr.Affinity{Required: !j.LabelsPreferred, Tests: []yr.LabelTest{{Key: key}}})
	}
	o.Account, o.EnvVars = "job "+j.ID, map[string]string{attemptVariable: strconv.Itoa(j.Retried + 1)}
	spec := pool.Spec{Tenant: j.Tenant, Language: yr.Python, Module: driverModule, Class: driverClass, Args: []any{j.ID, j.Command, runtimeEnv}, Options: o}
	err := js.launch(ctx, j, item, spec)
	switch {
	case err == nil, errors.Is(err, core.InstanceDuplicated): // a duplicate means that an earlier response was lost
		return js.findDriver(ctx, j.workItem())
	case errors.Is(err, core.ResourceNotEnough) && ctx.Err() == nil:
		return nil, core.E("start the job", core.DeadlineExceeded, "it had no room within %v; `yr list nodes` shows what is free", startTimeout)
	}
	why := core.Reason(err)
	if raised, ok := errors.AsType[*yr.Exception](err); ok {
		why = raised.Error()
	}
	why = strings.TrimPrefix(why, "create "+driverModule+"."+driverClass+": ") // older nodes name the internal class in the reason
	return nil, core.E("start the job", core.CodeOf(err), "%s", why)
}

// launch waits for room behind the tenant's earlier jobs with the same needs, and keeps the job's reason up to date.
func (js *Jobs) launch(ctx context.Context, j job, item workItem, spec pool.Spec) error {
	explain := func(ctx context.Context, reason string) {
		if reason != j.Reason {
			j.Reason = reason
			_, _ = js.update(ctx, item, func(v *core.SubmissionView) { v.Reason = reason }) // the reason is only shown
		}
	}
	needs := []any{j.Tenant, j.CPU, spec.Options.NoCPU, j.Memory, j.Resources, j.Labels, j.LabelsPreferred, j.Function, j.Image, j.Extensions}
	return js.lines.AwaitRoom(ctx, pool.Start{
		Needs: string(encode(needs)), Timeout: startTimeout, Placed: 2 * scheduleTimeout,
		Sleeps: func(ctx context.Context) { explain(ctx, reasonInLine) },
		Try: func(ctx context.Context) error {
			if j.Reason == reasonInLine {
				explain(ctx, item.reasonStarting())
			}
			_, err := js.opt.Workers.Launch(ctx, spec)
			if core.GrowthOf(err).Required { // no instance exists that `yr why` could explain
				explain(ctx, core.Reason(err))
			}
			return err
		},
	})
}

const reasonInLine = "it waits for room behind earlier jobs that need the same resources"

func (item workItem) reasonStarting() string {
	return "it waits for room or for its environment; `yr why " + item.driverName() + "` says which"
}

// RuntimeEnv returns a job's environment in the format of the runtime_env option.
func RuntimeEnv(s *core.Submission) map[string]any {
	env := map[string]any{}
	if s.WorkingDir != "" {
		env["working_dir"] = s.WorkingDir
	}
	pip := s.Pip
	if s.Image != "" {
		env["image"], pip = s.Image, core.WithoutImageGuard(pip)
	}
	if len(s.Mounts) > 0 {
		env["container"] = map[string]any{"mounts": mountsOption(s.Mounts)}
	}
	if len(pip) > 0 {
		env["pip"] = pip
	}
	if len(s.Env) > 0 {
		env["env_vars"] = s.Env
	}
	return env
}

func mountsOption(mounts []core.Mount) (option []any) {
	for _, m := range mounts {
		option = append(option, map[string]any{"source": m.Source, "target": m.Target, "writable": m.Writable})
	}
	return option
}

func (js *Jobs) findDriver(ctx context.Context, item workItem) (*yr.Instance, error) {
	client, err := js.opt.Client(ctx, item.Tenant)
	if err != nil {
		return nil, err
	}
	return client.InstanceOf(ctx, driverNamespace, item.driverName())
}

// callDriver calls a driver's method. All methods are idempotent, so lost calls are retried.
func callDriver[T any](ctx context.Context, driver *yr.Instance, method string, args ...any) (result T, err error) {
	for range driverAttempts {
		ref := driver.Call(ctx, method, args...)
		result, err = yr.Get[T](ctx, ref)
		ref.Release()
		if err == nil || errors.Is(err, core.UserException) || !retry.Sleep(ctx, retryDelay) {
			break
		}
		if why := driver.Err(); why != nil {
			return result, why
		}
	}
	return result, err
}
