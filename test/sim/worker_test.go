package sim

// A worker process. Its session is that of the Go SDK, which connects, resumes after a crash of the daemon, and leases
// and returns shared memory. This file decides which task starts when, as sdk/go/yr/worker.go does.

import (
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"yr/agent/launch"
	"yr/pkg/edition"
	"yr/pkg/portable"
	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
	"yr/sdk/go/session"
	"yr/workloads/tasks"
)

const (
	maxStartTime = 300 * time.Millisecond // of a Python process that imports its code
	longestWork  = 3 * time.Second
	keptResults  = 64   // inline ones
	keptFinished = 1024 // as the protocol demands
)

// object is the instance that a worker hosts.
type object interface {
	call(method string, args arguments) any
}

type worker struct {
	*process
	node     *node
	spec     launch.Spec
	pid      int
	socket   string
	unpacked string // the copy of its package; guarded by the parent's lock
	session  *session.Session

	mu          sync.Mutex // is taken after the lock of the session's slabs
	resuming    bool       // a HELLO has the worker's state, and nothing is sent until the daemon has accepted it
	assignment  []byte
	concurrency int
	symbols     map[uint32]*wirepb.Symbol
	instance    object
	queue       []*delivery // not started
	running     [][]byte    // IDs
	finished    [][]byte    // likewise; their results may have been dropped
	lastStarted uint64
	yielding    bool
	generators  map[yr.ID]chan uint64 // the TAKEN frames for each running one
	results     []keptResult          // they are sent again on resuming
}

// keptResult is the frame of a recent result or item. One in shared memory is kept until its place is freed.
type keptResult struct {
	frame []byte
	place yr.Place // zero for an inline value
}

type delivery struct {
	wire.Header
	wire.Task
	symbol *wirepb.Symbol
	values []wire.Value // of the arguments that are objects
	window uint32       // of a generator
}

func (w *worker) run() {
	defer w.end()
	w.symbols = map[uint32]*wirepb.Symbol{}
	w.generators = map[yr.ID]chan uint64{}
	w.session = session.New(session.Options{
		Node: workersNode{&program{process: w.process, node: w.node, socket: w.socket}},
		Hello: &wirepb.Hello{
			Role: uint32(yr.RoleWorker), Language: "python", Pid: int64(w.pid), WorkerId: w.spec.Worker[:],
			Token: w.spec.Token, Edition: w.spec.Env[edition.Variable],
		},
		Worker: &session.Worker{State: w.state, Freed: w.freed},
	})
	for _, frame := range []wire.Type{
		wire.Define, wire.TaskType, wire.Taken, wire.Evict, wire.Recall, wire.Yielded, wire.Shutdown,
	} {
		w.session.Handle(frame, w.handle)
	}
	w.session.Joined(w.joined)
	w.session.Lost(func(error) { w.end() })
	sleep(w.ctx, w.net.random.between(time.Millisecond, maxStartTime))
	if w.session.Open(w.ctx) == nil {
		<-w.ctx.Done()
		w.session.Close()
	}
}

// state describes the worker to a restarted daemon, which delivers the unstarted tasks again.
func (w *worker) state() *wirepb.WorkerState {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.resuming, w.queue, w.yielding = true, nil, false
	state := &wirepb.WorkerState{
		Assignment: w.assignment, Running: slices.Clone(w.running), Finished: slices.Clone(w.finished), LastDelivery: w.lastStarted,
	}
	if w.instance != nil {
		state.InstanceState = uint32(yr.StateRunning)
	}
	return state
}

func (w *worker) joined(resumed bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.resuming = false
	w.send(wire.AppendIDs(nil, wire.Evicted, 0, nil)) // says that the worker answers EVICT
	if resumed {
		for _, r := range w.results {
			w.send(r.frame)
		}
		return
	}
	var a wirepb.WorkerAssignment
	w.assignment = w.session.Welcome().GetAssignment()
	check(proto.Unmarshal(w.assignment, &a))
	w.concurrency = max(1, int(a.GetConcurrency()))
}

func (w *worker) handle(h wire.Header, body []byte) {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch h.Type {
	case wire.Define:
		var f wirepb.Function
		check(wire.DecodeMessage(h.Type, body, &f))
		w.symbols[f.GetNumber()] = f.GetSymbol()
	case wire.TaskType:
		task, values, encodedTail, err := wire.DecodeTask(slices.Clone(body)) // the session reuses its buffer
		check(err)
		var tail wire.Tail
		check(wire.DecodeTail(encodedTail, &tail))
		if !w.yielding {
			w.queue = append(w.queue, &delivery{h, task, w.symbols[task.Target], values, tail.Window})
			w.startNext()
		}
	case wire.Taken:
		w.handleTaken(body)
	case wire.Evict: // the worker refers to no object but the arguments that it is reading
		w.send(wire.AppendIDs(nil, wire.Evicted, h.Corr, nil))
	case wire.Recall:
		w.queue, w.yielding = nil, true
		w.send(wire.AppendU64(nil, wire.Yield, w.lastStarted, wire.YieldRecalled))
	case wire.Yielded:
		w.yielding = false
	case wire.Shutdown: // a method that runs has a second to end
		w.queue = nil
		time.AfterFunc(time.Duration(min(len(w.running), 1))*time.Second, w.end)
	}
}

