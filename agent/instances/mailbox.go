package instances

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"go.opentelemetry.io/otel/attribute"

	"yr/agent/calls"
	"yr/agent/dispatch"
	"yr/pkg/telemetry"
	"yr/pkg/yr"
)

// maxIdleLanes bounds the lanes that an instance keeps for callers without calls.
const maxIdleLanes = 256

type lane struct {
	dispatch.Line[*calls.Call]
	listed bool // it is in queue.turns
}

// A lane is a dispatch.Call, so that it can wait in a Line.

func (*lane) Ended() bool { return false }
func (*lane) Rank() int   { return 0 }

type laneKey struct {
	caller yr.Prefix // zero for an unordered instance
	group  string
}

// queue holds the calls of an instance. An ordered instance has a lane for each caller, and only the head of a lane is delivered.
type queue struct {
	all      calls.Set // unfinished calls, including those at the worker
	pending  int       // calls that are not at the worker
	lanes    map[laneKey]*lane
	sweepAt  int                  // the number of lanes at which the empty ones are deleted
	turns    dispatch.Line[*lane] // the lanes whose first call may wait only for the worker
	ready    lane                 // of an unordered instance: the calls that have their arguments
	duration dispatch.Average     // of a call
}

// mailbox is an instance in its role as a calls.Target.
type mailbox struct{ in *Instance }

// Target returns the target for calls of the instance's methods.
func (in *Instance) Target() calls.Target { return mailbox{in.resolve()} }

func (m mailbox) Attach(c *calls.Call) {
	m.in.assignGroup(c)
	m.in.queue.all.Add(c)
}

func (m mailbox) Detached() bool { return m.in.options.GetDetached() }

// InstanceID is for lists of calls.
func (m mailbox) InstanceID() yr.ID { return m.in.id }

func (m mailbox) ServesWorkload() bool { return m.in.options.GetServesOthers() }

func (m mailbox) Occupant() *calls.Call {
	if w := m.in.worker; w != nil {
		if current, serial := w.Current(); serial {
			return current
		}
	}
	return nil
}

func (m mailbox) CallName(c *calls.Call) string { return m.in.class + "." + string(c.Method) }

func (m mailbox) Submit(c *calls.Call) (remote bool) {
	if m.in.proxy != nil {
		return true
	}
	m.in.enter(c)
	if m.in.options.GetOrdered() {
		m.in.laneOf(c).Push(c)
	}
	return false
}

// hot: once per call.
func (m mailbox) Ready(c *calls.Call) {
	switch in := m.in; {
	case in.proxy != nil && !in.state.Ended():
		in.proxy.forward(c)
	case in.stopping():
		in.failCall(c)
	case !in.knowsGroup(c.Group):
		in.failUnknownGroup(c)
	default:
		c.MarkQueued()
		if !in.options.GetOrdered() {
			in.laneOf(c).Push(c)
		}
		in.dispatchLane(in.laneOf(c))
	}
}

func (m mailbox) Requeue(c *calls.Call) {
	m.in.enter(c)
	m.in.laneOf(c).PutBack(c)
	m.in.queue.awaitTurn(m.in.laneOf(c))
}

func (m mailbox) Withdraw(c *calls.Call) {
	m.in.queue.leave(c)
	m.in.laneOf(c).Remove(c)
	m.in.queue.awaitTurn(m.in.laneOf(c))
}

func (m mailbox) Detach(c *calls.Call, _ calls.State) {
	m.in.queue.all.Remove(c)
	m.in.checkReachableSoon()
	if c.InMailbox { // the calls behind it may have waited only for this one
		m.in.queue.leave(c)
		m.in.laneOf(c).Dropped()
		m.in.dispatchLane(m.in.laneOf(c))
	}
}

func (m mailbox) WaitReason() string {
	switch in := m.in; {
	case in.state != yr.StateRunning:
		return "its instance is " + in.state.String() + ": " + in.waitReason()
	case in.worker == nil:
		return "its instance has no worker"
	case in.upgrade != nil:
		return "its instance is being upgraded"
	default:
		return fmt.Sprintf("its instance works on %d calls before it", in.queue.pending+in.worker.Tasks()-1)
	}
}

