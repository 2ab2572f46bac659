package calls

import (
	"yr/agent/lineage"
	"yr/agent/objects"
	"yr/pkg/wire"
	"yr/pkg/yr"
	"yr/store"
)

// A result that is lost with another node is reconstructed by running its call again, if the call has retry_times.
// Package lineage decides which ended calls are kept for that.

// Stateful is a Target that is an instance. Of its results, only the items of generators are reconstructed.
type Stateful interface {
	// Reruns is how often a call may run again.
	Reruns(c *Call) uint32
	// PrepareReruns keeps the instance's code, and returns the objects that are needed to create it again.
	PrepareReruns() (needed wire.IDs)
	// RerunTarget returns the instance, or a substitute if it has ended with its last handle.
	RerunTarget() Target
}

type lineageObjects struct{ table *objects.Table }

func (l lineageObjects) Exists(id yr.ID) bool { return l.table.Get(id) != nil }
func (l lineageObjects) LetGo(id yr.ID)       { l.table.Drop(id) }

func (l lineageObjects) Shared(id yr.ID) bool {
	o := l.table.Get(id)
	return o != nil && (o.Value.Kind == store.Away || o.Value.Kind == store.Shared)
}

func (l lineageObjects) Hold(id yr.ID, limit uint64) (size uint64, ok bool) {
	o := l.table.Get(id)
	if o == nil || o.Size() > limit {
		return 0, false
	}
	l.table.Keep(o)
	return o.Size(), true
}

// recordLineage keeps a successful call, before it releases its arguments.
//
// hot: once per call.
func (t *Table) recordLineage(c *Call) {
	if c.maxRetries == 0 || c.origin != nil || c.items != nil || t.peers.Standalone() || c.Job.Ended() {
		return
	}
	if c.loadArguments() != nil { // they can be spilled if the call has run at a peer
		return
	}
	if kept := t.lineage.Keep(c.describeForLineage()); kept != nil {
		c.copyTo(kept)
	}
}

// reruns is how often the call may run again to reconstruct its results.
func (c *Call) reruns() uint32 {
	if c.stateless {
		return c.maxRetries
	}
	if target, ok := c.Target.(Stateful); ok {
		return target.Reruns(c)
	}
	return 0
}

func (c *Call) describeForLineage() lineage.Ended {
	e := lineage.Ended{ID: c.ID, Returns: int(c.returns), Arguments: c.deps, Runs: c.reruns(), Size: len(c.args) + len(c.deps)}
	if !c.stateless && e.Runs > 0 {
		e.Arguments = append(c.Target.(Stateful).PrepareReruns(), c.deps...)
	}
	return e
}

// copyTo stores what a further run needs.
func (c *Call) copyTo(kept *lineage.Call[Call]) {
	if c.stateless && !c.code.Object.IsZero() {
		c.code.Retain() // until the job ends
	}
	kept.Call = Call{
		ID: c.ID, Job: c.Job, Target: c.Target, Method: c.Method, deps: c.deps, args: c.args, nvals: c.nvals,
		returns: c.returns, flags: c.flags & passedFlags, depth: c.depth, trace: c.trace, origin: kept,
		Group: c.Group, MaxAttempts: c.MaxAttempts,
	}
}

// ObjectFreed implements objects.Calls.
func (t *Table) ObjectFreed(id yr.ID) { t.lineage.Freed(id) }

// Reconstruct implements objects.Calls. The object is pending until the call has run again.
func (t *Table) Reconstruct(o *objects.Object, cause error) bool {
	kept := t.lineage.Maker(o.ID)
	if kept == nil || o.State != store.Ready || o.Value.Kind != store.Away || kept.Call.Job.Ended() || t.loop.ShuttingDown() || !t.objects.Unset(o) {
		return false
	}
	t.runAgain(kept, o.ID, yr.Reason(cause))
	return true
}

func (t *Table) runAgain(kept *lineage.Call[Call], lost yr.ID, cause string) {
	if c := t.generators[kept.Call.ID]; c != nil && c.items.kept == kept {
		kept.Cause = cause
		c.itemLost(lost)
	}
	t.lineage.Again(kept, cause)
}

// CanReconstruct implements objects.Calls.
func (t *Table) CanReconstruct(id yr.ID) bool {
	seen := map[yr.ID]bool{id: true}
	for missing := []yr.ID{id}; len(missing) > 0; missing = missing[1:] {
		kept := t.lineage.Maker(missing[0])
		if kept == nil {
			return false
		}
		if target, ok := kept.Call.Target.(Stateful); ok && target.Reruns(&kept.Call) == 0 { // its instance has ended
			return false
		}
		for _, argument := range kept.Call.deps.List() {
			if !seen[argument] && t.objects.Get(argument) == nil {
				seen[argument], missing = true, append(missing, argument)
			}
		}
	}
	return true
}

// reconstructArgument recreates a released argument of a call that itself runs again. It returns nil if it cannot.
func (c *Call) reconstructArgument(id yr.ID) *objects.Object {
	kept := c.table.lineage.Maker(id)
	if c.origin == nil || kept == nil {
		return nil
	}
	c.table.runAgain(kept, id, c.origin.Cause)
	return c.table.objects.Expect(id)
}

// SubmitReruns submits the calls that reconstruct lost objects.
func (t *Table) SubmitReruns() {
	for kept := t.lineage.Due(); kept != nil; kept = t.lineage.Due() {
		c := kept.Call
		if target, ok := c.Target.(Stateful); ok {
			c.Target = target.RerunTarget()
		}
		t.add(&c)
		if c.stateless {
			c.attempt, c.retries = c.maxRetries-kept.Left(), kept.Left()
		}
		t.retries++
		t.loop.Log.Info().Stringer("call", c.ID).Str("function", c.Name()).Str("cause", kept.Cause).Msg("a call runs again, for its result is lost")
		c.Submit()
	}
}
