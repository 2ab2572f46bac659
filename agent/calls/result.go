package calls

import (
	"yr/agent/objects"
	"yr/pkg/wire"
	"yr/pkg/yr"
	"yr/store"
)

// IsFailure reports whether the values of a result are an error.
func IsFailure(values []wire.Value) bool { return len(values) == 1 && values[0].Kind == wire.Failed }

// Failf ends a call with a new error of the node.
func (c *Call) Failf(code yr.Code, format string, args ...any) {
	c.Fail(yr.E("call "+c.Name(), code, format, args...))
}

// Fail ends a call with an error of the node.
func (c *Call) Fail(err error) { c.FailWith(objects.ErrorValue(err)) }

// FailWith ends a call with an error value, unless it has ended.
func (c *Call) FailWith(v wire.Value) {
	if c.Ended() {
		return
	}
	if constructor, ok := c.Target.(Constructor); ok {
		constructor.ArgumentsFailed(v)
		return
	}
	c.Complete([]wire.Value{v}, nil)
}

// isOfWorkload reports whether a daemon has made the call, and so takes its result at once.
func (c *Call) isOfWorkload() bool {
	method, isMethod := c.Target.(MethodTarget)
	return c.caller != nil && c.caller.Internal || isMethod && method.ServesWorkload()
}

// Complete stores the results of a call, sends them to its caller, and ends it. maker has the values in its memory.
//
// hot: once per call.
func (c *Call) Complete(values []wire.Value, maker *objects.Client) {
	t := c.table
	if !IsFailure(values) && len(values) != int(c.returns) {
		t.objects.Discard(maker, c.ID, values...)
		c.Failf(yr.Internal, "the worker returned %d values, %d were asked for", len(values), c.returns)
		return
	}
	if c.items != nil && c.items.retry && maker != nil && c.interceptResult(values) {
		return
	}
	failed := IsFailure(values)
	if failed {
		c.failNextItem(values[0])
	}
	for k := range int(c.returns) {
		id, v := c.ID.Return(k), &values[min(k, len(values)-1)]
		if o := t.objects.Get(id); o != nil && o.State == store.Pending {
			if c.Job != nil {
				if err := t.objects.LimitHeap(id, v, c.Job.Tenant); err != nil && !c.isOfWorkload() {
					*v = objects.ErrorValue(err)
				}
			}
			t.objects.SetResult(maker, o, v)
		} else if k < len(values) {
			t.discardResult(id, o, v, maker)
		}
	}
	if failed {
		t.failures++
		t.history.addCall(c, &values[0])
	} else {
		t.recordLineage(c)
	}
	if c.span.recorded() {
		t.recordSpan(c, values)
	}
	if c.items != nil && c.items.kept != nil {
		c.endItemLineage(values)
	} else if c.origin != nil {
		c.origin.Ended()
	}
	if s := c.caller; s != nil && (!s.gone || s.Peer != nil) { // the programs of a lost peer may come back
		t.finished.add(&c.ID)
	}
	if s := c.Caller(); s != nil {
		t.sendResult(s, c, values)
	}
	c.end()
}

// discardResult frees a result whose object o is released or has a value already, and changes v to what the caller gets.
func (t *Table) discardResult(id yr.ID, o *objects.Object, v *wire.Value, maker *objects.Client) {
	if v.Kind != wire.Placed && v.Kind != wire.Away && (maker == nil || maker.Peer == nil) {
		return
	}
	if o == nil || v.Kind != wire.Placed || v.Place != o.Value.Place {
		t.objects.Discard(maker, id, *v)
	}
	switch {
	case v.Kind == wire.Failed:
	case o == nil:
		*v = wire.Value{}
	default:
		*v = t.objects.FullValue(o, nil)
	}
}

func (t *Table) sendResult(s *Caller, c *Call, values []wire.Value) {
	switch {
	case s.Peer != nil:
		t.sendResultToPeer(s, c, values)
	case !s.Evicts && t.fetchResults(s, c):
	case s.Full():
		t.sendStoredResult(s, c.ID, int(c.returns))
	default:
		s.Queue(func(dst []byte) []byte { return wire.AppendResult(dst, 0, c.ID, values) })
	}
}

// fetchResults delays the response until all results are in this node's memory, for an SDK that cannot handle
// values that are elsewhere. It returns false if there is nothing to fetch.
func (t *Table) fetchResults(s *Caller, c *Call) bool {
	var away []*objects.Object
	for k := range int(c.returns) {
		if o := t.objects.Get(c.ID.Return(k)); o != nil && o.State == store.Ready && o.Value.Kind == store.Away {
			away = append(away, o)
		}
	}
	if len(away) == 0 {
		return false
	}
	missing := len(away)
	for _, o := range away {
		t.objects.Fetch(o, objects.Callback(func(error) {
			missing--
			if missing == 0 {
				t.sendStoredResult(s, c.ID, int(c.returns))
			}
		}))
	}
	return true
}

// sendStoredResult reads the results from the object table when the connection can take them.
func (t *Table) sendStoredResult(s *Caller, call yr.ID, returns int) {
	s.WhenWritable(func() {
		values := make([]wire.Value, returns)
		for k := range values {
			if o := t.objects.Get(call.Return(k)); o != nil {
				values[k] = t.objects.FullValue(o, nil)
			}
			if values[k].Kind == wire.Failed {
				values = values[k : k+1]
				break
			}
		}
		s.Queue(func(dst []byte) []byte { return wire.AppendResult(dst, 0, call, values) })
	})
}
