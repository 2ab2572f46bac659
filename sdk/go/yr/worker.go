package yr

// A worker's side of the session: which task starts when, and what a restarted daemon is told. See ../DESIGN.md.

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	core "yr/pkg/yr"
	"yr/sdk/go/session"
)

const (
	defaultGrace = 10 * time.Second // for the shutdown hook, if neither the node nor the options name a time
	lastCalls    = time.Second      // how long running methods may go on when their instance ends
)

// worker runs the tasks of this process. Its lock is taken after the arena's, and before the session's.
type worker struct {
	c        *Client
	ctx      context.Context       // has the client, and never ends
	progress *atomic.Uint64        // the last delivery that was started, on the progress page
	stop     chan *wirepb.Shutdown // holds the first request to stop

	// These are set before the first frame is read.
	assignment    wirepb.WorkerAssignment
	rawAssignment []byte
	concurrency   int

	hosted   atomic.Pointer[hosted] // nil until an instance is constructed
	arrivals atomic.Uint64          // counts the tasks, for an executor that polls

	mu           sync.Mutex
	startable    sync.Cond                 // executors wait for a task
	advanced     sync.Cond                 // generators wait for their callers, and the shutdown for running tasks
	symbols      map[uint32]*wirepb.Symbol // by the numbers of DEFINE
	queue        []*task                   // not started, in the order of delivery
	running      []*task
	executors    int    // goroutines that run tasks
	lastDelivery uint64 // the last one that was not given back
	yields       int    // unanswered YIELD and BLOCKED frames; tasks that arrive meanwhile were given back already
	waiting      int    // goroutines that wait for other calls
	results      recentResults

	isBlocked  bool // as the daemon was last told
	isRetired  bool // a function has panicked, so the worker wants no more tasks
	isResuming bool // the state has gone into a HELLO, and nothing is sent until the daemon has accepted it
	isStopping bool
}

// runWorker serves calls until the worker is told to stop. checkedProgram looks for its name.
//
//go:noinline
func runWorker() error {
	hello := session.Hello(core.RoleWorker, "", os.Getenv(tokenVariable))
	hello.WorkerId = []byte(os.Getenv(workerVariable))
	_, _ = os.Unsetenv(tokenVariable), os.Unsetenv(workerVariable) // child processes are no workers
	if err := session.ChooseEdition(hello, ""); err != nil {
		return err
	}
	page, progress, err := newProgressPage()
	if err != nil {
		return fmt.Errorf("make the progress page: %w", err)
	}
	hello.HasProgressPage = page != nil
	w := &worker{progress: progress, stop: make(chan *wirepb.Shutdown, 1), symbols: map[uint32]*wirepb.Symbol{}}
	w.startable.L, w.advanced.L = &w.mu, &w.mu
	hooks := &session.Worker{Page: page, State: w.state, Freed: w.freed}
	w.attach(newClient(session.Options{Node: &session.Local{}, Hello: hello, Worker: hooks}))
	terminated, _ := signal.NotifyContext(w.ctx, syscall.SIGTERM)
	if err := w.c.session.Open(w.ctx); err != nil {
		return fmt.Errorf("%w; if no node has started this process, unset %s", err, tokenVariable)
	}
	go w.c.objects.collectGarbage()
	select {
	case request := <-w.stop:
		return w.shutDown(request)
	case <-terminated.Done():
		return w.shutDown(&wirepb.Shutdown{GraceMs: w.assignment.GetOptions().GetGraceMs()})
	}
}

func (w *worker) attach(c *Client) {
	w.c, c.worker, w.ctx = c, w, context.WithValue(context.Background(), clientKey{}, c)
	c.useProgramValues()
	for frame, handler := range map[wire.Type]func(wire.Header, []byte) error{
		wire.Define: w.onDefine, wire.TaskType: w.onTask, wire.Taken: w.onTaken, wire.Cancel: w.onCancel,
		wire.Recall: w.onRecall, wire.Yielded: w.onYielded, wire.Shutdown: w.onShutdown,
	} {
		c.session.Handle(frame, func(h wire.Header, body []byte) {
			w.mu.Lock()
			defer w.mu.Unlock()
			if err := handler(h, body); err != nil {
				exit(err)
			}
		})
	}
	c.session.Joined(w.joined) // after the client has announced the objects inside the results
	c.session.Lost(func(cause error) {
		fmt.Fprintln(os.Stderr, cause)
		w.requestStop(&wirepb.Shutdown{GraceMs: -1})
	})
}