func (w *worker) send(frames []byte) {
	if !w.resuming {
		w.session.Send(0, func(dst []byte) []byte { return append(dst, frames...) })
	}
}

func (w *worker) sendResult(frame []byte, r result) {
	defer r.published()
	w.results = append(w.results, keptResult{frame, r.Place})
	if older := len(w.results) - keptResults; older > 0 && !w.resuming {
		placed := slices.DeleteFunc(w.results[:older], func(r keptResult) bool { return r.place.Length == 0 })
		w.results = append(placed, w.results[older:]...)
	}
	w.send(frame)
}

func (w *worker) startNext() {
	for len(w.queue) > 0 && len(w.running) < w.concurrency && !w.ended() {
		d := w.queue[0]
		w.queue, w.running, w.lastStarted = w.queue[1:], append(w.running, d.ID[:]), d.Corr
		go w.execute(d, w.instance)
	}
}

func (w *worker) execute(d *delivery, instance object) {
	var args arguments
	if len(d.Args) > 0 && len(d.values) == 0 { // a call takes either plain arguments or objects
		check(portable.DecodeSerialized(d.Args, (*[]any)(&args), nil))
	}
	var values []wire.Value
	var r result
	if d.Flags&wire.Construct != 0 {
		instance = w.construct(d.symbol.GetModule(), args)
	} else {
		var err error
		if r, err = w.invoke(d, instance, args); err != nil {
			r.Value = wire.Value{Kind: wire.Failed, Code: yr.CodeOf(err), Data: []byte(err.Error())}
		}
		values = []wire.Value{r.Value}
	}

	w.mu.Lock()
	defer w.mu.Unlock()
	w.instance = instance
	delete(w.generators, d.ID)
	w.running = slices.DeleteFunc(w.running, func(id []byte) bool { return yr.ID(id) == d.ID })
	w.finished = append(w.finished[max(0, len(w.finished)+1-keptFinished):], d.ID[:])
	w.sendResult(wire.AppendResult(nil, d.Corr, d.ID, values), r)
	w.startNext()
}

// invoke runs a method, or a function if target is nil.
func (w *worker) invoke(d *delivery, target object, args arguments) (result, error) {
	for i := range d.values {
		serialized, err := w.read(&d.values[i])
		if err != nil {
			return result{}, err
		}
		content, err := portable.Bytes(serialized)
		if err != nil { // the caller notices the damage by the result
			w.node.cluster.tracef("an argument at %+v on %s begins with %.32x", d.values[i].Place, w.node.name, serialized)
		}
		args = append(args, content)
	}
	if d.Flags&wire.Items != 0 {
		return w.generate(d, args)
	}
	method := string(d.Method)
	if target == nil {
		method, target = d.symbol.GetName(), functions{w}
	}
	data, err := portable.AppendSerialized(nil, target.call(method, args), nil)
	check(err)
	return w.write(data)
}

// construct makes the class of a Python module.
func (w *worker) construct(module string, args arguments) object {
	switch module {
	case "yr._tasks.host":
		if f := argument[tasks.Function](args, 0); f.Environment.Entry != "" && !isLedger(f.Environment.Entry) {
			return &releasedTaskHost{w, w.newClient(), f.Queue}
		}
		return newTaskHost(w, args)
	case "yr._release.loader":
		return releaseLoader{}
	case "yr._job_driver":
		return jobDriver{w}
	case "yr.actors._host":
		return actorHost{w}
	case "recoverable":
		return newVisitor(w, argument[int](args, 0))
	case "yr._service.host":
		return serviceHost{w}
	}
	return &counter{worker: w}
}

// work takes a short time, and now and then a long one.
func (w *worker) work() {
	longest := 5 * time.Millisecond
	if s := w.node.cluster; s.slowWork.Load() || !s.quickWork.Load() && w.net.random.intN(10) == 0 {
		longest = longestWork
	}
	sleep(w.ctx, w.net.random.between(0, longest))
}

type arguments []any

// argument returns one of them as a T.
func argument[T any](args arguments, i int) (value T) {
	encoded, err := portable.Append(nil, args[i], nil)
	check(err)
	check(portable.Decode(encoded, &value, nil))
	return value
}
