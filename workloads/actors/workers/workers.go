// Package workers is what actors use of their node as an ordinary Go client: instances that host
// the classes of yr.actors, and streams that repeat topics.
package workers

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"strings"
	"sync"
	"time"

	"yr/pkg/retry"
	core "yr/pkg/yr"
	"yr/sdk/go/yr"
	"yr/workloads/actors"
	"yr/workloads/pool"
)

const (
	hostModule, hostClass = "yr.actors._host", "Host"

	maxTurns          = 1000 // at once in one process
	idleTimeout       = 10 * time.Second
	readyTimeout      = 5 * time.Second // that a turn waits for a process, before its caller's patience is looked at
	reconcileInterval = 50 * time.Millisecond
)

// Hosts are the processes that run classes for this node's actors. New, Close.
type Hosts struct {
	workers  *pool.Workers
	workload pool.Workload
	cancel   context.CancelFunc
	wg       sync.WaitGroup

	mu    sync.Mutex
	pools map[string]*pool.Pool[*process] // by the id of their code
}

// process is a pool.Host that takes turns.
type process struct {
	pool.Member
	workers *pool.Workers
	code    *code

	ready  chan struct{} // closed when one of the next two is set
	worker *pool.Worker
	err    error
}

// outcome is what the host answers.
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

// value is JSON with its notes; of a task, the request that starts it.
type value struct {
	Data  []byte `json:"data"`
	Notes []byte `json:"notes"`
}

func (v value) inJSON() actors.Value {
	return actors.Value{Type: actors.JSON, Data: v.Data, Notes: v.Notes}
}

// New makes Hosts without processes.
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

// Run implements actors.Host.
func (h *Hosts) Run(ctx context.Context, t *actors.Turn) (out actors.Outcome, _ error) {
	if kind := t.Payload.Type; kind != actors.JSON && kind != actors.Nothing && kind != "" {
		return out, actors.Errorf(t.To, core.ParamInvalid, "it takes JSON, and was sent a %.80q", kind)
	}
	limit := time.Until(t.Deadline)
	p, broken := h.acquire(t.Type), false
	if p == nil {
		return out, actors.ErrBusy
	}
	defer func() { h.release(p, broken) }()
	if err := p.await(ctx, t); err != nil {
		return out, err
	}
	defer p.worker.Unref()
	if t.Action == "" {
		return out, nil
	}
	ctx, cancel := context.WithTimeout(ctx, limit) // the start of a process is not the action's time
	defer cancel()
	o, release, err := p.call(ctx, t, t.Identity != "" || t.Key != "" || len(t.Callers) > 0)
	if raised, ok := errors.AsType[*yr.Exception](err); ok && strings.HasSuffix(raised.Class, "TypeError") { // a host of 7e3a5e4; nothing has run
		release()
		o, release, err = p.call(ctx, t, false)
	}
	defer release()
	switch broken = err != nil; {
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

// call runs a turn. The outcome may be read until release. withOrigin adds which message it is, and which actors wait for it.
func (p *process) call(ctx context.Context, t *actors.Turn, withOrigin bool) (_ outcome, release func(), _ error) {
	args := []any{t.Type.Name, t.To.Name, t.Action, t.State.Data, []byte(t.State.Notes), t.Payload.Data, []byte(t.Payload.Notes), t.Topic != ""}
	if withOrigin {
		args = append(args, cmp.Or(t.Identity, t.Key), append([]string{}, t.Callers...))
	}
	ref := p.worker.Call(t.Trace.Into(context.WithoutCancel(ctx)), "run", args...)
	o, err := yr.Get[outcome](ctx, ref)
	return o, ref.Release, err
}

// await returns when the process can be called, which Unuse of its worker ends.
func (p *process) await(ctx context.Context, t *actors.Turn) error {
	select {
	case <-p.ready:
	case <-ctx.Done():
		return actors.ErrBusy
	case <-time.After(readyTimeout):
		return actors.ErrBusy
	}
	switch {
	case errors.Is(p.err, yr.ResourceNotEnough), p.err == nil && (p.worker.Err() != nil || !p.worker.Ref()):
		return actors.ErrBusy
	case errors.Is(p.err, pool.ErrWrongPython):
		return actors.Errorf(t.To, core.UserCodeLoad, "no process for its class can be made: %v, or register the class again", p.err)
	case p.err != nil:
		return actors.Errorf(t.To, core.UserCodeLoad, "no process for its class can be made: %v. Register it with the runtime_env that it needs", p.err)
	}
	return nil
}

// acquire returns the process with least to do; nil if none may be started now. If it has something, another one is
// started for later turns.
func (h *Hosts) acquire(t *actors.Type) (least *process) {
	h.mu.Lock()
	defer h.mu.Unlock()
	p := h.pools[t.CodeID]
	if p == nil {
		c := new(code)
		_ = json.Unmarshal(t.Code, c) // Types wrote it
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
		p.Reconcile(time.Now(), pool.Target{Start: 1, Backlog: all == 0, IdleTimeout: idleTimeout, LastIdleTimeout: idleTimeout})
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
	if p.End(time.Now(), 0); broken {
		p.Retire()
	}
}

// reconcileLoop lets time pass for a pool, until it has been empty for a while.
func (h *Hosts) reconcileLoop(id string, p *pool.Pool[*process]) {
	for used, done := time.Now(), false; !done && retry.Sleep(h.workload.Ctx, reconcileInterval); {
		h.mu.Lock()
		now := time.Now()
		p.Reconcile(now, pool.Target{Backlog: len(p.Ready) == 0, IdleTimeout: idleTimeout, LastIdleTimeout: idleTimeout})
		if len(p.Ready)+len(p.Starting) > 0 {
			used = now
		} else if done = now.Sub(used) > readyTimeout; done {
			delete(h.pools, id)
		}
		h.mu.Unlock()
	}
}

// Start implements pool.Host.
func (p *process) Start(ctx context.Context) (pool.Process, error) {
	defer close(p.ready)
	c := p.code
	p.worker, p.err = p.workers.StartPickled(ctx, pool.Spec{
		Tenant: core.Tenant(c.Tenant), CodePaths: c.Paths, Python: c.Python, Language: yr.Python, Module: hostModule, Class: hostClass, Args: []any{c.Pickle},
		Options: yr.InvokeOptions{
			CPU: c.CPU, Memory: c.Memory, Runtime: c.Runtime, RuntimeEnv: c.RuntimeEnv, Concurrency: maxTurns, Grace: time.Second,
			EnvVars: map[string]string{"YR_LAZY_THREADS": "1"}, // an actor that moves cannot wait for that many threads to start
		},
	})
	return p.worker, p.err
}

// Started implements pool.Host.
func (*process) Started(error) {}

// Retired implements pool.Host.
func (*process) Retired() {}

// Gone implements pool.Host.
func (*process) Gone(error) {}
