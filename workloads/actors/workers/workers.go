// Package workers is what actors use of their node as an ordinary Go client: instances that host
// the classes of yr.actors, and streams that repeat topics.
package workers

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"slices"
	"sync"
	"time"

	core "yr/pkg/yr"
	"yr/sdk/go/session"
	"yr/sdk/go/yr"
	"yr/workloads/actors"
)

const (
	hostModule, hostClass = "yr.actors._host", "Host"

	maxTurns       = 1000 // at once in one process
	idleTime       = 10 * time.Second
	roomTimeout    = time.Second // after which idle processes give their room
	installTimeout = 30 * time.Minute
)

// Hosts are the processes that run classes for this node's actors. New, Close.
type Hosts struct {
	node    session.Node
	life    context.Context
	end     context.CancelFunc
	working sync.WaitGroup

	mu        sync.Mutex
	processes map[string][]*process // that take turns, by the id of their code
}

type process struct {
	id   string
	most int // of its code
	stop context.CancelFunc

	ready    chan struct{} // closed when one of the next two is set
	instance *yr.Instance
	err      error

	running int
	retired bool
	used    time.Time
}

// outcome is what the host answers. States, results and payloads are JSON.
type outcome struct {
	State      []byte `json:"state"`
	Result     []byte `json:"result"`
	Checkpoint bool   `json:"checkpoint"`
	Effects    []struct {
		System  string  `json:"system"`
		Name    string  `json:"name"`
		Topic   string  `json:"topic"`
		Action  string  `json:"action"`
		Payload []byte  `json:"payload"`
		Delay   float64 `json:"delay"`
	} `json:"effects"`
	Code  int32  `json:"code"`
	Error string `json:"error"`
}

// New makes Hosts without processes.
func New(node session.Node) *Hosts {
	h := &Hosts{node: node, processes: map[string][]*process{}}
	h.life, h.end = context.WithCancel(context.Background())
	return h
}

// Close ends all processes.
func (h *Hosts) Close(context.Context) error {
	h.end()
	h.working.Wait()
	return nil
}

// Run implements actors.Host.
func (h *Hosts) Run(ctx context.Context, t *actors.Turn) (out actors.Outcome, _ error) {
	if kind := t.Payload.Type; kind != actors.JSON && kind != actors.Nothing && kind != "" {
		return out, actors.Errorf(t.To, core.ParamInvalid, "it takes JSON, and was sent a %.80q", kind)
	}
	limit := time.Until(t.Deadline)
	p, broken := h.take(t.Type), false
	defer func() { h.give(p, broken) }()
	if err := p.await(ctx, t); err != nil {
		return out, err
	}
	ctx, cancel := context.WithTimeout(ctx, limit) // the start of a process is not the action's time
	defer cancel()
	ref := p.instance.Call(context.WithoutCancel(ctx), "run", t.Type.Name, t.To.Name, t.Action, t.State.Data, t.Payload.Data, t.Topic != "")
	defer ref.Release()
	o, err := yr.Get[outcome](ctx, ref)
	switch broken = err != nil; {
	case broken && ctx.Err() != nil:
		return out, actors.Errorf(t.To, core.DeadlineExceeded, "%s took longer than values.actors.timeout_seconds; the state is as before", t.Action)
	case broken:
		return out, actors.Errorf(t.To, core.WorkerLost, "its process ended while %s ran (%s); the state is as before. See `yr logs %s`", t.Action, core.Reason(err), p.instance.ID())
	case o.Code != 0:
		return out, actors.Errorf(t.To, core.Code(o.Code), "%s", o.Error)
	}
	out = actors.Outcome{State: actors.State{Value: inJSON(o.State)}, Result: inJSON(o.Result), Checkpoint: o.Checkpoint}
	now := time.Now()
	for _, e := range o.Effects {
		m := actors.Message{To: core.Actor{System: e.System, Name: e.Name}, Topic: e.Topic, Action: e.Action, Payload: inJSON(e.Payload), Caller: t.To}
		if e.Delay > 0 {
			m.Due = now.Add(seconds(e.Delay))
		}
		out.Effects = append(out.Effects, m)
	}
	return out, nil
}

