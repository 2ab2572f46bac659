package jobs

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	core "yr/pkg/yr"
	"yr/sdk/go/yr"
	"yr/workloads/ownership"
	"yr/workloads/pool"
)

// The instance that runs the command of a job: Driver of sdk/python/yr/_job_driver.py.
const (
	driverModule, driverClass = "yr._job_driver", "Driver"
	driverNamespace           = "yr-jobs"

	// startWithin is how long a job may wait for room and for its environment.
	startWithin = 30 * time.Minute
	// lookForRoom is how long it waits in the line of one node, before all are looked at again.
	lookForRoom = 2 * time.Second
	// driverTries is how often in a row a driver is asked that has not ended and does not answer.
	driverTries = 20
)

// place is what a driver answers to "place".
type place struct {
	Node string `yr:"node"`
	IP   string `yr:"ip"`
	PID  int    `yr:"pid"`
}

// news is what a driver answers to "follow".
type news struct {
	At       int64  `yr:"at"` // where Text begins in the output: later than was asked, if that is kept no more
	Text     []byte `yr:"text"`
	ExitCode *int   `yr:"exit_code"` // with the last Text, when no process of the job is left
}

func (d duty) driverName() string { return fmt.Sprintf("job-driver-%d", d.Lease) }

// makeDriver makes the driver of a job. It has started nothing yet.
func (js *Jobs) makeDriver(ctx context.Context, j job) (*yr.Instance, error) {
	ctx, cancel := context.WithTimeout(ctx, startWithin)
	defer cancel()
	runtimeEnv := RuntimeEnv(&j.Submission)
	if j.WorkingDir != "" {
		runtimeEnv["copy_for"] = j.duty().driverName() // not its ID, which may be used again
	}
	o := yr.InvokeOptions{
		Name: j.duty().driverName(), Namespace: driverNamespace, Detached: true, ScheduleTimeout: lookForRoom,
		CPU: j.CPU, Memory: j.Memory, CustomResources: j.Resources,
		RuntimeEnv: runtimeEnv, Registered: j.Function, CustomExtensions: j.Extensions,
	}
	for _, key := range j.Labels {
		o.Affinities = append(o.Affinities, yr.Affinity{Required: !j.LabelsPreferred, Tests: []yr.LabelTest{{Key: key}}})
	}
	spec := pool.Spec{Tenant: j.Tenant, Language: yr.Python, Module: driverModule, Class: driverClass, Args: []any{j.ID, j.Command, runtimeEnv}, Options: o}
	_, err := js.opt.Workers.Launch(ctx, spec)
	for errors.Is(err, core.ResourceNotEnough) && ownership.Pause(ctx, lookAgain) {
		_, err = js.opt.Workers.Launch(ctx, spec)
	}
	switch {
	case err == nil, errors.Is(err, core.InstanceDuplicated): // an answer was lost
		return js.findDriver(ctx, j.duty())
	case errors.Is(ctx.Err(), context.DeadlineExceeded):
		return nil, core.E("start the job", core.DeadlineExceeded, "it had no room, or no environment, within %v; `yr list nodes` shows what is free", startWithin)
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

func (js *Jobs) findDriver(ctx context.Context, d duty) (*yr.Instance, error) {
	client, err := js.opt.Client(ctx, d.Tenant)
	if err != nil {
		return nil, err
	}
	return client.InstanceOf(ctx, driverNamespace, d.driverName())
}

// ask calls a method of a driver. Each may be called twice, so one that was lost with a daemon is.
func ask[T any](ctx context.Context, driver *yr.Instance, method string, args ...any) (answer T, err error) {
	for range driverTries {
		ref := driver.Call(ctx, method, args...)
		answer, err = yr.Get[T](ctx, ref)
		ref.Release()
		if err == nil || errors.Is(err, core.UserException) || !ownership.Pause(ctx, tryAgain) {
			break
		}
		if why := driver.Err(); why != nil {
			return answer, why
		}
	}
	return answer, err
}
