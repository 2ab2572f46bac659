package instances

import (
	"yr/agent/objects"
	"yr/pkg/wire"
	"yr/pkg/yr"
	"yr/store"
)

// Instances that end with their last handle. Each counted handle refers to one small object, so handles are counted
// wherever object references are: in processes, arguments and values, on every node, and after a daemon's restart.
// The instance holds that object too, and ends when no other reference and no call is left.

// handles is what an instance or a proxy knows about its handles.
type handles struct {
	objectID  []byte          // of the object that counted handles refer to; empty if they are not counted
	object    *objects.Object // held by the home while the instance is listed
	uncounted bool            // a handle may exist that does not refer to the object
}

// holdHandleObject starts to watch the references of an instance's handles.
func (in *Instance) holdHandleObject() {
	id, err := yr.ParseID(string(in.options.GetHandleObject()))
	if err != nil || id.Prefix() != in.id.Prefix() {
		return
	}
	table := in.table.opt.Objects
	o := table.Expect(id)
	in.handles.objectID, in.handles.object = id[:], o
	table.HoldAndWatch(o, in.checkReachableSoon)
	if o.State == store.Pending { // After a restart, only the creator would announce the value, and it may be gone.
		table.SetResult(nil, o, &wire.Value{Kind: wire.Inline})
	}
}

func (in *Instance) releaseHandleObject() {
	if o := in.handles.object; o != nil {
		in.handles.object = nil
		in.table.opt.Objects.UnholdWatched(o)
	}
}

// AddUncountedHandle keeps the instance until it is terminated or its job ends.
func (in *Instance) AddUncountedHandle() {
	if in.handles.uncounted {
		return
	}
	in.handles.uncounted = true
	if in.proxy != nil && in.proxy.home != nil {
		in.sendBind()
	}
}

// unreachable reports whether the instance has no handle and no work.
//
// hot: once per call.
func (in *Instance) unreachable() bool {
	return !in.mayHaveHandle() && in.queue.all.Len() == 0 && in.state != yr.StateCreating && !in.table.loop.Recovering()
}

func (in *Instance) mayHaveHandle() bool {
	h := &in.handles
	return h.object == nil || h.uncounted || h.object.References() > 1
}

// checkReachableSoon is for callers that are in the middle of changing the table of objects or calls.
func (in *Instance) checkReachableSoon() {
	if in.unreachable() {
		in.table.loop.After(0, in.endIfUnreachable)
	}
}

// endIfUnreachable accepts a nil instance.
func (in *Instance) endIfUnreachable() {
	switch {
	case in == nil || !in.unreachable():
	case in.options.GetEndWithHandles():
		if in.blueprint != nil && !in.stopping() {
			in.blueprint.dropped = true
		}
		in.terminate(yr.InstanceExited, "its last handle was dropped")
	default:
		in.terminate(yr.InstanceExited, "the process that created it has ended, and no handle of it is left")
	}
}