func (w *worker) isStateless() bool { return len(w.assignment.GetInstanceId()) == 0 }

// send writes frames, unless joined is going to repeat them; mu is held, as in the handlers below.
func (w *worker) send(frames []byte) {
	if !w.isResuming {
		w.c.session.Send(0, func(dst []byte) []byte { return append(dst, frames...) })
	}
}

func (w *worker) onDefine(h wire.Header, body []byte) error {
	f := &wirepb.Function{}
	err := wire.DecodeMessage(h.Type, body, f)
	w.symbols[f.GetNumber()] = f.GetSymbol()
	return err
}

// hot: once per call.
func (w *worker) onTask(h wire.Header, body []byte) error {
	if w.yields > 0 || w.isStopping {
		return nil
	}
	t, err := newTask(w, h, body)
	if err != nil {
		return err
	}
	w.queue, w.lastDelivery = append(w.queue, t), h.Corr
	w.arrivals.Add(1)
	if w.executors < min(w.concurrency, len(w.running)+len(w.queue)) {
		w.executors++
		go w.execute()
	}
	w.startable.Signal()
	return nil
}

func (w *worker) find(id []byte) *task {
	for _, tasks := range [][]*task{w.running, w.queue} {
		for _, t := range tasks {
			if string(t.ID[:]) == string(id) {
				return t
			}
		}
	}
	return nil
}

func (w *worker) onTaken(_ wire.Header, body []byte) error {
	id, count, err := wire.DecodeTaken(body)
	if t := w.find(id[:]); t != nil {
		t.taken = max(t.taken, count)
		if count >= wire.TakesAgain {
			t.ctx.cancel(context.Canceled)
		}
		w.advanced.Broadcast()
	}
	return err
}

func (w *worker) onCancel(h wire.Header, body []byte) error {
	m := &wirepb.Cancel{}
	err := wire.DecodeMessage(h.Type, body, m)
	for _, id := range m.GetIds() {
		if t := w.find(id); t != nil {
			t.ctx.cancel(context.Canceled)
		}
	}
	return err
}

func (w *worker) onRecall(wire.Header, []byte) error {
	w.giveBack(wire.Yield, wire.YieldRecalled)
	return nil
}

func (w *worker) onYielded(wire.Header, []byte) error {
	w.yields = max(0, w.yields-1)
	return nil
}

func (w *worker) onShutdown(h wire.Header, body []byte) error {
	request := &wirepb.Shutdown{}
	err := wire.DecodeMessage(h.Type, body, request)
	w.isStopping = true
	w.requestStop(request)
	return err
}

// dropQueue returns the last delivery that was started; mu is held.
func (w *worker) dropQueue() uint64 {
	if len(w.queue) > 0 {
		w.lastDelivery, w.queue = w.queue[0].delivery-1, nil
	}
	return w.lastDelivery
}

// giveBack returns the unstarted tasks to the daemon; mu is held.
func (w *worker) giveBack(frame wire.Type, reason int) {
	w.yields++
	w.send(wire.AppendU64(nil, frame, w.dropQueue(), reason))
}

// execute runs tasks until the process exits.
func (w *worker) execute() {
	defer func() { go w.execute() }() // a function has called runtime.Goexit
	for {
		w.next().run()
	}
}

// next waits for a task and marks it as started.
//
// hot: once per call.
func (w *worker) next() *task {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.queue)+len(w.running) == 0 {
		seen := w.arrivals.Load()
		w.mu.Unlock()
		w.c.session.Spin(func() bool { return w.arrivals.Load() != seen })
		w.mu.Lock()
	}
	for len(w.queue) == 0 || w.isStopping || len(w.running) > 0 && w.running[0].isConstructor() {
		w.startable.Wait()
	}
	t := w.queue[0]
	w.queue[0] = nil
	w.queue, w.running = w.queue[1:], append(w.running, t)
	w.progress.Store(t.delivery)
	w.reportBlocked()
	return t
}

// finish sends the result of a task.
//
// hot: once per call.
func (w *worker) finish(t *task, values []wire.Value, hasPanicked bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if hasPanicked && w.isStateless() && !w.isRetired { // it may have left locks held
		w.isRetired = true
		w.giveBack(wire.Yield, wire.YieldRetiring)
	}
	w.send(w.results.addResult(t, values))
	w.trimResults()
	w.running = slices.DeleteFunc(w.running, func(other *task) bool { return other == t })
	w.reportBlocked()
	if t.isConstructor() {
		w.hosted.Store(t.constructed)
		w.startable.Broadcast()
	}
	if w.isStopping {
		w.advanced.Broadcast()
	}
}

