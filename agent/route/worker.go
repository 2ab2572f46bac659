package route

import (
	"fmt"
	"os"
	"slices"
	"time"

	"yr/agent/dispatch"
	"yr/agent/groups"
	"yr/agent/launch"
	"yr/pkg/wire"
	"yr/pkg/yr"
	"yr/scheduler"
	"yr/store"
)

// worker is a process that hosts user code: for a pool, or for one instance.
type worker struct {
	id     yr.ID
	token  string
	job    *job
	pool   *pool          // or
	in     *instance      // the instance it hosts
	plan   scheduler.Plan // what it took from the node, until it is gone
	bundle groups.Bundle  // of a resource group, that it runs in; zero: none
	chosen bool           // the leader has said that it goes here

	// A worker that another node runs for this one: session is nil.
	host   *neighbour
	number uint32       // its number on the link
	need   yr.Resources // what it takes there
	joined bool         // it has connected there
	relay  *relay       // or: what this node knows of a worker that it runs for another one

	pid     int
	session *Session // nil: not connected yet, or no more
	home    yr.ID    // the session that it is, or was
	page    *os.File // progress page; nil if it sent none
	born    time.Time

	load       dispatch.Load[*call]
	lastFn     *function       // of the last result
	defined    map[uint32]bool // functions it was sent
	blockedAt  time.Time       // zero: not blocked
	cpuLent    yr.Milli        // its CPU share that is in use by others
	noYield    bool
	recalled   bool      // RECALL sent, YIELD not seen
	stopped    []uint64  // deliveries that end its process if it is at one of them when it yields
	stopBy     time.Time // if it has not yielded by then, its progress page decides
	endCode    yr.Code   // what calls of its instance end with; 0: InstanceExited
	retiring   bool      // takes no more tasks, ends when its results are in
	ending     string    // killed or told to end by us: why
	killAt     time.Time // it was told to end: its grace ends then
	moves      bool      // its node is being left: that is no restart of its instance
	waitsFor   string    // before it can start, for people
	idleSince  time.Time
	idleTime   time.Duration // of a pool: after which it ends; 0: it has had no result
	exit       *launch.Exit
	everJoined bool
	resumed    bool // of a pool: it runs something since before a restart of the daemon, and takes no more until that has ended
	unbuilt    bool // resumed, and nobody told it to build its instance

	lastStarted uint64 // of a remote one that is gone: the last delivery that it began
	startKnown  bool
	leftAt      time.Time
}

// room is the load of a worker that runs so many tasks at once.
func room(concurrency uint32) dispatch.Load[*call] {
	return dispatch.Load[*call]{Room: max(1, int(concurrency))}
}

// Load is what the worker was sent.
func (w *worker) Load() *dispatch.Load[*call] { return &w.load }

// Open reports whether the worker may be sent tasks at all.
func (w *worker) Open() bool {
	return w.connected() && !w.resumed && !w.retiring && w.ending == "" && !w.recalled && (w.blockedAt.IsZero() || w.noYield)
}

// current is the call that the worker runs, as far as order tells.
func (w *worker) current() *call {
	if w.relay != nil {
		return w.relay.current()
	}
	return w.load.Current()
}

// started is the last delivery that the worker began, read from its progress page.
func (w *worker) started() (uint64, bool) {
	if w.host != nil {
		return w.lastStarted, w.startKnown
	}
	if w.page == nil {
		return 0, false
	}
	var b [8]byte
	if n, err := w.page.ReadAt(b[:], 0); err != nil || n < 8 {
		return 0, false
	}
	var v uint64
	for i := 7; i >= 0; i-- {
		v = v<<8 | uint64(b[i])
	}
	return v, true
}

// deliver sends a call to a worker.
//
// hot: once per call.
func (r *Router) deliver(w *worker, c *call) {
	c.state, c.worker, c.delivery = callRunning, w, w.load.Send(c, c.estimate(), r.now)
	t := wire.Task{ID: c.id, NVals: c.nvals, Returns: c.returns, Method: c.method, Args: c.args}
	if c.fn != nil {
		t.Target = c.fn.number
		if !w.defined[t.Target] {
			w.defined[t.Target] = true
			m := r.definition(c.fn.code, t.Target, c.fn.initializer, w)
			w.send(func(dst []byte) []byte { return wire.AppendMessage(dst, wire.Define, 0, m) })
		}
	}
	w.sendDepth(c.depth, func(dst []byte) []byte {
		dst, at := wire.AppendTask(dst, c.flags(), c.delivery, &t)
		for i := range c.nvals {
			dst = r.appendDependency(dst, c.deps.At(i), w)
		}
		tail := wire.Tail{Attempt: c.attempt, Trace: c.trace, Span: c.span.send(r.now)}
		if !c.deadline.IsZero() {
			tail.Deadline = uint64(c.deadline.UnixMicro())
		}
		return wire.EndTask(dst, at, &t, &tail)
	})
}

