package workers

import (
	"cmp"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"yr/agent/calls"
	"yr/agent/capacity"
	"yr/agent/dispatch"
	"yr/agent/jobs"
	"yr/agent/loop"
	"yr/agent/objects"
	"yr/agent/peers"
	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

// minSlice is the least time for which a worker runs when accounts have to take turns.
const minSlice = 2 * time.Second

// process is where a worker runs: a localProcess, a remoteProcess or a relayedProcess.
type process interface {
	// local returns the process if it is on this node, and otherwise its node.
	local() (*localProcess, *peers.Peer)
	// output returns the connection for frames to the worker, or nil. A number other than 0 addresses it on a link.
	output() (out *loop.Output, number uint32)
	connected() bool
	// stop ends the process, after its language's exit handlers if graceful is set.
	stop(graceful bool)
	// progress returns the last delivery that the process has started.
	progress() (delivery uint64, known bool)
	// watch gives the process up if it has been unreachable for too long.
	watch()
}

// Frames takes the frames of a worker. Those of a relayed worker go to its owner's node; all others are handled here.
type Frames interface {
	// Result and Item take values that are in the memory of maker.
	Result(delivery uint64, call yr.ID, values []wire.Value, maker *objects.Client)
	Item(delivery uint64, call yr.ID, index uint64, v *wire.Value, maker *objects.Client)
	// EndOfResults follows the results that have arrived together.
	EndOfResults(count int)
	// Blocked means that the worker waits inside a call, and returns the deliveries after the given one.
	Blocked(after uint64)
	Unblocked()
	// Yielded is the response to RECALL, or announces that the worker retires.
	Yielded(after uint64, reason uint8)

	// revoke takes back the deliveries after the given one, which the worker will not start.
	revoke(after uint64)
	// tasks is the number of unanswered calls, and current is the first of them.
	tasks() int
	current() *calls.Call
}

// Owner gives a worker its calls.
type Owner interface {
	// WorkerWaits reports what delays the worker's start.
	WorkerWaits(reason string)
	WorkerConnected(w *Worker)
	// WorkerResumed reports that the worker is reachable again after the restart of a daemon.
	WorkerResumed(w *Worker)
	// WorkerAnswered reports results, and the average duration of their calls.
	WorkerAnswered(w *Worker, count int, each time.Duration)
	// WorkerTick is called for a connected worker after Changed and TickIn.
	WorkerTick(w *Worker)
	// WorkerRefused reports that a peer will not start the worker.
	WorkerRefused(w *Worker, cause error)
	WorkerExited(w *Worker, e Exit)
}

// InstanceOwner is an Owner whose worker hosts an instance.
type InstanceOwner interface {
	Owner
	// Constructed takes the constructor's result, and reports whether it was expected.
	Constructed(w *Worker, values []wire.Value) bool
	// WorkerAnnounced reports that a resumed worker has repeated its last results.
	WorkerAnnounced()
	// Evacuate starts to move the instance off its worker's node, or returns why it cannot.
	Evacuate(w *Worker) (obstacle string)
}

// Exit describes the end of a worker.
type Exit struct {
	Text       string
	Detail     yr.Detail // how the process ended, unless this node stopped it
	Cause      error     // why the process could not be launched
	Code       yr.Code   // for the calls of an evicted worker; otherwise OK
	Connected  bool      // it had connected
	Evacuated  bool      // it was stopped because its node is leaving
	Unanswered []*calls.Call

	started uint64 // the last delivery that it started
	known   bool
}

// Unstarted reports whether it is certain that the worker has not started one of its unanswered calls.
func (e *Exit) Unstarted(c *calls.Call) bool { return e.known && c.Delivery() > e.started }

// Worker is a process that runs user code.
type Worker struct {
	capacity.Claim
	Job    *jobs.Job
	Class  string // of its instance
	Create []byte // the encoded CREATE of its instance, which the worker keeps for a restarted daemon

	table    *Table
	process  process
	frames   Frames
	owner    Owner
	pid      int
	launched time.Time
	joined   bool    // it has connected at some time
	waitsFor string  // before it can start
	onlyOn   yr.Node // if set, it is wanted only on this node, which has the arguments of its calls
	spreadTo yr.Node // see spread.go; empty if something else has chosen its node

	ticks       tickState
	member      *dispatch.Member[*calls.Call, *Worker] // nil unless it is among the workers of a pool
	load        dispatch.Load[*calls.Call]
	adopted     []*calls.Call     // delivered by an earlier daemon
	groupTasks  map[string]int    // the calls in load by concurrency group; nil if the instance has no groups
	defined     map[uint64]uint32 // the numbers of the functions that it was sent, by their serials
	lastDefined uint32            // the last number that it was sent
	constructor uint64            // the delivery of its running constructor
	lastTarget  calls.Target      // of its last result
	lastLarge   bool              // that result was in shared memory
	idleSince   time.Time
	idleTimeout time.Duration // of a pool worker; 0 before its first result
	computed    time.Duration // of a pool worker: the time spent in long calls, until it is weighted
	weighted    bool
	blockedAt   time.Time // zero: not blocked
	noYield     bool      // it takes calls although it is blocked
	recalledAt  time.Time // of an unanswered RECALL, or zero
	fencedAt    time.Time // since when its progress page keeps it from starting calls, or zero
	aborted     []uint64  // deliveries for which it is killed if it turns out to run them
	abortBy     time.Time
	paused      pauses
	retiring    bool // it takes no more calls, and is stopped when it has answered all

	waitingPrograms int       // see ProgramWaits
	programWaitsAt  time.Time // since when one of them waits, or zero

	ending    string // why this node stops it
	killAt    time.Time
	endCode   yr.Code
	evacuated bool
}

// NewWorker returns a worker that is not started.
func (t *Table) NewWorker(owner Owner, j *jobs.Job, claim capacity.Claim) *Worker {
	w := &Worker{Claim: claim, Job: j, table: t, owner: owner}
	w.Holder, w.load.Concurrency = w, max(1, int(w.Options.GetConcurrency()))
	w.process, w.frames = &localProcess{w: w}, ownFrames{w}
	if len(w.Options.GetConcurrencyGroups()) > 0 {
		w.groupTasks = make(map[string]int)
	}
	return w
}

// add lists a worker that is started or recovered.
func (t *Table) add(w *Worker) {
	t.workers[w.ID] = w
	t.countSpread(w, 1)
	w.startTicks()
	w.Born, w.idleSince, w.defined = t.loop.Now(), t.loop.Now(), make(map[uint64]uint32)
	w.lastDefined = t.firstDefined
	w.countInJob(1)
}

func (t *Table) remove(w *Worker) {
	delete(t.workers, w.ID)
	t.countSpread(w, -1)
	w.stopTicks()
	if w.isRemote() {
		t.remotes--
	}
	if w.inInstanceLog() {
		t.opt.InstanceLog.Remove(w.ID, w.Job.ID)
	}
	w.countInJob(-1)
}

// countInJob counts the worker as a part of its job. A detached worker keeps the job's code after the job's end.
func (w *Worker) countInJob(delta int) {
	switch {
	case w.relayed() == nil && !w.Instance.IsZero(): // the instance itself is counted
	case w.Options.GetDetached():
		w.Job.Add(jobs.DetachedInstance, delta)
	default:
		w.Job.Add(jobs.Worker, delta)
	}
}

func (w *Worker) relayed() *relayedProcess {
	p, _ := w.process.(*relayedProcess)
	return p
}

// OwnedBy returns the pool or the instance that gives the worker its calls.
func (w *Worker) OwnedBy() Owner { return w.owner }

// Frames returns the handler of the worker's frames.
func (w *Worker) Frames() Frames { return w.frames }

// Host returns the peer that runs the worker, or nil if this node does.
func (w *Worker) Host() *peers.Peer {
	_, host := w.process.local()
	return host
}

// Identify implements calls.Worker.
func (w *Worker) Identify() (id yr.ID, pid int, host *peers.Peer) { return w.ID, w.pid, w.Host() }

// Launched returns when the launcher reported the process, if that was before it connected.
func (w *Worker) Launched() time.Time { return w.launched }

// Connected reports whether the worker can receive frames.
func (w *Worker) Connected() bool { return w.process.connected() }

// HasConnected reports whether the worker has connected at some time.
func (w *Worker) HasConnected() bool { return w.joined }

// send queues a frame. depth is the nesting of the call in a TASK.
//
// hot: once per call.
func (w *Worker) send(depth int, encode func(dst []byte) []byte) {
	switch out, number := w.process.output(); {
	case out == nil:
	case number == 0:
		out.Queue(encode)
	default:
		out.Queue(func(dst []byte) []byte { return wire.AppendRelay(dst, 0, number, uint32(depth), encode) }) //nolint:gosec // small
	}
}

func (w *Worker) sendMessage(t wire.Type, m proto.Message) {
	w.send(0, func(dst []byte) []byte { return wire.AppendMessage(dst, t, 0, m) })
}

func (w *Worker) sendEmpty(t wire.Type) {
	w.send(0, func(dst []byte) []byte { return wire.AppendEmpty(dst, t, 0) })
}

// Waits records what delays the worker's start.
func (w *Worker) Waits(reason string) {
	w.waitsFor = reason
	w.owner.WorkerWaits(reason)
}

func (w *Worker) connect() {
	w.joined, w.idleSince = true, w.table.loop.Now()
	w.Changed()
	w.owner.WorkerConnected(w)
}

// Blocked implements calls.Worker.
func (w *Worker) Blocked() bool { return !w.blockedAt.IsZero() }

// block reports whether the worker has returned its unstarted calls.
func (w *Worker) block(after uint64) (yielded bool) {
	w.blockedAt, w.noYield = w.table.loop.Now(), after == wire.NoYield
	w.Changed()
	return !w.noYield
}

func (w *Worker) unblock() {
	w.blockedAt, w.noYield = time.Time{}, false
	w.load.Begins(w.table.loop.Now())
	w.Changed()
	w.table.opt.Capacity.ReclaimCPU(&w.Claim)
}

// ProgramWaits records that a program inside a worker of a tenant has begun or ceased to wait. The worker lends its
// resources meanwhile. It returns false if this node has no such worker.
func (t *Table) ProgramWaits(id yr.ID, tenant yr.Tenant, waits bool) bool {
	w := t.workers[id]
	if w == nil || w.Job.Tenant != tenant || w.Host() != nil {
		return false
	}
	if waits {
		w.waitingPrograms, w.programWaitsAt = w.waitingPrograms+1, cmp.Or(w.programWaitsAt, t.loop.Now())
		t.wakeIfContended()
	} else if w.waitingPrograms--; w.waitingPrograms == 0 {
		w.programWaitsAt = time.Time{}
		t.opt.Capacity.ReclaimCPU(&w.Claim)
	}
	w.Changed()
	return true
}

// wakeIfContended has the next tick lend the CPU of a blocked worker without delay.
func (t *Table) wakeIfContended() {
	if t.contended() {
		t.loop.Wake()
	}
}

// offerIdle lets waiting work take the resources of a worker that has become idle.
func (w *Worker) offerIdle() {
	if w.table.contended() {
		w.table.opt.Capacity.OfferIdle(&w.Claim)
	}
}

// idle reports whether w is a pool worker without calls.
func (w *Worker) idle() bool { return w.Instance.IsZero() && w.frames.tasks() == 0 }

// IdleSince implements capacity.Holder.
func (w *Worker) IdleSince() (time.Time, bool) {
	switch owner := w.owner.(type) {
	case *pool:
		return w.idleSince, w.idle() && w.Open() && (owner.queue.Len() == 0 || w.table.throttled[owner])
	case *relayedProcess:
		return w.idleSince, w.idle() && owner.claimed && w.Connected() && w.ending == ""
	}
	return w.idleSince, false
}

// MayYield implements capacity.Holder.
func (w *Worker) MayYield() bool {
	if p, ok := w.owner.(*pool); ok && len(p.workers) <= int(w.Options.GetMinInstances()) {
		return false
	}
	return w.joined && !w.retiring
}

// SliceOver implements capacity.Holder. A worker with a costly start gets ten times that cost.
func (w *Worker) SliceOver() bool {
	return w.table.loop.Since(w.Born) >= max(minSlice, w.idleTimeout*10/warmFactor)
}

// IdleFor returns for how long the worker has had no call.
func (w *Worker) IdleFor() time.Duration {
	if w.Tasks() > 0 {
		return 0
	}
	return w.table.loop.Since(w.idleSince)
}

// Evict implements capacity.Holder.
func (w *Worker) Evict(code yr.Code, reason string) {
	w.endCode = code
	w.Stop(reason)
}

// Stop ends a worker. An idle pool worker exits as a program of its language does; any other worker is killed.
func (w *Worker) Stop(reason string) { w.stop(reason, w.idle()) }

// Kill ends a worker at once, even if it is in its grace period.
func (w *Worker) Kill(reason string) {
	if w.killAt.IsZero() {
		w.stop(reason, false)
		return
	}
	w.killAt = time.Time{}
	w.process.stop(false)
}

// Killed reports whether the worker is being stopped without a grace period.
func (w *Worker) Killed() bool { return w.ending != "" && w.killAt.IsZero() }

func (w *Worker) stop(reason string, graceful bool) {
	if w.ending != "" {
		return
	}
	w.markEnding(reason)
	if p, ok := w.owner.(*pool); ok {
		p.remove(w)
		if graceful {
			p.unlog(w)
		}
	}
	w.process.stop(graceful)
}

func (w *Worker) markEnding(reason string) {
	w.ending = reason
	w.killIfPaused()
	w.Changed()
	w.table.opt.Capacity.MarkEnding(&w.Claim)
}

// Shutdown asks a worker to exit, and kills it after grace. If save is set, it first saves its instance.
func (w *Worker) Shutdown(reason string, grace time.Duration, save bool) {
	w.markEnding(reason)
	w.killAt = w.table.loop.Now().Add(grace)
	w.sendMessage(wire.Shutdown, &wirepb.Shutdown{GraceMs: grace.Milliseconds(), Reason: strings.ToValidUTF8(reason, "?"), Save: save})
	w.table.loop.Wake()
}

// exited removes a worker whose process and connection are both gone, or that could not be launched.
func (w *Worker) exited(e Exit) {
	t := w.table
	t.remove(w)
	if w.ending == "" {
		t.lost++
	} else {
		e.Text, e.Detail = w.ending, yr.NoDetail
	}
	e.Code, e.Connected, e.Evacuated = w.endCode, w.joined, w.evacuated
	e.started, e.known = w.process.progress()
	t.opt.Capacity.Release(&w.Claim)
	e.Unanswered = append(w.adoptedCalls(), w.takeAfter(0)...)
	t.opt.Calls.ReportExited(w)
	w.owner.WorkerExited(w, e)
	w.Job.TryFinish()
}

// StartError returns the error for a worker that has exited before it connected.
func (w *Worker) StartError(op, subject string, e Exit) error {
	if e.Cause != nil {
		return e.Cause
	}
	return yr.E(op, yr.WorkerLost, "%s ended before it could connect: %s; see %s/runtime-%s.err", subject, e.Text, w.table.opt.LogDir, w.ID)
}
