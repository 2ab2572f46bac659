package workers

import (
	"cmp"
	"slices"
	"time"

	"yr/agent/calls"
	"yr/agent/dispatch"
	"yr/agent/jobs"
	"yr/agent/objects"
	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

// Sending calls to a worker that this node owns, and taking its responses.

// abortTimeout is how long a worker may take to answer the RECALL for an aborted call. User code can keep it from answering.
const abortTimeout = time.Second

// unwindGrace is how long a canceled Go function may take to return, unless its options name a time.
const unwindGrace = 5 * time.Second

// recallTimeout is how long a worker may take to answer RECALL before its waiting calls are taken without an answer.
const recallTimeout = 100 * time.Millisecond

// Load implements dispatch.Worker.
func (w *Worker) Load() *dispatch.Load[*calls.Call] { return &w.load }

// Open reports whether the worker may get further calls. The load does not count adopted calls, so a pool worker
// finishes those first.
//
// hot: once per call.
func (w *Worker) Open() bool {
	return !w.retiring && w.ending == "" && w.recalledAt.IsZero() && (!w.Blocked() || w.noYield) && (len(w.adopted) == 0 || !w.Instance.IsZero()) && w.Connected()
}

// Tasks is the number of calls that the worker has not answered.
func (w *Worker) Tasks() int { return w.frames.tasks() }

// TasksOfGroup is the number of unanswered calls of a concurrency group.
func (w *Worker) TasksOfGroup(name string) int {
	n := w.groupTasks[name]
	for _, c := range w.adopted {
		if c.Group == name {
			n++
		}
	}
	return n
}

// countInGroup records that a call enters or leaves the load. c is nil for a constructor.
func (w *Worker) countInGroup(c *calls.Call, change int) {
	if w.groupTasks != nil && c != nil {
		w.groupTasks[c.Group] += change
	}
}

// Current implements calls.Worker.
func (w *Worker) Current() (c *calls.Call, serial bool) {
	return w.frames.current(), w.load.Concurrency == 1
}

// Adopt implements calls.Worker.
func (w *Worker) Adopt(c *calls.Call) {
	w.adopted = append(w.adopted, c)
	w.Changed()
}

// adoptedCalls returns the adopted calls in the order in which they were made.
func (w *Worker) adoptedCalls() []*calls.Call {
	return slices.SortedFunc(slices.Values(w.adopted), calls.Compare)
}

// SendTaken implements calls.Worker.
func (w *Worker) SendTaken(call yr.ID, count uint64) {
	if w.Connected() {
		w.send(0, func(dst []byte) []byte { return wire.AppendTaken(dst, call, count) })
	}
}

// resendTaken repeats the progress of the generators' callers, which was not sent while the worker was disconnected.
func (w *Worker) resendTaken() {
	for _, c := range w.unanswered() {
		if c.RunsOn(w) {
			c.ResendTaken()
		}
	}
}

// unanswered returns the worker's calls in order. A constructor is nil.
func (w *Worker) unanswered() []*calls.Call {
	list := w.adoptedCalls()
	for _, task := range w.load.Tasks() {
		list = append(list, task.Call)
	}
	return list
}

// CanRead reports whether the worker can be given a call's arguments now, and otherwise has them fetched. The node of a
// remote worker fetches them itself.
func (w *Worker) CanRead(c *calls.Call) bool {
	if w.Host() != nil {
		return c.AwaitReconstructed() && c.LoadArguments()
	}
	return c.Fetch() && c.LoadArguments()
}

// Deliver sends a call to the worker. A call without an estimate fills the window, so that nothing queues behind it.
//
// hot: once per call.
func (w *Worker) Deliver(c *calls.Call, estimate time.Duration) {
	w.countInGroup(c, 1)
	delivery := w.load.Send(c, cmp.Or(estimate, dispatch.Window), w.table.loop.Now())
	w.Changed()
	c.MarkRunning(w, delivery)
	var number uint32
	if f, ok := c.Target.(*function); ok {
		if number = w.defined[f.serial]; number == 0 {
			w.lastDefined++
			number, w.defined[f.serial] = w.lastDefined, w.lastDefined
			w.define(number, f.code, f)
		}
	}
	w.send(c.Depth(), func(dst []byte) []byte { return c.AppendTask(dst, 0, delivery, number, w.Host()) })
}

// Construct sends the constructor of the worker's instance.
func (w *Worker) Construct(c *calls.Call) {
	t := w.table
	w.lastDefined++
	w.constructor = w.load.Send(nil, 0, t.loop.Now())
	w.Changed()
	w.define(w.lastDefined, c.Code(), nil)
	w.send(0, func(dst []byte) []byte {
		return c.AppendTask(dst, wire.Construct, w.constructor, w.lastDefined, w.Host())
	})
}

// Constructing reports whether the constructor is running.
func (w *Worker) Constructing() bool { return w.constructor != 0 }

// define sends code to the worker. f is nil for a class.
func (w *Worker) define(number uint32, code *jobs.Code, f *function) {
	m := &wirepb.Function{Number: number, CodeId: code.ID, Name: code.Name, Code: code.Blob, Symbol: code.Symbol}
	if f != nil {
		m.Initializer, m.Options = f.initializer, f.forWorkers
	}
	if o := w.table.opt.Objects.Get(code.Object); o != nil && !code.Object.IsZero() {
		v := w.table.opt.Objects.Value(o, w.Host())
		m.CodeValue = &wirepb.Value{Inline: v.Data, Segment: v.Place.Segment, Generation: v.Place.Generation, Offset: v.Place.Offset, Length: v.Place.Length}
		if v.Kind == wire.Away {
			m.CodeValue = &wirepb.Value{Away: v.Data}
		}
	}
	w.sendMessage(wire.Define, m)
}

// ownFrames handles the frames of a worker whose owner is on this node.
type ownFrames struct{ w *Worker }

func (f ownFrames) tasks() int           { return f.w.load.Len() + len(f.w.adopted) }
func (f ownFrames) current() *calls.Call { return f.w.load.Current() }
func (f ownFrames) revoke(after uint64)  { f.w.Requeue(f.w.takeAfter(after)) }
func (f ownFrames) Unblocked()           { f.w.unblock() }

// hot: once per call.
func (f ownFrames) Result(delivery uint64, id yr.ID, values []wire.Value, maker *objects.Client) {
	w := f.w
	c, delivered := w.load.Take(delivery)
	w.Changed()
	w.countInGroup(c, -1)
	if c != nil {
		w.lastTarget, w.lastLarge = c.Target, len(values) > 0 && (values[0].Kind == wire.Placed || values[0].Kind == wire.Away)
	}
	switch {
	case !delivered:
		w.recoveredResult(id, values, maker)
	case delivery == w.constructor:
		w.constructed(values)
	case !c.RunsOn(w):
		w.table.opt.Objects.Discard(maker, id, values...)
	case !isRetryable(c, values) || !c.Retry():
		c.Complete(values, maker)
	}
}

// isRetryable reports whether a worker's result is an error for which the call may spend a retry.
func isRetryable(c *calls.Call, values []wire.Value) bool {
	if !calls.IsFailure(values) || values[0].Code == yr.StoreFull { // its result has waited for room already
		return false
	}
	f, ok := c.Target.(*function)
	return ok && (!f.forWorkers.GetSelectiveRetries() || values[0].Detail == yr.Retryable)
}

func (w *Worker) constructed(values []wire.Value) (expected bool) {
	w.constructor = 0
	owner, ok := w.owner.(InstanceOwner)
	return ok && owner.Constructed(w, values)
}

// recoveredResult takes a result of a call that an earlier daemon has delivered. Any other unexpected result is a
// repetition, or belongs to a call that was taken back.
func (w *Worker) recoveredResult(id yr.ID, values []wire.Value, maker *objects.Client) {
	t := w.table
	var c *calls.Call
	if i := slices.IndexFunc(w.adopted, func(c *calls.Call) bool { return c.ID == id }); i >= 0 {
		c = w.adopted[i]
		w.adopted = slices.Delete(w.adopted, i, i+1)
	}
	switch {
	case c.RunsOn(w):
		c.Complete(values, maker)
	case id == w.Instance && w.constructed(values):
	case t.loop.Recovering():
		t.opt.Calls.ReportResult(id, values, maker)
	default:
		t.opt.Objects.Discard(maker, id, values...)
	}
}

func (f ownFrames) Item(_ uint64, id yr.ID, index uint64, v *wire.Value, maker *objects.Client) {
	f.w.table.opt.Calls.HandleItem(f.w, id, index, v, maker)
}

func (f ownFrames) EndOfResults(count int) {
	w, now := f.w, f.w.table.loop.Now()
	if w.idleTimeout == 0 {
		w.idleTimeout = w.chooseIdleTimeout()
	}
	if w.load.Len() == 0 {
		w.idleSince = now
	}
	w.Changed()
	w.owner.WorkerAnswered(w, count, w.load.Answered(count, now))
}

func (f ownFrames) Blocked(after uint64) {
	if f.w.block(after) {
		f.w.takeBack(after)
	}
	f.w.table.wakeIfContended()
}

func (f ownFrames) Yielded(after uint64, reason uint8) {
	w := f.w
	if !w.Instance.IsZero() {
		return
	}
	w.recalledAt, w.fencedAt = time.Time{}, time.Time{}
	w.takeBack(after)
	if reason == wire.YieldRetiring {
		w.retiring = true
	}
	if w.retiring && w.idle() {
		w.Stop("it ran a function that raised, or other work gets its share")
	}
	w.owner.(*pool).wake()
}

// recall asks a pool worker to return the calls that it has not started.
func (w *Worker) recall() {
	if w.recalledAt.IsZero() && w.load.Concurrency == 1 && w.Connected() {
		w.recalledAt = w.table.loop.Now()
		w.Changed()
		w.sendEmpty(wire.Recall)
	}
}

// checkRecall takes the waiting calls from a worker that cannot answer RECALL, as when native code holds Python's
// interpreter lock. The worker records each start on its page and then checks the fence. So once the fence is
// visible to the worker, no call beyond the recorded one can start.
func (w *Worker) checkRecall() {
	l := w.table.loop
	p, _ := w.process.local()
	switch {
	case p == nil || w.recalledAt.IsZero() || l.Since(w.recalledAt) < recallTimeout || w.Tasks() <= 1:
	case w.fencedAt.IsZero():
		if p.fence() {
			w.fencedAt = time.Now()
		}
	case p.fenceVisible.Load():
		if started, known := p.progress(); known {
			w.frames.revoke(started)
		}
	}
}

// takeBack requeues the calls after a delivery, which the worker has dropped.
func (w *Worker) takeBack(after uint64) {
	w.sendEmpty(wire.Yielded)
	w.Requeue(w.takeAfter(after))
	w.killIfAborted(after)
}

func (w *Worker) takeAfter(delivery uint64) (list []*calls.Call) {
	w.Changed()
	for _, task := range w.load.After(delivery) {
		w.countInGroup(task.Call, -1)
		list = append(list, task.Call)
	}
	return list
}

// Requeue returns unanswered calls to their targets, and keeps their order.
func (w *Worker) Requeue(list []*calls.Call) {
	for _, c := range slices.Backward(list) {
		if c.RunsOn(w) {
			c.Requeue()
		}
	}
}

// failLost retries or fails a call that may have started on a worker which will not answer.
func (w *Worker) failLost(c *calls.Call, e Exit) {
	if c.RunsOn(w) && !c.Retry() {
		option := c.RetryOption()
		c.Fail(yr.E("call "+c.Name(), yr.WorkerLost,
			"its worker ended while it ran (%s); see `yr logs %s`, or set %s if it may run twice", e.Text, w.ID, option).With(e.Detail))
	}
}

// Abort implements calls.Worker. It kills a worker that runs nothing but this call; the calls behind it run elsewhere.
func (w *Worker) Abort(c *calls.Call, cause error) {
	if w.unwinds() {
		w.sendMessage(wire.Cancel, &wirepb.Cancel{Ids: [][]byte{c.ID[:]}})
	}
	if w.load.Concurrency > 1 || !w.Instance.IsZero() {
		c.StopGenerator()
		return
	}
	switch started, known := w.process.progress(); {
	case known && started > c.Delivery(): // its result is on the way
	case known && started < c.Delivery():
		w.recall()
	case w.load.Len() > 1 && w.Connected():
		// The worker could start the next call before the kill arrives. Its response to RECALL shows what it runs.
		w.aborted, w.abortBy = append(w.aborted, c.Delivery()), w.table.loop.Now().Add(abortTimeout)
		w.Changed()
		w.recall()
	default:
		w.stopAborted("its task was stopped: " + cause.Error())
	}
}

// unwinds reports whether the worker's functions can return by themselves when they are canceled.
func (w *Worker) unwinds() bool {
	return w.Instance.IsZero() && w.Connected() && w.ending == "" && w.Job.LanguageOf(w.Options) == "go"
}

// stopAborted ends a pool worker whose call was aborted. A Go function first gets time for its deferred calls.
func (w *Worker) stopAborted(reason string) {
	p, inPool := w.owner.(*pool)
	if !inPool || !w.unwinds() {
		w.Stop(reason)
		return
	}
	grace := unwindGrace
	if ms := w.Options.GetGraceMs(); ms > 0 {
		grace = wire.Milliseconds(ms)
	}
	p.remove(w)
	w.Shutdown(reason, grace, false)
}

// checkAborted lets the progress page decide if the worker has not answered RECALL in time.
func (w *Worker) checkAborted() {
	if len(w.aborted) == 0 || !w.table.loop.Now().After(w.abortBy) {
		return
	}
	if started, known := w.process.progress(); known && slices.Contains(w.aborted, started) {
		w.killIfAborted(started)
	}
}

func (w *Worker) killIfAborted(running uint64) {
	if slices.Contains(w.aborted, running) && w.load.Len() > 0 {
		w.stopAborted("its task was stopped")
	}
	w.aborted = nil
}
