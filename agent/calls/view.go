package calls

import (
	"fmt"
	"time"

	"yr/pkg/yr"
	"yr/store"
)

// maxSummarized bounds the calls that a summary inspects under the lock.
const maxSummarized = 10_000

// List returns the unfinished calls.
func (t *Table) List() []yr.CallView {
	list := make([]yr.CallView, 0, t.Len())
	for c := range t.calls.Values() {
		v := yr.CallView{ID: c.ID, Function: c.Name(), Job: c.Job.ID, State: c.state.String(), Attempt: int(c.attempt), Since: c.since, Reason: c.reason()}
		v.Worker, v.Node = t.locate(c.worker)
		v.Reconstructs = c.origin != nil
		if method, ok := c.Target.(MethodTarget); ok {
			v.Instance = method.InstanceID()
		}
		if c.state == Running && c.worker != nil {
			current, serial := c.worker.Current()
			v.Behind = serial && current != nil && current != c
		}
		list = append(list, v)
	}
	return list
}

// locate returns the ID and the node of a worker, which may be nil.
func (t *Table) locate(w Worker) (string, yr.Node) {
	if w == nil {
		return "", t.loop.Node
	}
	id, _, host := w.Identify()
	if host != nil {
		return id.String(), host.Node
	}
	return id.String(), t.loop.Node
}

// Summarize adds calls that have waited since before a time to a summary.
func (t *Table) Summarize(s *yr.Summary, before time.Time) {
	s.Calls = t.Len()
	seen := 0
	for c := range t.calls.Values() {
		if c.state != Running && c.since.Before(before) && s.Admits(c.since) {
			s.AddWaiting(yr.Issue{Kind: "call", ID: c.ID.String(), Name: c.Name(), State: c.state.String(), Reason: c.reason(), Since: c.since})
		}
		seen++
		if seen == maxSummarized {
			return
		}
	}
}

func (c *Call) reason() string {
	switch {
	case c.peer != nil:
		return "it was sent to node " + string(c.peer.Node) + ", where its instance is"
	case c.state == Running && c.worker == nil:
		return "the node of its instance is being looked for"
	case c.state == Running:
		return c.runningReason()
	case c.withheld != notWithheld:
		return "it waits for the node that knows whether its arguments and its instance belong to its tenant"
	case c.missing > 0:
		if id, ok := c.pendingArgument(); ok {
			return fmt.Sprintf("it waits for %d of its arguments, first %s", c.missing, id)
		}
		return "it waits for its arguments"
	case c.table.loop.Recovering():
		return "the node's daemon was restarted; workers are coming back"
	}
	return c.Target.WaitReason()
}

func (c *Call) runningReason() string {
	id, pid, host := c.worker.Identify()
	switch current, serial := c.worker.Current(); {
	case serial && current != nil && current != c:
		return fmt.Sprintf("it was sent to worker %s, which runs %s before it", id, current.ID)
	case c.worker.Blocked():
		return fmt.Sprintf("it runs on worker %s and waits inside (see the calls it made)", id)
	case host != nil:
		return fmt.Sprintf("it runs on worker %s (pid %d on node %s)", id, pid, host.Node)
	}
	return fmt.Sprintf("it runs on worker %s (pid %d)", id, pid)
}

func (c *Call) pendingArgument() (yr.ID, bool) {
	for i := range c.deps.Len() {
		if o := c.table.objects.Get(c.deps.At(i)); o != nil && o.State == store.Pending {
			return o.ID, true
		}
	}
	return yr.ID{}, false
}

// BlocksDrain reports whether any call needs this node. A forwarded call whose caller is gone does not.
func (t *Table) BlocksDrain() bool {
	for c := range t.calls.Values() {
		if c.peer == nil || c.Caller() != nil && !c.caller.Closed() {
			return true
		}
	}
	return false
}

// Totals returns the numbers of accepted calls, of retries and of failures.
func (t *Table) Totals() (accepted, retries, failures uint64) {
	return t.accepted, t.retries, t.failures
}

// Check verifies that no ended call is listed.
func (t *Table) Check() error {
	var argumentBytes uint64
	for c := range t.calls.Values() {
		if t.Get(c.ID) != c || c.Ended() {
			return fmt.Errorf("call %s is %s and still listed", c.ID, c.state)
		}
		argumentBytes += uint64(len(c.args))
	}
	if argumentBytes != t.argumentBytes {
		return fmt.Errorf("the calls have %d bytes of arguments on the heap, and %d are counted", argumentBytes, t.argumentBytes)
	}
	return nil
}

// MarkPrefixes adds the prefix of each unfinished call to a set.
func (t *Table) MarkPrefixes(used map[yr.Prefix]bool) {
	for c := range t.calls.Values() {
		used[c.ID.Prefix()] = true
	}
}
