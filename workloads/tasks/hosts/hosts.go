// Package hosts creates task workers, which are instances of Host in sdk/python/yr/_workloads/tasks/worker/host.py. Each worker has its own job, so
// everything that its tasks create in the cluster ends with the worker.
package hosts

import (
	"context"
	"encoding/json"
	"errors"
	"time"

	"yr/pkg/durable"
	"yr/pkg/retry"
	core "yr/pkg/yr"
	"yr/sdk/go/yr"
	"yr/workloads/pool"
	"yr/workloads/tasks"
	"yr/workloads/tasks/controller"
)

const (
	group = "tasks"

	startAttempts = 3 // for a process that dies while starting, for example with its node
)

// Instances implements controller.Hosts.
type Instances struct {
	Workers *pool.Workers
}

type host struct{ *pool.Worker }

type sharedHost struct{ host }

func newHost(w *pool.Worker, shared bool) controller.Host {
	if shared {
		return sharedHost{host{w}}
	}
	return host{w}
}

// metadata is what the next controller needs to adopt a worker.
type metadata struct {
	Queue  tasks.Queue `json:"queue"`
	Key    string      `json:"key"`
	Shared bool        `json:"shared,omitempty"`
}

// Start implements controller.Hosts.
func (in Instances) Start(ctx context.Context, l controller.Launch) (controller.Host, error) {
	for attempt := 1; ; attempt++ {
		w, err := create(ctx, l, in.Workers.StartPickled)
		if err == nil {
			shared := l.Shared && host{w}.share(ctx)
			text, _ := json.Marshal(metadata{l.Function.Queue, l.Key, shared})
			if err = w.Publish(ctx, group, text, true); err == nil {
				return newHost(w, shared), nil
			}
			w.Stop(ctx)
			return nil, core.E("note the worker", core.Communication, "%s", core.Reason(err))
		}
		lost := errors.Is(err, yr.WorkerLost) || errors.Is(err, yr.InstanceExited)
		if !lost || attempt == startAttempts || !retry.Sleep(ctx, time.Second) {
			return nil, err
		}
	}
}

// Validate implements controller.Hosts.
func (in Instances) Validate(ctx context.Context, e tasks.Environment) error {
	return in.Load(ctx, &tasks.Function{Environment: e}, nil)
}

// Load implements controller.Hosts.
func (in Instances) Load(ctx context.Context, f *tasks.Function, code []byte) error {
	w, err := create(ctx, controller.Launch{Function: f, Code: code}, in.Workers.StartTrial)
	if err == nil {
		w.Stop(ctx)
	}
	return err
}

// Find implements controller.Hosts.
func (in Instances) Find(ctx context.Context) (found []controller.Orphan, _ error) {
	records, err := in.Workers.Find(ctx, group)
	for _, r := range records {
		var n metadata
		_ = json.Unmarshal(r.Metadata, &n) // on failure, the worker has no queue and is stopped
		found = append(found, controller.Orphan{Record: r, Queue: n.Queue, Key: n.Key, Shared: n.Shared})
	}
	return found, err
}

// Adopt implements controller.Hosts.
func (in Instances) Adopt(ctx context.Context, f controller.Orphan, term durable.Revision) (controller.Host, error) {
	w, err := in.Workers.Adopt(ctx, f.Record, term)
	if err != nil {
		return nil, err
	}
	return newHost(w, f.Shared), nil
}

// Terminate implements controller.Hosts.
func (in Instances) Terminate(ctx context.Context, f *tasks.Function, id string) {
	in.Workers.Terminate(ctx, f.Environment.Tenant, id)
}

type starter func(context.Context, pool.Spec) (*pool.Worker, error)

func create(ctx context.Context, l controller.Launch, start starter) (*pool.Worker, error) {
	e := &l.Function.Environment
	if e.Missing != "" && e.Image == "" {
		return nil, errors.New(e.Missing)
	}
	o := yr.InvokeOptions{
		CPU: max(e.CPU, pool.MinCPU), Memory: max(e.Memory, pool.MinMemory), CustomResources: e.Resources,
		Runtime: e.Runtime, RuntimeEnv: map[string]any{}, Grace: time.Second, Account: "task " + l.Function.Name,
	}
	if e.RuntimeEnv != "" && (json.Unmarshal([]byte(e.RuntimeEnv), &o.RuntimeEnv) != nil || o.RuntimeEnv == nil) {
		return nil, errors.New("the task's runtime_env is not a JSON object; declare the task again")
	}
	if e.WorkingDir != "" {
		o.RuntimeEnv["working_dir"] = e.WorkingDir
	}
	if e.Image != "" {
		o.RuntimeEnv["image"] = e.Image
	}
	if len(e.Pip) > 0 {
		o.RuntimeEnv["pip"] = e.Pip
		delete(o.RuntimeEnv, "uv")
	}
	w, err := start(ctx, pool.Spec{
		Tenant: e.Tenant, Python: e.Interpreter, CodePaths: e.CodePaths, Env: e.Variables,
		Language: yr.Python, Module: "yr._tasks.host", Class: "Host", Args: []any{l.Function, l.Code, l.Key}, Options: o,
		Term: l.Term, Overcommit: l.Overcommit, Loan: pool.Loan{Node: l.Lender},
	})
	return w, pool.AsLoadError(err)
}

// Node implements controller.Host.
func (h host) Node() core.Node { return h.Record.Node }

// Run implements controller.Host.
func (h host) Run(ctx context.Context, work []controller.Work) ([]controller.Update, error) {
	return h.call(ctx, "run", work)
}

// DryRun implements controller.Host.
func (h host) DryRun(ctx context.Context, work []controller.Work) ([]controller.Update, error) {
	return h.call(ctx, "dry_run", work)
}

// Rejoin implements controller.Host.
func (h host) Rejoin(ctx context.Context, work []controller.Work, term durable.Revision) ([]controller.Update, error) {
	return h.call(ctx, "rejoin", append([]controller.Work{}, work...), term)
}

// share asks the worker to run many attempts at once, and reports whether it will. A worker of 0.2.0 cannot.
func (h host) share(ctx context.Context) bool {
	_, err := h.call(ctx, "share")
	return err == nil
}

// Exchange implements controller.SharedHost.
func (h sharedHost) Exchange(ctx context.Context, e controller.Exchange) ([]controller.Update, error) {
	return h.call(ctx, "exchange", e)
}

func (h host) call(ctx context.Context, method string, args ...any) ([]controller.Update, error) {
	if !h.Ref() {
		return nil, errors.New("its worker has ended")
	}
	defer h.Unref()
	ref := h.Call(context.WithoutCancel(ctx), method, args...)
	defer ref.Release()
	return yr.Get[[]controller.Update](ctx, ref)
}
