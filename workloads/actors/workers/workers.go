// Package workers holds the parts of the actor runtime that use the Go client: instances that host the classes of yr.actors, and streams
// that mirror topics.
package workers

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"yr/pkg/retry"
	"yr/pkg/tenancy"
	core "yr/pkg/yr"
	"yr/sdk/go/yr"
	"yr/workloads/actors"
	"yr/workloads/pool"
)

const (
	hostModule, hostClass = "yr.actors._host", "Host"

	maxTurns          = 1000 // concurrent turns in one process
	idleTimeout       = 10 * time.Second
	readyTimeout      = 5 * time.Second // a turn waits this long for a process before its own deadline is checked
	reconcileInterval = 50 * time.Millisecond
)

// Hosts manages the processes that run classes for this node's actors.
type Hosts struct {
	workers  *pool.Workers
	workload pool.Workload
	cancel   context.CancelFunc
	wg       sync.WaitGroup

	mu    sync.Mutex
	pools map[string]*pool.Pool[*process] // by Type.CodeID
}

// process is a pool.Host that runs turns.
type process struct {
	pool.Member
	workers *pool.Workers
	code    *Code

	ready  chan struct{} // closed when worker or err is set
	worker *pool.Worker
	err    error
}

// outcome is the host's response to a turn.
type outcome struct {
	State      value `json:"state"`
	Result     value `json:"result"`
	Checkpoint bool  `json:"checkpoint"`
	Changed    bool  `json:"changed"`
	Effects    []struct {
		System  string  `json:"system"`
		Name    string  `json:"name"`
		Topic   string  `json:"topic"`
		Task    string  `json:"task"`
		Action  string  `json:"action"`
		Key     string  `json:"key"`
		Payload value   `json:"payload"`
		Delay   float64 `json:"delay"`
	} `json:"effects"`
	Code  int32  `json:"code"`
	Error string `json:"error"`
}

// value is JSON with its type notes. For a task, Data is the start request.
type value struct {
	Data  []byte `json:"data"`
	Notes []byte `json:"notes"`
}

func (v value) inJSON() actors.Value {
	return actors.Value{Type: actors.JSON, Data: v.Data, Notes: v.Notes}
}

// New returns a Hosts that starts processes on demand.
func New(workers *pool.Workers) *Hosts {
	h := &Hosts{workers: workers, pools: map[string]*pool.Pool[*process]{}}
	h.workload = pool.Workload{WG: &h.wg, Arbiter: &workers.Arbiter, Replace: true, Do: func(f func()) {
		h.mu.Lock()
		defer h.mu.Unlock()
		f()
	}}
	h.workload.Ctx, h.cancel = context.WithCancel(context.Background())
	return h
}

// Close ends all processes.
func (h *Hosts) Close(context.Context) error {
	h.cancel()
	h.wg.Wait()
	return nil
}

// Load implements actors.Loader.
func (h *Hosts) Load(ctx context.Context, t *actors.Type) error {
	c := &Code{class: t.Name}
	_ = json.Unmarshal(t.Code, c) // Classes.Types encoded it
	w, err := h.workers.StartTrial(ctx, c.spec())
	if err == nil {
		w.Stop(ctx)
	}
	return err
}

