package calls

import (
	"cmp"
	"slices"
	"time"

	"yr/agent/jobs"
	"yr/agent/lineage"
	"yr/agent/objects"
	"yr/agent/peers"
	"yr/pkg/wire"
	"yr/pkg/yr"
	"yr/store"
)

// State is the stage of a call.
type State uint8

// The stages of a call.
const (
	Waiting State = iota // for its arguments
	Queued               // for a worker
	Running              // sent to a worker, or forwarded to the home of its instance
	Ended
)

func (s State) String() string { return [...]string{"waiting", "queued", "running", "ended"}[s] }

// Target is a function or an instance. It queues its calls and delivers them to workers.
type Target interface {
	// Attach and Detach are called when a call enters and leaves the table. last is the state before its end.
	Attach(c *Call)
	Detach(c *Call, last State)
	// Submit gives a call its position in the order of calls. It returns true if another node awaits the arguments.
	Submit(c *Call) (remote bool)
	// Ready is called when the arguments are available.
	Ready(c *Call)
	// Requeue takes back a call that a worker has not answered, ahead of later calls.
	Requeue(c *Call)
	// Withdraw removes a submitted call that turns out to be running since before the daemon's restart.
	Withdraw(c *Call)
	// Detached reports whether calls outlive their job.
	Detached() bool
	// CallName is the name of the function or method.
	CallName(c *Call) string
	// WaitReason explains why a call whose arguments are available is not at a worker.
	WaitReason() string
}

// MethodTarget is the target of an instance's methods.
type MethodTarget interface {
	Target
	InstanceID() yr.ID
	// Occupant returns the call that the instance must finish before it begins another, or nil.
	Occupant() *Call
	// ServesWorkload reports whether the instance is a worker of a service, a task queue or an actor class.
	ServesWorkload() bool
}

// Constructor is the target of an instance's constructor. That call is not in the table, and only awaits arguments.
type Constructor interface {
	Target
	ArgumentsFailed(v wire.Value)
}

// Worker is the process that runs a call.
type Worker interface {
	// Identify returns the worker's ID, its process ID, and its node if that is a peer.
	Identify() (id yr.ID, pid int, host *peers.Peer)
	// Current returns the call that the worker runs, as far as the order of delivery tells, and whether other calls
	// wait for it.
	Current() (c *Call, serial bool)
	// Blocked reports whether the worker waits inside a call.
	Blocked() bool
	// SendTaken passes on how many items a generator's caller has consumed.
	SendTaken(call yr.ID, count uint64)
	// Abort stops the execution of a call that has ended for its caller.
	Abort(c *Call, cause error)
	// Interrupt asks the worker to drop a call that has not started, or to cancel its coroutine.
	Interrupt(c *Call)
	// Raise asks the worker to raise an exception in a running function, and reports whether the worker can.
	Raise(c *Call) bool
	// Tasks is the number of calls that the worker has not answered.
	Tasks() int
	// Adopt takes a call that the worker has run since before the daemon's restart.
	Adopt(c *Call)
}

// Caller is a session that makes calls: a driver, a worker or a peer.
type Caller struct {
	*objects.Client
	Job      *jobs.Job // nil for a peer
	Worker   Worker    // nil unless the session is a worker's
	Internal bool      // the session belongs to the daemon itself
	InWorker bool      // it is the program of a submitted job, and so runs inside the reservation of a worker
	Waits    bool      // that program has sent BLOCKED

	InstanceEnded func() // called when the session is told of the end or move of an instance; may be nil

	unfinished int
	gone       bool
	sent       Replay // of a peer
	spill      ArgumentSpill
}

// Blocked reports whether the caller waits, and keeps the reservation of a worker meanwhile. s may be nil.
func (s *Caller) Blocked() bool {
	return s != nil && !s.Closed() && (s.Waits || s.Worker != nil && s.Worker.Blocked())
}

