package sim

// A worker process: it speaks the frames of pkg/wire/PROTOCOL.md, and resumes its session after a crash of the daemon as the SDKs do.

import (
	"bufio"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"yr/agent/launch"
	"yr/pkg/portable"
	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
	"yr/workloads/tasks"
)

const (
	maxStartTime  = 300 * time.Millisecond // of a Python process that imports its code
	longestWork   = 3 * time.Second
	resumeTimeout = 30 * time.Second
	keptResults   = 64
)

var errRejected = errors.New("the daemon has rejected the worker")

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
	unpacked string             // the copy of its package; guarded by the parent's lock
	leased   chan *wirepb.Lease // responses to LEASE

	mu          sync.Mutex
	conn        net.Conn // nil while there is no session
	welcome     *wirepb.Welcome
	assignment  []byte
	concurrency int
	symbols     map[uint32]*wirepb.Symbol
	instance    object
	queue       []*delivery // not started
	running     [][]byte    // IDs
	lastStarted uint64
	yielding    bool
	generators  map[yr.ID]chan uint64 // the TAKEN frames for each running one
	slabs       []*wirepb.Lease
	results     [][]byte // the last frames, which are sent again on resuming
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
	w.leased = make(chan *wirepb.Lease, 16)
	sleep(w.ctx, w.net.random.between(time.Millisecond, maxStartTime))
	for lost := time.Now(); time.Since(lost) < resumeTimeout; {
		frames, err := w.join()
		if err == nil {
			err = w.serve(frames)
			lost = time.Now()
		}
		if errors.Is(err, errRejected) || w.welcome == nil || !sleep(w.ctx, 20*time.Millisecond) {
			return
		}
	}
}

// join opens the session, or resumes it.
func (w *worker) join() (*bufio.Reader, error) {
	conn, err := w.dial(w.ctx, "unix", w.socket)
	if err != nil {
		return nil, err
	}
	hello := &wirepb.Hello{Role: uint32(yr.RoleWorker), Language: "python", Pid: int64(w.pid), WorkerId: w.spec.Worker[:], Token: w.spec.Token}
	w.mu.Lock()
	w.conn, w.queue, w.yielding = nil, nil, false
	if w.welcome != nil {
		hello.Prefix, hello.ResumeToken, hello.Job = w.welcome.GetPrefix(), w.welcome.GetResumeToken(), w.welcome.GetJob()
		hello.Leases = slices.Clone(w.slabs)
		hello.Worker = &wirepb.WorkerState{Assignment: w.assignment, Running: slices.Clone(w.running), LastDelivery: w.lastStarted}
		if w.instance != nil {
			hello.Worker.InstanceState = uint32(yr.StateRunning)
		}
	}
	w.mu.Unlock()
	_, _ = conn.Write(wire.AppendHello(nil, wire.OldestVersion, wire.Version, hello))
	_ = conn.SetReadDeadline(time.Now().Add(resumeTimeout))
	frames := bufio.NewReader(conn)
	_, body, err := nextFrame(frames)
	if err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	_ = conn.SetReadDeadline(time.Time{})

	w.mu.Lock()
	defer w.mu.Unlock()
	w.conn, w.welcome = conn, &wirepb.Welcome{}
	check(wire.DecodeMessage(wire.Welcome, body, w.welcome))
	if w.welcome.GetResumed() {
		w.send(wire.AppendEmpty(slices.Concat(w.results...), wire.Announced, 0))
		return frames, nil
	}
	var a wirepb.WorkerAssignment
	w.assignment = w.welcome.GetAssignment()
	check(proto.Unmarshal(w.assignment, &a))
	w.concurrency = max(1, int(a.GetConcurrency()))
	return frames, nil
}

func nextFrame(r *bufio.Reader) (h wire.Header, body []byte, err error) {
	head, err := r.Peek(wire.HeaderLen)
	if err != nil {
		return h, nil, err
	}
	frame := make([]byte, wire.HeaderLen+binary.LittleEndian.Uint32(head))
	if _, err := io.ReadFull(r, frame); err != nil {
		return h, nil, err
	}
	if h, body, _, err = wire.Next(frame); h.Type == wire.Reject {
		err = errRejected
	}
	return h, body, err
}

func (w *worker) serve(frames *bufio.Reader) error {
	defer w.conn.Close()
	for {
		h, body, err := nextFrame(frames)
		if err != nil {
			return err
		}
		w.mu.Lock()
		w.handle(h, body)
		w.mu.Unlock()
	}
}

func (w *worker) handle(h wire.Header, body []byte) {
	switch h.Type {
	case wire.Define:
		var f wirepb.Function
		check(wire.DecodeMessage(h.Type, body, &f))
		w.symbols[f.GetNumber()] = f.GetSymbol()
	case wire.TaskType:
		task, values, encodedTail, err := wire.DecodeTask(body)
		check(err)
		var tail wire.Tail
		check(wire.DecodeTail(encodedTail, &tail))
		if !w.yielding {
			w.queue = append(w.queue, &delivery{h, task, w.symbols[task.Target], values, tail.Window})
			w.startNext()
		}
	case wire.Taken:
		w.handleTaken(body)
	case wire.Leased:
		w.handleLeased(body)
	case wire.Freed:
		w.handleFreed(body)
	case wire.Recall:
		w.queue, w.yielding = nil, true
		w.send(wire.AppendU64(nil, wire.Yield, w.lastStarted, wire.YieldRecalled))
	case wire.Yielded:
		w.yielding = false
	case wire.Ping:
		w.send(wire.AppendEmpty(nil, wire.Pong, h.Corr))
	case wire.Shutdown: // a method that runs has a second to end
		w.queue = nil
		time.AfterFunc(time.Duration(min(len(w.running), 1))*time.Second, w.end)
	}
}

func (w *worker) send(frames []byte) {
	if w.conn != nil {
		_, _ = w.conn.Write(frames) // the reader notices a broken connection
	}
}

func (w *worker) sendResult(frame []byte) {
	w.results = append(w.results[max(0, len(w.results)-keptResults):], frame)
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
	if d.Flags&wire.Construct != 0 {
		instance = w.construct(d.symbol.GetModule(), args)
	} else {
		value, err := w.invoke(d, instance, args)
		if err != nil {
			value = wire.Value{Kind: wire.Failed, Code: yr.CodeOf(err), Data: []byte(err.Error())}
		}
		values = []wire.Value{value}
	}

	w.mu.Lock()
	defer w.mu.Unlock()
	result := wire.AppendResult(nil, d.Corr, d.ID, values)
	w.instance = instance
	delete(w.generators, d.ID)
	w.running = slices.DeleteFunc(w.running, func(id []byte) bool { return yr.ID(id) == d.ID })
	w.sendResult(result)
	w.startNext()
}

// invoke runs a method, or a function if target is nil.
func (w *worker) invoke(d *delivery, target object, args arguments) (wire.Value, error) {
	for i := range d.values {
		serialized, err := w.read(&d.values[i])
		if err != nil {
			return wire.Value{}, err
		}
		content, _ := portable.Bytes(serialized) // the caller notices damage by the result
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
	return w.write(d.ID, data)
}

// construct makes the class of a Python module.
func (w *worker) construct(module string, args arguments) object {
	switch module {
	case "yr._tasks.host":
		if f := argument[tasks.Function](args, 0); f.Environment.Entry != "" {
			return &releasedTaskHost{w, newClient(w.process), f.Queue}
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
