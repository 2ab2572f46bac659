package route

import (
	"context"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
	"yr/store"
)

// A kept instance whose home is being drained gets another one. It saves its state and its worker
// ends as in move.go; the next home makes it of its record, as if this one were lost. Unlike then, it is
// known that its unanswered calls have not run: the nodes that sent them are told to send them there.

// rooted says why an instance that is at home here cannot get another home; "" if it can.
func (r *Router) rooted(in *instance) string {
	switch {
	case in.move.home != "":
		return ""
	case in.options.GetPlacement() != "" && in.detached():
		return "it runs a job, which does not move; wait for its end, or stop it"
	case in.options.GetPlacement() != "":
		return "it ends when its attempts, requests and sessions have, and another node has room for what is still needed"
	case in.keep == nil || in.options.GetGroup() != "":
		return "it was made on this node, and only a detached one with recover_retry_times gets another home; end it, or wait for its end"
	case !in.job.ended && in.job.home == nil:
		return "it moves when the program that made it here has ended"
	}
	for s := range in.watchers {
		if s.node != nil && !s.node.drain.knows {
			return tooOld(s.node.node)
		}
	}
	return ""
}

// changesHome reports whether the instance's next move is to another home too.
func (r *Router) changesHome(in *instance) bool { return r.drain.draining && r.rooted(in) == "" }

// handHome asks the next home to take an instance that has no worker.
func (r *Router) handHome(in *instance) {
	n := r.neighbour(in.move.home)
	if !n.drain.knows { // its daemon is being restarted
		r.later(drainEvery, func() { r.findHome(in) })
		return
	}
	kept := proto.CloneOf(in.keep)
	if in.job.ended {
		kept.Job.Home = ""
	}
	m := &wirepb.HandOver{Instance: kept}
	n.request(func(dst []byte, corr uint64) []byte { return wire.AppendMessage(dst, wire.HandOver, corr, m) },
		func(wire.Header, []byte, error) { r.findHome(in) })
}

// findHome lets the instance's record decide what has become of that.
func (r *Router) findHome(in *instance) {
	there := slices.Contains(r.staying(), in.move.home) // before the record is read: a node that is gone writes none
	r.background(func(ctx context.Context) {
		record, ok, err := r.opt.Keeper.Find(ctx, in.id)
		m := &wirepb.KeptInstance{}
		if err == nil && ok {
			err = proto.Unmarshal(record, m)
		}
		r.turn(func() {
			switch {
			case in.keep == nil || in.state != yr.StateSuspend: // it has ended
			case err == nil && yr.Node(m.GetNode()) != r.opt.Node:
				r.leftHome(in)
			case err == nil && !there:
				in.move.home = ""
				in.restarts, in.moves = in.restarts+1, in.moves+1
				r.ctorReady(in)
			default:
				r.later(drainEvery/10, func() {
					if in.keep != nil {
						r.handHome(in)
					}
				})
			}
		})
	})
}

// adopt makes this node the home of an instance, and calls then when that runs or has ended.
func (n *neighbour) adopt(m *wirepb.KeptInstance, then func()) error {
	r := n.r
	id, err := yr.ParseID(string(m.GetCreate().GetInstanceId()))
	if err != nil {
		return yr.Wrap("adopt instance", yr.FrameMalformed, err)
	}
	var await func()
	await = func() {
		if in := r.instances[id]; in != nil && in.state != yr.StateRunning && !in.state.Ended() {
			r.later(tickBusy, await)
			return
		}
		// Behind its record, and the references that its state has brought.
		r.registry.add(func() { r.turn(func() { r.references.WhenAnswered(then) }) })
	}
	driverAt, _ := yr.ParseTag(m.GetJob().GetHome()) // none: its job has ended
	r.reach(driverAt, func(at *neighbour, gone error) {
		switch in := r.instances[id]; {
		case in != nil:
			r.keepRecord(in)
		case r.recovery != nil || r.closing: // it is asked again
		case gone == nil:
			err = r.makeKept(id, m, r.mirror(at, m.GetJob()), 1)
		default:
			err = r.makeKept(id, m, r.driverless(m.GetJob()), 1)
		}
		if err != nil {
			r.opt.Log.Error().Err(err).Stringer("instance", id).Msg("an instance of a drained node could not be made")
		}
		await()
	})
	return nil
}

