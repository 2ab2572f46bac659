package calls

import (
	"slices"

	"yr/agent/objects"
	"yr/pkg/yr"
	"yr/store"
)

// Submit holds the call's arguments, and passes the call to its target when they have their values.
func (c *Call) Submit() {
	if s := c.Caller(); s != nil && s.Worker == nil && s.Peer == nil && s.Job.Ended() {
		c.Failf(yr.ScheduleCancelled, "its job has ended: this session has said goodbye")
		return
	}
	c.submit()
}

func (c *Call) submit() {
	if c.withheld != notWithheld {
		c.withheld, c.held = atSubmit, c.table.objects.HoldAll(c.deps)
		return
	}
	remote := c.Target.Submit(c)
	var failed *objects.Object
	for i := range c.deps.Len() {
		o := c.findArgument(c.deps.At(i))
		if o == nil {
			c.failMissing(c.deps.At(i))
			return
		}
		c.table.objects.Hold(o)
		c.held = c.deps[:(i+1)*yr.IDLen]
		switch {
		case remote:
		case o.State == store.Pending:
			o.Waiters = append(o.Waiters, c)
			c.missing++
		case o.State == store.Failed:
			failed = o
		}
	}
	if failed != nil {
		c.failDependency(failed)
	} else if c.missing == 0 {
		c.Target.Ready(c)
	}
}

// Resubmit submits a call again after its target has changed.
func (c *Call) Resubmit() {
	held := c.held
	c.stopWaiting()
	c.state, c.held = Waiting, nil
	c.submit()
	c.table.objects.UnholdAll(held)
}

// stopWaiting takes the call off the waiters of its arguments.
func (c *Call) stopWaiting() {
	for i := range c.held.Len() {
		if o := c.table.objects.Get(c.held.At(i)); o != nil {
			o.Waiters = slices.DeleteFunc(o.Waiters, func(w objects.Waiter) bool { return w == objects.Waiter(c) })
		}
	}
	c.missing = 0
}

// Pin holds the arguments of a call that cannot be submitted yet, because its caller may release them at once.
func (c *Call) Pin() (unpin func()) {
	held := c.table.objects.HoldAll(c.deps)
	return func() { c.table.objects.UnholdAll(held) }
}

func (c *Call) findArgument(id yr.ID) *objects.Object {
	if o := c.table.objects.Get(id); o != nil {
		return o
	}
	if o := c.table.objects.Borrow(id); o != nil {
		return o
	}
	return c.reconstructArgument(id)
}

func (c *Call) failMissing(id yr.ID) {
	if c.origin == nil {
		c.Failf(yr.ObjectNotFound, "its argument %s does not exist: it was released, or its job has ended; keep the reference until the call was made", id)
		return
	}
	c.Fail(yr.E("get "+c.ID.String(), yr.Communication,
		"object %s is lost: %s. It cannot be made again, for its argument %s was released; keep the reference as long as the result is needed", c.ID, c.origin.Cause, id))
}

// failDependency passes an argument's error on, so that the caller catches the first function's exception.
func (c *Call) failDependency(o *objects.Object) {
	v := c.table.objects.Value(o, nil)
	if !v.Serialized {
		// The prefix is part of the wire format (pkg/wire/PROTOCOL.md): the C++ SDK reads the ID from it.
		v.Data = append([]byte("an argument ("+o.ID.String()+") failed: "), v.Data...)
	}
	v.Code = yr.DependencyFailed
	c.FailWith(v)
}

// Fetch reports whether the call's code and arguments are in this node's memory. If they are not, it fetches them, and
// Target.Ready is called again.
//
// hot: once per call.
func (c *Call) Fetch() (present bool) {
	for i := range int(c.nvals) {
		if o := c.table.objects.Get(c.deps.At(i)); o != nil {
			c.fetch(o)
		}
	}
	if c.code != nil && !c.code.Object.IsZero() {
		if o := c.table.objects.Get(c.code.Object); o != nil {
			c.fetch(o)
		}
	}
	if c.missing > 0 && c.nvals > 1 {
		c.failIfArgumentsCannotFit()
	}
	return c.missing == 0
}

func (c *Call) failIfArgumentsCannotFit() {
	t, sizes := c.table, make(map[yr.ID]uint64)
	c.Arguments(func(id yr.ID) {
		if o := t.objects.Get(id); o != nil && o.Value.Kind != store.Inline {
			sizes[id] = o.Size()
		}
	})
	if err := t.objects.CheckArguments(sizes); err != nil {
		t.loop.After(0, func() { // its target is in the middle of a dispatch
			if c.state == Waiting {
				c.Fail(yr.Wrap("call "+c.Name(), yr.StoreFull, err))
			}
		})
	}
}

// Input describes the objects that a call takes by value.
type Input struct {
	Bytes   uint64
	AtPeers bool // some are only on other nodes
	Pending bool // some have no value yet, or their node does not respond
}

// Input returns the present state of the call's arguments.
func (c *Call) Input() (input Input) {
	for i := range int(c.nvals) {
		if o := c.table.objects.Get(c.deps.At(i)); o != nil {
			input.Bytes += o.Size()
			input.AtPeers = input.AtPeers || objects.OnlyAtPeer(o)
			input.Pending = input.Pending || o.State == store.Pending || c.table.objects.Stalled(o)
		}
	}
	return input
}

// AwaitReconstructed is Fetch for a worker on another node. It only waits for the arguments that were lost after the
// call became ready, and are being reconstructed, and for those on unreachable nodes.
//
// hot: once per call.
func (c *Call) AwaitReconstructed() (present bool) {
	for i := range int(c.nvals) {
		if o := c.table.objects.Get(c.deps.At(i)); o != nil && (o.State == store.Pending || c.table.objects.AtUnreachablePeer(o)) {
			c.fetch(o)
		}
	}
	return c.missing == 0
}

func (c *Call) fetch(o *objects.Object) {
	if c.Job != nil {
		c.table.objects.Assign(o, c.Job.Tenant)
	}
	if c.table.objects.Fetch(o, c) > 0 {
		c.state = Waiting
		c.missing++
	}
}

// ObjectReady implements objects.Waiter.
func (c *Call) ObjectReady(o *objects.Object) {
	if c.state >= Running {
		return
	}
	c.missing--
	if o.State == store.Failed {
		c.failDependency(o)
	} else if c.missing == 0 {
		c.Target.Ready(c)
	}
}

// FetchFailed implements objects.Waiter.
func (c *Call) FetchFailed(_ *objects.Object, cause error) {
	c.missing--
	c.Fail(yr.Wrap("call "+c.Name(), yr.CodeOf(cause), cause))
}

// Arguments implements spill.Call.
func (c *Call) Arguments(f func(object yr.ID)) {
	for i := range int(c.nvals) {
		f(c.deps.At(i))
	}
}

// Waits implements spill.Call.
func (c *Call) Waits() (undelivered, missing bool) { return c.state < Running, c.missing > 0 }

// Undelivered implements objects.Calls.
func (t *Table) Undelivered() map[yr.ID]int {
	holds := make(map[yr.ID]int)
	for c := range t.calls.Values() {
		if c.runsHere() {
			continue
		}
		for i := range c.held.Len() {
			holds[c.held.At(i)]++
		}
	}
	return holds
}

// runsHere reports whether a worker of this node may be reading the call's arguments. Other nodes read their own copies.
func (c *Call) runsHere() bool {
	if c.state != Running || c.worker == nil {
		return false
	}
	_, _, host := c.worker.Identify()
	return host == nil
}
