package jobs

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"yr/pkg/retry"
	core "yr/pkg/yr"
	"yr/sdk/go/yr"
	"yr/workloads/pool"
)

// The instance that runs the command of a job: Driver of sdk/python/yr/_job_driver.py.
const (
	driverModule, driverClass = "yr._job_driver", "Driver"
	driverNamespace           = "yr-jobs"

	// startTimeout is how long a job may wait for room and for its environment.
	startTimeout = 30 * time.Minute
	// scheduleTimeout is how long it waits in the line of one node, before all are looked at again.
	scheduleTimeout = 2 * time.Second
	// driverAttempts is how often in a row a driver is asked that has not ended and does not answer.
	driverAttempts = 20
)

// driverLocation is what a driver answers to "place".
type driverLocation struct {
	Node string `yr:"node"`
	IP   string `yr:"ip"`
	PID  int    `yr:"pid"`
}

// driverUpdate is what a driver answers to "follow".
type driverUpdate struct {
	At       int64  `yr:"at"` // where Text begins in the output: later than was asked, if that is kept no more
	Text     []byte `yr:"text"`
	ExitCode *int   `yr:"exit_code"` // with the last Text, when no process of the job is left
}

func (item workItem) driverName() string { return fmt.Sprintf("job-driver-%d", item.Lease) }

// createDriver makes the driver of a job. It has started nothing yet.
func (js *Jobs) createDriver(ctx context.Context, j job) (*yr.Instance, error) {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	runtimeEnv := RuntimeEnv(&j.Submission)
	if j.WorkingDir != "" {
		runtimeEnv["copy_for"] = j.workItem().driverName() // not its ID, which may be used again
	}
	o := yr.InvokeOptions{
		Name: j.workItem().driverName(), Namespace: driverNamespace, Detached: true, ScheduleTimeout: scheduleTimeout,
		CPU: j.CPU, Memory: j.Memory, CustomResources: j.Resources,
		RuntimeEnv: runtimeEnv, Registered: j.Function, CustomExtensions: j.Extensions,
	}
	for _, key := range j.Labels {
		o.Affinities = append(o.Affinities, yr.Affinity{Required: !j.LabelsPreferred, Tests: []yr.LabelTest{{Key: key}}})
	}
	spec := pool.Spec{Tenant: j.Tenant, Language: yr.Python, Module: driverModule, Class: driverClass, Args: []any{j.ID, j.Command, runtimeEnv}, Options: o}
	_, err := js.opt.Workers.Launch(ctx, spec)
	for errors.Is(err, core.ResourceNotEnough) && retry.Sleep(ctx, pollInterval) {
		_, err = js.opt.Workers.Launch(ctx, spec)
	}
	switch {
	case err == nil, errors.Is(err, core.InstanceDuplicated): // an answer was lost
		return js.findDriver(ctx, j.workItem())
	case errors.Is(ctx.Err(), context.DeadlineExceeded):
		return nil, core.E("start the job", core.DeadlineExceeded, "it had no room, or no environment, within %v; `yr list nodes` shows what is free", startTimeout)
	}
	why := strings.ReplaceAll(err.Error(), "create "+driverModule+"."+driverClass+": ", "") // users know of no such class
	return nil, core.E("start the job", core.CodeOf(err), "%s", why)
}

// RuntimeEnv is what a job wants around its code, in the words of the option runtime_env.
func RuntimeEnv(s *core.Submission) map[string]any {
	env := map[string]any{}
	if s.WorkingDir != "" {
		env["working_dir"] = s.WorkingDir
	}
	if len(s.Pip) > 0 {
		env["pip"] = s.Pip
	}
	if len(s.Env) > 0 {
		env["env_vars"] = s.Env
	}
	return env
}

func (js *Jobs) findDriver(ctx context.Context, item workItem) (*yr.Instance, error) {
	client, err := js.opt.Client(ctx, item.Tenant)
	if err != nil {
		return nil, err
	}
	return client.InstanceOf(ctx, driverNamespace, item.driverName())
}

// callDriver calls a method of a driver. Each may be called twice, so one that was lost with a daemon is.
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