// leftHome forgets an instance that is at home elsewhere now. Sessions here call it as any other there.
func (r *Router) leftHome(in *instance) {
	delete(r.instances, in.id)
	delete(in.job.instances, in)
	in.keep, in.record = nil, nil
	r.forgetName(in)
	r.dropCtor(in)
	r.endMove(in)
	in.moved, in.boundTo = true, r.sought(in.id, in.job)
	for s := range in.watchers {
		if s.toldMoved(in) {
			s.tellMoved(in.id)
		} else {
			in.boundTo.watch(s)
		}
	}
	in.watchers = nil
	var calls []*call
	for c := range r.calls.Values() {
		if c.in == in {
			calls = append(calls, c)
		}
	}
	sortCalls(calls)
	var results []yr.ID
	for _, c := range calls {
		c.boxed = false
		if s := c.caller; s != nil && s.toldMoved(in) {
			r.end(c)
			for k := range int(c.returns) {
				results = append(results, c.id.Return(k))
				_ = s.holder.Release(c.id.Return(k), 1) // it may have given it back
			}
			continue
		}
		c.in, c.waiting = in.boundTo, 0
		r.forward(c, c.resent)
	}
	for _, id := range results {
		if r.names.Get(id) != nil { // another call here waits for it
			r.borrow(id)
		}
	}
	r.jobMayEnd(in.job)
	r.kick()
}

// toldMoved reports whether the session is a node that is told to send its calls of an instance elsewhere.
//
// hot: once per call of another node.
func (s *Session) toldMoved(in *instance) bool {
	return in.moved && s.node != nil && s.node.drain.knows
}

// tellMoved does that, behind the results of the calls that have run.
func (s *Session) tellMoved(id yr.ID) {
	e := &wirepb.InstanceEvent{InstanceId: id[:], Moved: true}
	s.r.references.WhenAnswered(func() {
		s.queue(func(dst []byte) []byte { return wire.AppendMessage(dst, wire.Instance, 0, e) })
	})
}

// mayHaveMoved reports whether an instance of which nothing is known here may be at home elsewhere.
func (r *Router) mayHaveMoved(s *Session, id yr.ID) bool {
	if r.opt.Keeper == nil || r.alone() || r.recovery != nil || r.instances[id] != nil {
		return false
	}
	_, ended := r.ended.find(id.String())
	return !ended && (s.node == nil && !r.isRemote(id) || s.node != nil && s.node.drain.knows)
}

// bindMoved takes a BIND for such an instance.
func (s *Session) bindMoved(number uint32, id yr.ID) error {
	if s.node == nil {
		return s.bindNumber(number, s.r.sought(id, s.job))
	}
	in := s.r.buried(id, &job{})
	in.moved = true
	s.tellMoved(id)
	return s.number(number, target{in: in})
}

// sought is the stand-in for an instance that only the records know of.
func (r *Router) sought(id yr.ID, j *job) *instance {
	in := r.remoteInstances[id]
	if in == nil {
		in = &instance{r: r, id: id, job: j, options: &wirepb.Options{}, class: "instance", lanes: make(map[yr.Prefix]*lane), remote: &remoteHome{}}
		r.seek(in, errNoInstance(id))
	}
	return in
}

func errNoInstance(id yr.ID) error {
	return yr.E("call", yr.InstanceNotFound, "there is no instance %s: it was terminated, or its job has ended", id)
}

// instanceMoved is told that an instance is not at home on the node.
func (n *neighbour) instanceMoved(in *instance) {
	r := n.r
	r.afterResults(func() {
		if n.instances[in.id] == in {
			delete(n.instances, in.id)
			in.kept = true
			r.suspendRemote(in, n.calls, errNoInstance(in.id))
		}
	})
}

// cameHere makes a stand-in a second handle of its instance, which is at home on this node now.
func (r *Router) cameHere(in, own *instance) {
	delete(r.remoteInstances, in.id)
	in.boundTo = own
	for s := range in.watchers {
		own.watch(s)
		own.tell(s)
	}
	parked := in.remote.parked
	in.watchers, in.remote.parked = nil, nil
	for _, c := range parked {
		if c.state == callEnded {
			continue
		}
		// It is submitted anew, and must not wait twice for an argument.
		for i := range c.held.Len() {
			if n := r.names.Get(c.held.At(i)); n != nil && n.State == store.Pending {
				n.Waiters = slices.DeleteFunc(n.Waiters, func(w waiter) bool { return w.call == c })
			}
		}
		before := &call{held: c.held}
		c.state, c.waiting, c.in = callWaiting, 0, own
		r.submit(c)
		r.letGo(before)
	}
}

// killRetry is how soon a KILL is looked at again whose instance is between two homes.
const killRetry = 50 * time.Millisecond

// killMoved takes a KILL for an instance that is moving from here or has moved, and reports whether it is one.
func (s *Session) killMoved(in *instance, id yr.ID, corr uint64, m *wirepb.Kill) bool {
	r := s.r
	there := r.remoteInstances[id]
	switch {
	case in != nil && in.move.home != "", in == nil && there != nil && there.state == yr.StateSuspend && there.remote.home == nil:
		r.later(killRetry, func() { s.kill(corr, m) })
	case in == nil && there != nil && there.remote.home != nil && there.remote.home != s.node && (s.node != nil || !r.isRemote(id)):
		s.killRemote(id, corr, m)
	default:
		return false
	}
	return true
}