func (m mailbox) DescribeSpan(c *calls.Call, s *telemetry.Span) {
	s.Attributes = append(s.Attributes, attribute.String("yr.instance", m.in.id.String()))
	if p := m.in.proxy; p != nil {
		s.Name = "invoke " + cmp.Or(p.class, m.in.class) + "." + string(c.Method)
		if p.home != nil {
			s.Attributes = append(s.Attributes, attribute.String("yr.instance.node", string(p.home.Node)))
		}
	}
}

func (in *Instance) enter(c *calls.Call) {
	c.InMailbox = true
	in.queue.pending++
	if w := in.worker; w != nil && w.Blocked() { // see WorkerTick
		w.Changed()
	}
}

func (q *queue) awaitTurn(l *lane) {
	if !l.listed {
		l.listed = true
		q.turns.Push(l)
	}
}

func (q *queue) leave(c *calls.Call) { c.InMailbox, q.pending = false, q.pending-1 }

func (in *Instance) laneOf(c *calls.Call) *lane {
	q := &in.queue
	key := laneKey{group: c.Group}
	if in.options.GetOrdered() {
		key.caller = c.ID.Prefix()
	} else if c.Group == "" {
		return &q.ready
	}
	l := q.lanes[key]
	if l == nil {
		if q.lanes == nil {
			q.lanes = make(map[laneKey]*lane)
		} else if len(q.lanes) >= max(maxIdleLanes, q.sweepAt) {
			maps.DeleteFunc(q.lanes, func(_ laneKey, l *lane) bool { return l.Peek() == nil })
			q.sweepAt = 2 * len(q.lanes)
		}
		l = &lane{}
		q.lanes[key] = l
	}
	return l
}

// dispatch delivers as many calls as the worker takes now. The lanes take turns.
func (in *Instance) dispatch() {
	turns := &in.queue.turns
	for left := turns.Len(); left > 0 && turns.Len() > 0 && in.mayDeliver(); left-- {
		l := turns.Peek()
		turns.Pop()
		l.listed = false
		in.dispatchLane(l)
	}
}

func (in *Instance) dispatchLane(l *lane) {
	for c := l.Peek(); c != nil && c.HasArguments(); c = l.Peek() {
		if !in.mayDeliver() || !in.groupHasRoom(c.Group) {
			in.queue.awaitTurn(l)
			return
		}
		if in.worker.CanRead(c) {
			l.Pop()
			in.queue.leave(c)
			in.worker.Deliver(c, in.queue.duration.Estimate)
		} else if !in.options.GetOrdered() {
			l.Pop() // Ready adds it again
		}
	}
}

func (in *Instance) mayDeliver() bool {
	w, l := in.worker, in.table.loop
	return w != nil && in.state == yr.StateRunning && in.move.next == nil && in.upgrade == nil && !l.Recovering() &&
		w.Open() && w.Load().Takes(cmp.Or(in.queue.duration.Estimate, dispatch.Window), false, l.Now())
}

// transferCalls submits all calls to another instance, or again to this one, in their original order.
func (in *Instance) transferCalls(to *Instance) {
	list := slices.Collect(in.queue.all.InOrder)
	in.queue = queue{}
	for _, c := range list {
		c.InMailbox, c.Target = false, mailbox{to}
		c.Target.Attach(c)
		c.Park() // until its turn, so that the failure of an earlier call does not wake it
	}
	for _, c := range list {
		if !c.Ended() {
			c.Resubmit()
		}
	}
}

// failCalls fails the calls of a stopping instance, except those that its worker or its home may still answer.
func (in *Instance) failCalls() {
	for c := range in.queue.all.InOrder {
		if c.State() != calls.Running || in.worker == nil && c.ForwardedTo() == nil {
			in.failCall(c)
		}
	}
}

func (in *Instance) failCall(c *calls.Call) {
	mayResend := c.State() != calls.Running || cmp.Or(c.MaxAttempts, in.options.GetMethodAttempts()) == 0
	if in.continuesFor(c.Caller()) && mayResend {
		c.ReturnToSender()
		return
	}
	if len(in.failure.Data) > 0 {
		c.FailWith(in.failure)
	} else {
		c.Fail(yr.E("call "+in.class, in.exitCode, "instance %s has ended: %s", in.label(), in.reason).With(in.failure.Detail))
	}
}