// appendDependency appends the value of a dependency; the call holds it.
func (r *Router) appendDependency(dst []byte, id yr.ID, w *worker) []byte {
	var v wire.Value
	if n := r.names.Get(id); n != nil && n.State != store.Pending {
		if w.host != nil {
			v = r.valueFor(w.host, n)
		} else {
			v = r.wireValue(n)
		}
	} else {
		v = errorValue(yr.E("argument "+id.String(), yr.ObjectNotFound, "it was lost when the node's daemon was restarted"))
	}
	return wire.AppendValue(dst, &v, true)
}

// estimate is how long the call is thought to run; unknown counts as the window,
// so that nothing is queued behind it.
func (c *call) estimate() time.Duration {
	if c.fn != nil && c.fn.estimate > 0 {
		return c.fn.estimate
	}
	if c.in != nil && c.in.estimate > 0 {
		return c.in.estimate
	}
	return dispatch.Window
}

// result takes a RESULT frame of a worker.
//
// hot: once per call.
func (s *Session) result(h wire.Header, body []byte) error {
	if h.Flags&wire.Item != 0 {
		return s.item(h.Corr, body)
	}
	id, values, _, err := wire.DecodeResult(body, s.scratch[:0])
	if err != nil {
		return err
	}
	s.scratch = values[:0]
	w := s.worker
	switch {
	case w == nil:
		return yr.E("result", yr.FrameMalformed, "this session is not a worker")
	case w.relay != nil:
		s.r.relayResult(w, h.Corr, id, values)
	default:
		s.r.result(w, h.Corr, id, values, s)
	}
	return nil
}

// result takes the outcome of a task. maker is whose memory the values lie in.
//
// hot: once per call.
func (r *Router) result(w *worker, number uint64, id yr.ID, values []wire.Value, maker *Session) {
	c, ok := w.load.Take(number)
	if !ok {
		if !r.recoveredResult(w, id, values, maker) {
			r.discard(id, values, maker) // the task was given back, or this is a repetition
		}
		return
	}
	w.lastFn = nil
	if c != nil {
		w.lastFn = c.fn
	}
	if w.in != nil && w.in.constructing(number) {
		r.constructed(w.in, values)
		return
	}
	if c == nil || c.state != callRunning || c.worker != w {
		r.discard(id, values, maker)
		return
	}
	failed := len(values) == 1 && values[0].Kind == wire.Failed
	if failed && r.retry(c) {
		return
	}
	r.complete(c, values, maker)
}

// settled closes the books on a chunk of results: how long the calls took, and
// what the worker does next.
func (r *Router) settled(w *worker, results int) {
	if w.idleTime == 0 {
		r.weigh(w)
	}
	if w.load.Len() == 0 {
		w.idleSince = r.now
	}
	took := w.load.Answered(results, r.now)
	if w.pool != nil {
		if f := w.lastFn; f != nil {
			f.estimate = dispatch.Average(f.estimate, took)
		}
		if w.retiring && w.load.Len() == 0 {
			r.endWorker(w, "it ran a function that raised, or its node is being drained")
			return
		}
		if w.pool.queue.Len() > 0 {
			r.dispatch(w.pool)
		} else if w.load.Len() == 0 {
			r.hungry = r.hungry || r.starved()
		}
		return
	}
	w.in.estimate = dispatch.Average(w.in.estimate, took)
	r.saveIfIdle(w.in)
	r.pump(w.in)
}

// blocked is told that a worker waits inside a task.
func (r *Router) blocked(w *worker, after uint64) {
	w.blockedAt = r.now
	w.noYield = after == wire.NoYield
	if !w.noYield {
		r.takeBack(w, after)
	}
	if r.starved() {
		r.soon()
	}
}