// Call is one invocation. It owns a copy of its bytes, because a retry needs them after the frame is gone.
type Call struct {
	ID        yr.ID
	Number    uint32 // of the target: in the caller's session, and after Forward at the peer
	Job       *jobs.Job
	Target    Target
	Method    []byte
	Group     string // the concurrency group of a method's call; empty for the default group
	Grouped   bool   // the instance has concurrency groups
	InMailbox bool   // maintained by the target

	MaxAttempts uint32 // of a method's call; 0: as its instance says

	state      State
	flags      uint8 // of the CALL frame
	returns    uint16
	cancelled  bool // while it was at a worker or a peer, so it must not be delivered again
	stateless  bool
	consumer   bool
	withheld   withholding
	nvals      int32 // how many of deps are passed by value
	missing    int32 // arguments that are not available
	depth      int32 // of nesting in other calls
	setIndex   int32
	attempt    uint32
	retries    uint32 // left
	maxRetries uint32
	parent     yr.ID
	input      uint64 // its part of the job's backlog
	arrival    uint64 // its position among all calls that the table has had

	table   *Table
	caller  *Caller
	code    *jobs.Code // nil for a method
	deps    wire.IDs
	held    wire.IDs // those of deps that the call keeps alive
	args    []byte
	spilled *store.Spot         // where args are instead, or nil
	items   *items              // nil unless it is a generator
	origin  *lineage.Call[Call] // set if it runs again to reconstruct its results
	since   time.Time

	worker   Worker      // while it runs
	delivery uint64      // its number at that worker; 0 if an earlier daemon has delivered it
	peer     *peers.Peer // instead of worker: the home of its instance

	trace  string
	span   *span
	expiry expiry
	inJob  jobLinks
}

// Dependencies returns the objects that the call waits for.
func (c *Call) Dependencies() wire.IDs { return c.deps }

// DropDependencies keeps a refused call from holding its arguments, or learning anything about them.
func (c *Call) DropDependencies() { c.deps, c.nvals = nil, 0 }

// passedFlags are the flags of a CALL that a worker or a peer gets.
const passedFlags = wire.ArgsBlob | wire.Direct | wire.Items

// Decode reads and copies a CALL frame. It needs no lock.
//
// hot: once per call.
func Decode(flags uint8, body []byte) (*Call, error) {
	var m wire.Call
	if err := wire.DecodeCall(body, &m); err != nil {
		return nil, err
	}
	c := &Call{ID: m.ID, Number: m.Target, flags: flags, returns: m.Returns, nvals: int32(m.NVals)} //nolint:gosec // 16 bits
	c.copyBytes(m.Deps, m.Method, m.Args)
	if flags&wire.Items != 0 {
		c.items = &items{}
	}
	if len(m.Tail) == 0 {
		return c, nil
	}
	var tail wire.Tail
	if err := wire.DecodeTail(m.Tail, &tail); err != nil {
		return nil, err
	}
	c.trace, c.attempt, c.expiry.deadline = tail.Trace, tail.Attempt, tail.Deadline
	c.Group, c.MaxAttempts = tail.Group, tail.MaxAttempts
	if c.items != nil {
		c.items.window, c.items.retry = tail.Window, tail.RetryItems
	}
	if !tail.Span.IsZero() {
		c.span = &span{id: tail.Span}
	}
	return c, nil
}

// BindFunction makes c the call of a stateless function. Target.Attach calls it.
func (c *Call) BindFunction(code *jobs.Code, retries uint32) {
	c.stateless, c.code, c.retries, c.maxRetries = true, code.Retain(), retries, retries
}

// State returns the call's stage.
func (c *Call) State() State { return c.state }

// Ended reports whether the call has ended.
func (c *Call) Ended() bool { return c.state == Ended }

// Depth is the number of calls in which this one is nested.
func (c *Call) Depth() int { return int(c.depth) }

// Delivery is the call's number at its worker.
func (c *Call) Delivery() uint64 { return c.delivery }