func (w *worker) trimResults() {
	if !w.isResuming { // otherwise the daemon waits for the results of all tasks that the HELLO has named
		w.results.trim()
	}
}

// countWaiting is called with 1 and -1 around a wait for other calls.
func (w *worker) countWaiting(change int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.waiting += change
	w.reportBlocked()
}

// reportBlocked lends the worker's CPU while all its tasks wait, so that the calls which they wait for can run.
func (w *worker) reportBlocked() {
	const noReason = -1
	isBlocked := len(w.running) > 0 && w.waiting >= len(w.running)
	switch {
	case isBlocked == w.isBlocked:
	case !isBlocked:
		w.send(wire.AppendEmpty(nil, wire.Unblocked, 0))
	case w.isStateless() && w.concurrency == 1:
		w.giveBack(wire.Blocked, noReason)
	default:
		w.send(wire.AppendU64(nil, wire.Blocked, wire.NoYield, noReason))
	}
	w.isBlocked = isBlocked
}

func (w *worker) freed(place core.Place) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.results.placed, place)
}

// state describes the worker to a restarted daemon, which delivers the unstarted tasks again.
func (w *worker) state() *wirepb.WorkerState {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.isResuming = true
	state := &wirepb.WorkerState{Assignment: w.rawAssignment, LastDelivery: w.dropQueue(), Finished: w.results.finishedCalls()}
	for _, t := range w.running {
		state.Running = append(state.Running, t.ID[:])
	}
	if w.hosted.Load() != nil {
		state.InstanceState = uint32(core.StateRunning)
	}
	return state
}

func (w *worker) joined(resumed bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if raw := w.c.session.Welcome().GetAssignment(); len(raw) > 0 {
		w.rawAssignment = raw
	}
	if !resumed {
		if err := wire.DecodeMessage(wire.Welcome, w.rawAssignment, &w.assignment); err != nil {
			exit(err)
		}
		options := w.assignment.GetOptions()
		w.concurrency = max(1, int(w.assignment.GetConcurrency()))
		w.c.own = ownCode{options.GetEnvVars()[programVariable], options.GetFunction(), options.GetHandler()}
		return
	}
	w.isResuming, w.isBlocked, w.yields = false, false, 0
	w.send(w.results.frames())
	w.reportBlocked()
	if w.isRetired {
		w.giveBack(wire.Yield, wire.YieldRetiring)
	}
}

func (w *worker) requestStop(request *wirepb.Shutdown) {
	select {
	case w.stop <- request:
	default:
	}
}

// shutDown ends the instance, or lets a canceled function return, within the grace period.
func (w *worker) shutDown(request *wirepb.Shutdown) error {
	grace := wire.Milliseconds(request.GetGraceMs())
	if grace < 0 || grace == 0 && w.isStateless() {
		grace = defaultGrace
	}
	limit := lastCalls
	if w.isStateless() {
		limit = grace
	}
	ctx, cancel := context.WithTimeout(w.ctx, grace)
	defer cancel()
	time.AfterFunc(grace+lastCalls, func() { exit(fmt.Errorf("it has not stopped within %s", grace)) }) // the daemon may be gone
	isIdle := w.awaitRunning(limit)
	var err error
	if h := w.hosted.Load(); h != nil {
		err = h.shutDown(ctx, request.GetSave() && isIdle)
	}
	ctx, cancel = context.WithTimeout(w.ctx, lastCalls)
	defer cancel()
	_ = w.c.session.Sync(ctx) // the last results may still be in the session's buffer
	return err
}

// awaitRunning starts no more tasks, and reports whether the running ones have ended in time.
func (w *worker) awaitRunning(limit time.Duration) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.isStopping = true
	isOverdue := false
	time.AfterFunc(limit, func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		isOverdue = true
		w.advanced.Broadcast()
	})
	for slices.ContainsFunc(w.running, w.isAwaited) && !isOverdue {
		w.advanced.Wait()
	}
	return len(w.running) == 0
}

// isAwaited reports whether a stopping worker waits for a task. A function runs again elsewhere, unless it was canceled.
func (w *worker) isAwaited(t *task) bool { return !w.isStateless() || t.ctx.Err() != nil }