func inJSON(text []byte) actors.Value { return actors.Value{Type: actors.JSON, Data: text} }

func (p *process) await(ctx context.Context, t *actors.Turn) error {
	select {
	case <-p.ready:
	case <-ctx.Done():
		return actors.ErrBusy
	case <-time.After(5 * roomTimeout):
		return actors.ErrBusy
	}
	switch {
	case errors.Is(p.err, yr.ResourceNotEnough), p.err == nil && p.instance.Err() != nil:
		return actors.ErrBusy
	case p.err != nil:
		return actors.Errorf(t.To, core.UserCodeLoad, "no process for its class can be made: %v. Register it with the runtime_env that it needs", p.err)
	}
	return nil
}

// take returns the process with least to do. If that has something, another one is started for later turns.
func (h *Hosts) take(t *actors.Type) *process {
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(h.processes[t.CodeID]) == 0 {
		h.start(t)
	}
	all := h.processes[t.CodeID]
	least := all[0]
	for _, p := range all {
		if p.instance != nil && p.running < least.running {
			least = p
		}
	}
	if least.running > 0 && len(all) < least.most {
		h.start(t)
	}
	least.running++
	return least
}

func (h *Hosts) give(p *process, broken bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	p.running--
	if p.used = time.Now(); broken || p.retired {
		h.retire(p)
	}
}

// retire has a process take no more turns, and ends it when it has none.
func (h *Hosts) retire(p *process) {
	p.retired = true
	if h.processes[p.id] = slices.DeleteFunc(h.processes[p.id], func(other *process) bool { return other == p }); len(h.processes[p.id]) == 0 {
		delete(h.processes, p.id)
	}
	if p.running == 0 {
		p.stop()
	}
}

func (h *Hosts) start(t *actors.Type) {
	var c code
	_ = json.Unmarshal(t.Code, &c) // Types wrote it
	ctx, stop := context.WithCancel(h.life)
	p := &process{id: t.CodeID, most: c.Processes, stop: stop, ready: make(chan struct{}), used: time.Now()}
	h.processes[p.id] = append(h.processes[p.id], p)
	h.working.Go(func() {
		if _, err := os.Stat(c.Python); err != nil {
			c.Python = ""
		}
		var in *yr.Instance
		client, err := yr.Open(ctx, yr.Options{Node: h.node, Tenant: c.Tenant, CodePaths: c.Paths, Python: c.Python})
		if err == nil {
			defer client.Close()
			in, err = create(ctx, client, &c)
		}
		if h.started(p, in, err); err == nil {
			h.watch(ctx, p)
		}
	})
}

func create(ctx context.Context, client *yr.Client, c *code) (*yr.Instance, error) {
	ctx, cancel := context.WithTimeout(ctx, installTimeout)
	defer cancel()
	return client.Class(hostModule, hostClass).With(yr.InvokeOptions{
		CPU: c.CPU, Memory: c.Memory, Runtime: c.Runtime, RuntimeEnv: c.RuntimeEnv, Concurrency: maxTurns, ScheduleTimeout: roomTimeout, Grace: time.Second,
	}).Create(ctx, c.Pickle)
}

func (h *Hosts) started(p *process, in *yr.Instance, err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	p.instance, p.err = in, err
	if close(p.ready); err != nil {
		h.retire(p)
	}
	if !errors.Is(err, yr.ResourceNotEnough) || len(h.processes[p.id]) > 0 {
		return
	}
	var oldest *process
	for _, all := range h.processes {
		for _, other := range all {
			if other.running == 0 && other.instance != nil && (oldest == nil || other.used.Before(oldest.used)) {
				oldest = other
			}
		}
	}
	if oldest != nil {
		h.retire(oldest)
	}
}

// watch returns when a process is to end. One that has died or rests is retired.
func (h *Hosts) watch(ctx context.Context, p *process) {
	for died := p.instance.Done(); ; {
		select {
		case <-ctx.Done():
			return
		case <-died:
			died = nil
		case <-time.After(idleTime / 4):
		}
		h.mu.Lock()
		if died == nil || p.running == 0 && time.Since(p.used) > idleTime {
			h.retire(p)
		}
		h.mu.Unlock()
	}
}