// Run implements actors.Host.
func (h *Hosts) Run(ctx context.Context, t *actors.Turn) (out actors.Outcome, _ error) {
	if kind := t.Payload.Type; kind != actors.JSON && kind != actors.Nothing && kind != "" {
		return out, actors.Errorf(t.To, core.ParamInvalid, "it takes JSON, and was sent a %.80q", kind)
	}
	limit := time.Until(t.Deadline)
	p, broken := h.acquire(t.Type), false
	if p == nil {
		return out, h.busy(t.Type)
	}
	defer func() { h.release(p, broken) }()
	if err := p.await(ctx, t); errors.Is(err, actors.ErrBusy) {
		return out, h.busy(t.Type)
	} else if err != nil {
		return out, err
	}
	defer p.worker.Unref()
	if t.Action == "" {
		return out, nil
	}
	ctx, cancel := context.WithTimeout(ctx, limit) // the process's startup does not count against the action's timeout
	defer cancel()
	o, release, err := p.call(ctx, t)
	defer release()
	broken = err != nil && !errors.Is(err, core.StoreFull)
	switch {
	case err != nil && !broken:
		return out, actors.Errorf(t.To, core.StoreFull, "%s found no memory (%s); the state is as before", t.Action, core.Reason(err))
	case broken && ctx.Err() != nil:
		return out, actors.Errorf(t.To, core.DeadlineExceeded, "%s took longer than values.actors.timeout_seconds; the state is as before", t.Action)
	case broken:
		return out, actors.Errorf(t.To, core.WorkerLost, "its process ended while %s ran (%s); the state is as before. See `yr logs %s`", t.Action, core.Reason(err), p.worker.ID())
	case o.Code != 0:
		return out, actors.Errorf(t.To, core.Code(o.Code), "%s", o.Error)
	}
	out = actors.Outcome{State: actors.State{Value: o.State.inJSON()}, Result: o.Result.inJSON(), Checkpoint: o.Checkpoint, Changed: o.Changed}
	now := time.Now()
	for _, e := range o.Effects {
		m := actors.Message{To: core.Actor{System: e.System, Name: e.Name}, Topic: e.Topic, Action: e.Action, Key: e.Key, Payload: e.Payload.inJSON(), Caller: t.To}
		if e.Task != "" {
			m.To, m.Task, m.Payload.Type = t.To, e.Task, "start of a task"
		}
		if e.Delay > 0 {
			m.Due = now.Add(seconds(e.Delay))
		}
		out.Effects = append(out.Effects, m)
	}
	return out, nil
}

// busy returns the error of a turn that has found no process.
func (h *Hosts) busy(t *actors.Type) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if p := h.pools[t.CodeID]; p != nil && p.OutOfCapacity() {
		return errors.Join(actors.ErrBusy, p.Failure)
	}
	return actors.ErrBusy
}

// call runs a turn. The outcome is valid until release is called.
func (p *process) call(ctx context.Context, t *actors.Turn) (_ outcome, release func(), _ error) {
	suffix := tenancy.Qualified(t.Type.Tenant(), "") // the host knows classes by their declared names
	args := []any{strings.TrimSuffix(t.Type.Name, suffix), t.To.Name, t.Action, t.State.Data, []byte(t.State.Notes), t.Payload.Data, []byte(t.Payload.Notes), t.Topic != ""}
	if t.Identity != "" || t.Key != "" || len(t.Callers) > 0 {
		callers := make([]string, len(t.Callers))
		for i, caller := range t.Callers {
			system, name, _ := strings.Cut(caller, "/")
			callers[i] = strings.TrimSuffix(system, suffix) + "/" + name
		}
		args = append(args, cmp.Or(t.Identity, t.Key), callers)
	}
	ref := p.worker.Call(t.Trace.Into(context.WithoutCancel(ctx)), "run", args...)
	o, err := yr.Get[outcome](ctx, ref)
	return o, ref.Release, err
}

// await waits until the process is ready. On success, the caller must call Unref on the worker.
func (p *process) await(ctx context.Context, t *actors.Turn) error {
	select {
	case <-p.ready:
	case <-ctx.Done():
		return actors.ErrBusy
	case <-time.After(readyTimeout):
		return actors.ErrBusy
	}
	switch {
	case mayStartLater(p.err), p.err == nil && (p.worker.Err() != nil || !p.worker.Ref()):
		return actors.ErrBusy
	case errors.Is(p.err, pool.ErrWrongPython):
		return actors.Errorf(t.To, core.UserCodeLoad, "no process for its class can be made: %v, or register the class again", p.err)
	case p.err != nil:
		return actors.Errorf(t.To, core.UserCodeLoad, "no process for its class can be made: %v. Register it with the runtime_env that it needs", p.err)
	}
	return nil
}

