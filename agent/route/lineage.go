package route

import (
	"yr/agent/lineage"
	"yr/pkg/wire"
	"yr/pkg/yr"
	"yr/store"
)

// Objects that were lost with another node are made again by the calls that made them,
// if those may run twice (retry_times). Which calls are kept for that, and how long, is
// decided by agent/lineage; here they end, lose their results and begin again.

// lineageObjects are the router's objects as the lineage sees them.
type lineageObjects struct{ r *Router }

func (o lineageObjects) Exists(id yr.ID) bool { return o.r.names.Get(id) != nil }

func (o lineageObjects) Shared(id yr.ID) bool {
	n := o.r.names.Get(id)
	return n != nil && (n.Value.Kind == store.Away || n.Value.Kind == store.Shared)
}

func (o lineageObjects) Hold(id yr.ID, most uint64) (size uint64, ok bool) {
	n := o.r.names.Get(id)
	if n == nil || n.Size() > most {
		return 0, false
	}
	o.r.names.Hold(n)
	return n.Size(), true
}

func (o lineageObjects) LetGo(id yr.ID) { o.r.names.Unhold(o.r.names.Get(id)) }

// keepEnded keeps a call that has ended well, before it lets go of its arguments.
//
// hot: once per call.
func (r *Router) keepEnded(c *call) {
	if c.origin != nil || c.fn == nil || c.fn.retries == 0 || c.items != nil || r.opt.Cluster == nil || c.job.ended {
		return
	}
	o := r.lineage.Keep(lineage.Ended{ID: c.id, Returns: int(c.returns), Arguments: c.deps, Runs: c.fn.retries, Size: len(c.args) + len(c.deps)})
	if o == nil {
		return
	}
	o.Call = call{
		id: c.id, job: c.job, fn: c.fn, deps: c.deps, method: c.method, args: c.args, nvals: c.nvals,
		returns: c.returns, argsBlob: c.argsBlob, direct: c.direct, depth: c.depth, trace: c.trace, origin: o,
	}
}

// remake has an object made again whose bytes are lost. Until then it is as if it had
// never had its value; whoever asks for it waits.
func (r *Router) remake(n *store.Name[waiter], cause error) bool {
	o := r.lineage.Maker(n.ID)
	if o == nil || n.State != store.Ready || n.Value.Kind != store.Away || o.Call.job.ended || r.closing {
		return false
	}
	r.references.GiveBack(n.ID)
	if err := r.names.Unset(n); err != nil {
		r.opt.Log.Error().Err(err).Stringer("object", n.ID).Msg("a lost object could not be made again")
		return false
	}
	r.lineage.Again(o, yr.Reason(cause))
	return true
}

// revive returns the name of an argument that is gone, and has it made again, if that is
// for a call that runs again itself.
func (r *Router) revive(c *call, id yr.ID) *store.Name[waiter] {
	if c.origin == nil {
		return nil
	}
	o := r.lineage.Maker(id)
	if o == nil {
		return nil
	}
	r.lineage.Again(o, c.origin.Cause)
	return r.names.Expect(id)
}

// runDue begins the calls that are to run again.
func (r *Router) runDue() {
	for o := r.lineage.Due(); o != nil; o = r.lineage.Due() {
		c := o.Call
		c.since = r.now
		c.attempt, c.retries = c.fn.retries-o.Left(), o.Left()
		r.calls.Set(c.id, &c)
		r.counters.retries.Add(1)
		r.opt.Log.Info().Stringer("call", c.id).Str("function", c.fn.name).Str("cause", o.Cause).Msg("a call runs again, for its result is lost")
		r.submit(&c)
	}
}

// unmakeable is the error of an object that was lost and cannot be made again.
func unmakeable(c *call, argument yr.ID) wire.Value {
	return errorValue(yr.E("get "+c.id.String(), yr.Communication,
		"object %s is lost: %s. It cannot be made again, for its argument %s was released; keep the reference as long as the result is needed", c.id, c.origin.Cause, argument))
}
