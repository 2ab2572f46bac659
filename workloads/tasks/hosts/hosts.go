// Package hosts makes the workers of tasks: instances of Host in sdk/python/yr/_tasks/host.py. Each has a
// session of its own, so that whatever its tasks have made in the cluster ends with it.
package hosts

import (
	"context"
	"errors"
	"os/exec"
	"time"

	core "yr/pkg/yr"
	"yr/sdk/go/session"
	"yr/sdk/go/yr"
	"yr/workloads/tasks"
	"yr/workloads/tasks/home"
)

const (
	leastCPU, leastMemory = 300, 128 // of any instance

	roomTimeout    = 200 * time.Millisecond // then idle workers give theirs
	tryRoomTimeout = time.Minute
	startTimeout   = 30 * time.Minute // packages are installed meanwhile
	startAttempts  = 3                // when the process dies while it starts, as it does with its node
)

// Instances implements home.Hosts.
type Instances struct{ Node session.Node }

type host struct {
	*yr.Instance
	client *yr.Client
}

// Start implements home.Hosts.
func (in Instances) Start(ctx context.Context, f *tasks.Function, code []byte, key string) (home.Host, error) {
	for attempt := 1; ; attempt++ {
		h, err := in.create(ctx, f, code, key, roomTimeout)
		if err == nil {
			return h, nil
		}
		lost := errors.Is(err, yr.WorkerLost) || errors.Is(err, yr.InstanceExited)
		if !lost || attempt == startAttempts || !home.Pause(ctx, time.Second) {
			return nil, err
		}
	}
}

// Try implements home.Hosts.
func (in Instances) Try(ctx context.Context, e tasks.Environment) error {
	h, err := in.create(ctx, &tasks.Function{Environment: e}, nil, "", tryRoomTimeout)
	if err == nil {
		h.Close()
	}
	return err
}

// End implements home.Hosts.
func (in Instances) End(ctx context.Context, f *tasks.Function, id string) {
	if client, err := yr.Open(ctx, yr.Options{Node: in.Node, Tenant: string(f.Environment.Tenant)}); err == nil {
		_ = client.Terminate(ctx, id) // mostly it has gone with its session
		_ = client.Close()
	}
}

func (in Instances) create(ctx context.Context, f *tasks.Function, code []byte, key string, room time.Duration) (*host, error) {
	e := &f.Environment
	if e.Missing != "" {
		return nil, errors.New(e.Missing)
	}
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	python, _ := exec.LookPath(e.Interpreter) // a task may outlive the environment of its program
	client, err := yr.Open(ctx, yr.Options{Node: in.Node, Tenant: string(e.Tenant), Python: python, CodePaths: e.CodePaths, Env: e.Variables})
	if err != nil {
		return nil, err
	}
	o := yr.InvokeOptions{
		CPU: max(e.CPU, leastCPU), Memory: max(e.Memory, leastMemory), CustomResources: e.Resources,
		Runtime: e.Runtime, RuntimeEnv: map[string]any{}, ScheduleTimeout: room, Grace: time.Second,
	}
	if e.WorkingDir != "" {
		o.RuntimeEnv["working_dir"] = e.WorkingDir
	}
	if len(e.Pip) > 0 {
		o.RuntimeEnv["pip"] = e.Pip
	}
	instance, err := client.Class("yr._tasks.host", "Host").With(o).Create(ctx, f, code, key)
	if err != nil {
		_ = client.Close()
		if raised, ok := errors.AsType[*yr.Exception](err); ok {
			err = core.E("load the code", core.UserCodeLoad, "%s: %s\n\n%s", raised.Class, raised.Message, raised.Traceback)
		}
		return nil, err
	}
	return &host{instance, client}, nil
}

// Run implements home.Host.
func (h *host) Run(ctx context.Context, work []home.Work) ([]home.News, error) {
	ref := h.Call(context.WithoutCancel(ctx), "run", work)
	defer ref.Release()
	return yr.Get[[]home.News](ctx, ref)
}

// Close implements home.Host.
func (h *host) Close() { _ = h.client.Close() }