// mayStartLater reports whether a start failed because of a node, and not because of the class or its environment.
func mayStartLater(err error) bool {
	ofNode := []core.Code{core.ResourceNotEnough, core.Communication, core.InstanceEvicted, core.Finalized}
	return slices.Contains(ofNode, core.CodeOf(err)) || errors.Is(err, context.Canceled)
}

// acquire returns the least loaded process, or nil if there is none and none may start yet. If that process is busy, acquire starts another
// for later turns.
func (h *Hosts) acquire(t *actors.Type) (least *process) {
	h.mu.Lock()
	defer h.mu.Unlock()
	p := h.pools[t.CodeID]
	if p == nil {
		c := &Code{class: t.Name}
		_ = json.Unmarshal(t.Code, c) // Classes.Types encoded it
		p = pool.NewPool(&h.workload, func() *process { return &process{workers: h.workers, code: c, ready: make(chan struct{})} })
		h.pools[t.CodeID] = p
		h.wg.Go(func() { h.reconcileLoop(t.CodeID, p) })
	}
	for _, other := range p.Ready {
		if least == nil || other.Running() < least.Running() {
			least = other
		}
	}
	if all := len(p.Ready) + len(p.Starting); all == 0 || least != nil && least.Running() > 0 && all < least.code.Processes {
		p.Reconcile(time.Now(), pool.Target{Start: 1, Lacking: 1, Backlog: all == 0, IdleTimeout: idleTimeout, LastIdleTimeout: idleTimeout})
	}
	if least == nil && len(p.Starting) > 0 {
		least = p.Starting[0]
	}
	if least != nil {
		least.Begin()
	}
	return least
}

func (h *Hosts) release(p *process, broken bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	p.End(time.Now(), 0)
	if broken {
		p.Retire()
	}
}

// lacking is 1 if all processes of a pool are busy and it may have another.
func lacking(p *pool.Pool[*process]) int {
	for _, ready := range p.Ready {
		if ready.Running() == 0 || len(p.Ready) >= ready.code.Processes {
			return 0
		}
	}
	return 1
}

// reconcileLoop scales a pool in, and removes it once it has been empty for readyTimeout.
func (h *Hosts) reconcileLoop(id string, p *pool.Pool[*process]) {
	for used, done := time.Now(), false; !done && retry.Sleep(h.workload.Ctx, reconcileInterval); {
		h.mu.Lock()
		now := time.Now()
		p.Reconcile(now, pool.Target{Lacking: lacking(p), Backlog: len(p.Ready) == 0, IdleTimeout: idleTimeout, LastIdleTimeout: idleTimeout})
		if len(p.Ready)+len(p.Starting) > 0 {
			used = now
		} else if now.Sub(used) > readyTimeout {
			done = true
			delete(h.pools, id)
		}
		h.mu.Unlock()
	}
}

// Start implements pool.Host.
func (p *process) Start(ctx context.Context) (pool.Process, error) {
	defer close(p.ready)
	p.worker, p.err = p.workers.StartPickled(ctx, p.code.spec())
	return p.worker, p.err
}

func (c *Code) spec() pool.Spec {
	args := []any{c.Pickle}
	if c.Entries != nil {
		args = append(args, c.Entries)
	}
	return pool.Spec{
		Tenant: core.Tenant(c.Tenant), CodePaths: c.Paths, Python: c.Python, Env: c.Env,
		Language: yr.Python, Module: hostModule, Class: hostClass, Args: args,
		Options: yr.InvokeOptions{
			CPU: c.CPU, Memory: c.Memory, CustomResources: c.Resources, Runtime: c.Runtime, RuntimeEnv: c.RuntimeEnv,
			Concurrency: maxTurns, Grace: time.Second, Account: "actor " + c.class,
			// Starting all threads would delay an actor that moves here. SDKs before 0.5.0 know only the first variable.
			EnvVars: map[string]string{"YR_LAZY_THREADS": "1", "YR_WORKER_INLINE": "1"},
		},
	}
}

// Started implements pool.Host.
func (*process) Started(error) {}

// Retired implements pool.Host.
func (*process) Retired() {}

// Gone implements pool.Host.
func (*process) Gone(error) {}