// HasArguments reports whether the call waits for no argument.
func (c *Call) HasArguments() bool { return c.missing == 0 }

// RunsOn reports whether the call is running on a worker. c may be nil.
func (c *Call) RunsOn(w Worker) bool { return c != nil && c.state == Running && c.worker == w }

// Caller returns the session that gets the result, or nil if it is gone.
func (c *Call) Caller() *Caller {
	if c.caller == nil || c.caller.gone {
		return nil
	}
	return c.caller
}

// Foreign describes a call that a worker runs for a peer.
func Foreign(id yr.ID, depth int) *Call { return &Call{ID: id, depth: int32(depth)} } //nolint:gosec // small

// Name is the name of the function or method.
func (c *Call) Name() string {
	if c.Target == nil {
		return "call " + c.ID.String()
	}
	return c.Target.CallName(c)
}

// MarkRunning records the delivery to a worker.
func (c *Call) MarkRunning(w Worker, delivery uint64) {
	c.state, c.worker, c.delivery = Running, w, delivery
	if c.items != nil && delivery != 0 { // a new run
		c.items.next, c.items.restarting = 0, false
	}
	c.leaveBacklog()
}

// AppendTask appends the call's TASK frame for a worker on host, or on this node if host is nil.
//
// hot: once per call.
func (c *Call) AppendTask(dst []byte, flags uint8, delivery uint64, function uint32, host *peers.Peer) []byte {
	task := wire.Task{ID: c.ID, Target: function, NVals: int(c.nvals), Returns: c.returns, Method: c.Method, Args: c.args}
	dst, at := wire.AppendTask(dst, c.flags&passedFlags|flags, delivery, &task)
	for i := range task.NVals {
		var v wire.Value
		if o := c.table.objects.Get(c.deps.At(i)); o != nil && o.State != store.Pending {
			v = c.table.objects.Argument(o, c.ID, host)
		} else {
			v = objects.ErrorValue(yr.E("argument "+c.deps.At(i).String(), yr.ObjectNotFound, "it was lost when the node's daemon was restarted"))
		}
		dst = wire.AppendValue(dst, &v, true)
	}
	if c.span != nil {
		c.span.sent = c.table.loop.Now()
	}
	tail := c.tail()
	if c.items != nil {
		tail.Window = c.items.window
	}
	if c.Grouped {
		tail.Group = "/" + c.Group // the prefix tells the default group from a node that names no groups
	}
	return wire.EndTask(dst, at, &task, &tail)
}

func (c *Call) tail() wire.Tail {
	return wire.Tail{Attempt: c.attempt, Trace: c.trace, Span: c.span.context(), Deadline: c.expiry.deadline}
}

// Set is the calls of one target. A call is in at most one set.
type Set struct{ calls []*Call }

// Len is the number of members.
func (s *Set) Len() int { return len(s.calls) }

// Add inserts a call.
func (s *Set) Add(c *Call) {
	c.setIndex = int32(len(s.calls)) //nolint:gosec // bounded by the sessions' credit
	s.calls = append(s.calls, c)
}

// Remove deletes a member.
func (s *Set) Remove(c *Call) {
	last := len(s.calls) - 1
	s.calls[last].setIndex = c.setIndex
	s.calls[c.setIndex] = s.calls[last]
	s.calls[last] = nil
	s.calls = s.calls[:last]
}

// InOrder yields the present members in the order in which each caller made them. It skips those that end meanwhile.
func (s *Set) InOrder(yield func(*Call) bool) {
	for _, c := range slices.SortedFunc(slices.Values(s.calls), Compare) {
		if !c.Ended() && !yield(c) {
			return
		}
	}
}

// Compare orders the calls of each caller as they were made. IDs cannot tell that, because SDKs number generators
// and calls with several results apart from other calls.
func Compare(a, b *Call) int { return cmp.Compare(a.arrival, b.arrival) }
