package calls

// Who waits for whom, for `yr why`. A node follows the chain as far as its own calls go, and says where it continues.

import (
	"fmt"
	"slices"
	"time"

	"yr/pkg/yr"
)

// Explain follows the chain of calls that a call waits for.
func (c *Call) Explain() yr.Explanation {
	e := yr.Explanation{ID: c.ID.String(), Kind: "call", State: c.state.String(), Reason: c.reason()}
	e.Trail = append(e.Trail, fmt.Sprintf("%s of job %s, for %s", c.Name(), c.Job.ID, c.table.loop.Since(c.since).Round(time.Millisecond)))
	follow(&e, c.blocker(&e.Chain), c)
	return e
}

// ExplainWaits adds the chain of calls that a worker waits for.
func (t *Table) ExplainWaits(e *yr.Explanation, w Worker) { follow(e, t.awaitedBy(w, &e.Chain)) }

// follow adds next and the calls that it waits for. seen is the calls that e has already.
func follow(e *yr.Explanation, next *Call, seen ...*Call) {
	for ; next != nil && len(e.Trail) < yr.MaxTrail; next = next.blocker(&e.Chain) {
		if slices.Contains(seen, next) {
			e.EndInCycle(next.ID.String())
			return
		}
		seen = append(seen, next)
		e.Trail = append(e.Trail, fmt.Sprintf("%s (%s) is %s: %s", next.ID, next.Name(), next.state, next.reason()))
		if next.state == Queued && e.Queued == "" {
			e.Queued = e.Trail[len(e.Trail)-1]
		}
	}
}

// blocker returns the call that c waits for. It returns nil if there is none, or if the chain leaves this node.
func (c *Call) blocker(chain *yr.Chain) *Call {
	method, isMethod := c.Target.(MethodTarget)
	switch {
	case c.peer != nil:
		chain.NextID, chain.NextNode = c.ID.String(), c.peer.Node
	case c.missing > 0:
		id, _ := c.pendingArgument()
		return c.table.Get(id)
	case c.state == Queued && isMethod:
		return method.Occupant()
	case c.state == Running && c.worker != nil:
		if current, serial := c.worker.Current(); serial && current != nil && current != c {
			return current
		}
		return c.table.awaitedBy(c.worker, chain)
	}
	return nil
}

// awaitedBy is blocker for a worker. It chooses the oldest of the unfinished calls that the worker has made.
func (t *Table) awaitedBy(w Worker, chain *yr.Chain) *Call {
	if !w.Blocked() {
		return nil
	}
	if id, _, host := w.Identify(); host != nil {
		chain.NextID, chain.NextNode = id.String(), host.Node
		return nil
	}
	var made []*Call
	for c := range t.calls.Values() {
		if c.caller != nil && c.caller.Worker == w {
			made = append(made, c)
		}
	}
	if len(made) == 0 {
		return nil
	}
	_, serial := w.Current()
	chain.Branches = chain.Branches || len(made) > 1 || !serial
	return slices.MinFunc(made, Compare)
}