// takeBack returns every task beyond a delivery to its queue.
func (r *Router) takeBack(w *worker, after uint64) {
	w.send(func(dst []byte) []byte { return wire.AppendEmpty(dst, wire.Yielded, 0) })
	r.requeueAll(w, w.load.After(after))
	r.stopAt(w, after)
}

// requeueAll sends deliveries back, first in front.
func (r *Router) requeueAll(w *worker, list []dispatch.Task[*call]) {
	for i := len(list) - 1; i >= 0; i-- {
		if c := list[i].Call; c != nil && c.state == callRunning && c.worker == w {
			r.requeue(c)
		}
	}
}

// lend gives the CPU share of a blocked worker to others.
func (r *Router) lend(w *worker) {
	name := w.cpu()
	w.cpuLent = w.plan.Take[name]
	r.free[name] += w.cpuLent
	r.hungry = true
}

// cpu is what the CPU is called that a worker takes: a bundle has names of its own.
func (w *worker) cpu() string {
	if w.bundle.Group.IsZero() {
		return yr.CPU
	}
	return yr.CPU + "@" + scheduler.BundleName(w.bundle.Group.String(), w.bundle.Index)
}

// reclaimCPU takes the CPU share of a worker back from others; below zero while they
// still use it.
func (r *Router) reclaimCPU(w *worker) {
	if w.cpuLent != 0 {
		r.free[w.cpu()] -= w.cpuLent
		w.cpuLent = 0
	}
}

func (r *Router) unblocked(w *worker) {
	w.blockedAt = time.Time{}
	w.noYield = false
	w.load.Begins(r.now)
	r.reclaimCPU(w)
}

// recall asks a worker for the tasks that it has not started.
func (r *Router) recall(w *worker) {
	if w.recalled || w.in != nil || w.load.Room > 1 || !w.connected() {
		return
	}
	w.recalled = true
	w.send(func(dst []byte) []byte { return wire.AppendEmpty(dst, wire.Recall, 0) })
}

// yielded takes the answer to RECALL, or the farewell of a worker.
func (r *Router) yielded(w *worker, after uint64, reason uint8) {
	if w.in != nil {
		return
	}
	w.recalled = false
	r.takeBack(w, after)
	if reason == wire.YieldRetiring {
		w.retiring = true
		if w.load.Len() == 0 {
			r.endWorker(w, "it ran a function that raised")
		}
	}
}

// tickWorker does what time brings about for one worker and says when to look
// again.
func (r *Router) tickWorker(w *worker) time.Duration {
	if !w.killAt.IsZero() && r.now.After(w.killAt) {
		w.killAt = time.Time{}
		r.killProcess(w)
	}
	if len(w.stopped) > 0 && r.now.After(w.stopBy) {
		if started, known := w.started(); known && slices.Contains(w.stopped, started) {
			r.stopAt(w, started)
		}
	}
	if w.relay != nil {
		return r.tickRelay(w)
	}
	if w.host != nil && !w.joined {
		return r.tickRequested(w)
	}
	if w.host == nil && w.session == nil {
		if w.everJoined && w.exit == nil && r.now.Sub(w.leftAt) > hangUp {
			r.endWorker(w, "it closed its connection")
		}
		return tickBusy
	}
	if !w.blockedAt.IsZero() {
		r.loosen(w)
		if w.cpuLent == 0 && r.now.Sub(w.blockedAt) >= blockedPatience {
			r.lend(w)
		}
		if w.cpuLent == 0 && r.starved() {
			return blockedPatience
		}
		return tickBusy
	}
	if w.load.Len() == 0 {
		if most := max(w.idleTime, w.job.recycle); w.pool != nil && w.Open() && len(w.pool.workers) > w.pool.min && r.now.Sub(w.idleSince) >= most {
			r.endWorker(w, fmt.Sprintf("it was idle for %s", most.Round(time.Millisecond)))
		}
		return tickIdle
	}
	if w.pool != nil && w.load.Stuck(r.now) {
		r.recall(w)
	}
	return tickBusy
}

// starved reports whether anything waits for resources.
func (r *Router) starved() bool {
	if len(r.creating) > 0 || r.requests.Len() > 0 {
		return true
	}
	for _, p := range r.pools {
		if p.queue.Len() > 0 {
			return true
		}
	}
	return false
}

// hangUp is how long a worker may live without a connection before it is killed.
const hangUp = time.Second
