package instances

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"yr/agent/calls"
	"yr/agent/jobs"
	"yr/agent/objects"
	"yr/agent/peers"
	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

// How sessions bind an instance, follow its state and kill it.

// killRetry is the delay before a KILL is tried again while its instance is between two homes.
const killRetry = 50 * time.Millisecond

// visible returns an instance of the session's tenant, or nil.
func (t *Table) visible(s *calls.Caller, id yr.ID) *Instance {
	if in := t.instances[id]; in != nil && (s.Peer != nil || in.job.Tenant == s.Job.Tenant) {
		return in
	}
	return nil
}

// Bind returns the instance for a handle that a session has received, and sends the session its state. If there is no
// such instance, calls of the result fail.
func (t *Table) Bind(s *calls.Caller, id yr.ID) *Instance {
	j := s.Job
	if s.Peer != nil {
		j = t.opt.Jobs.Placeholder()
	}
	end, ended := t.opt.Calls.History().Find(id.String())
	ended = ended && !slices.Contains(end.Trail, mayContinue)
	unknown := !ended && t.instances[id] == nil
	mayHaveMoved := unknown && t.opt.Records != nil && !t.opt.Peers.Standalone() && !t.loop.Recovering()
	in := t.visible(s, id)
	switch {
	case in != nil:
	case s.Peer == nil && t.opt.Peers.IsRemote(id):
		in = t.proxyByTag(id, j)
	case mayHaveMoved && s.Peer == nil:
		in = t.proxyByRecord(id, j)
	case mayHaveMoved && s.Peer.Greeted():
		in = t.tombstone(id, j)
		in.rehomed = true
		in.redirect(s)
		return in
	case unknown && t.loop.Recovering():
		in = t.newInstance(id, j)
		in.setState(yr.StateSuspend, "its worker is coming back after a restart of the node's daemon")
		t.add(in)
	default:
		in = t.tombstone(id, j)
	}
	in.watch(s)
	in.sendState(s)
	return in
}

// Refuse is Bind for a session that may not use the instance.
func (t *Table) Refuse(s *calls.Caller, id yr.ID, why error) *Instance {
	in := t.Failing(s.Job, id, why)
	in.sendState(s)
	return in
}

// Failing returns an unlisted instance whose calls all fail with one error.
func (t *Table) Failing(j *jobs.Job, id yr.ID, why error) *Instance {
	in := t.newInstance(id, j)
	in.state, in.reason, in.failure = yr.StateExited, yr.Reason(why), objects.ErrorValue(why)
	return in
}

// tombstone stands for an instance that does not exist.
func (t *Table) tombstone(id yr.ID, j *jobs.Job) *Instance {
	in, code := t.newInstance(id, j), yr.InstanceNotFound
	end, _ := t.opt.Calls.History().Find(id.String())
	if end.State == yr.StateEvicted.String() {
		code = yr.InstanceEvicted
	}
	in.state, in.reason = yr.StateExited, cmp.Or(end.Reason, "it was terminated, or its job has ended")
	in.failure = objects.ErrorValue(yr.E("call", code, "there is no instance %s: %s", id, in.reason))
	return in
}

func (in *Instance) watch(s *calls.Caller) {
	if in.state.Ended() {
		return
	}
	if in.watchers == nil {
		in.watchers = make(map[*calls.Caller]bool)
	}
	if len(in.watchers) >= in.sweepWatchersAt { // Unbind misses a session that has given the number to another instance
		maps.DeleteFunc(in.watchers, func(s *calls.Caller, _ bool) bool { return s.Closed() })
		in.sweepWatchersAt = 2*len(in.watchers) + 1
	}
	in.watchers[s] = true
}

// Unbind stops the events to a session that has ended.
func (in *Instance) Unbind(s *calls.Caller) { delete(in.resolve().watchers, s) }

func (in *Instance) notifyWatchers() {
	for s := range in.watchers {
		in.sendState(s)
	}
	if in.state.Ended() {
		in.watchers = nil
	}
}

func (in *Instance) wireState() uint32 { return uint32(in.state) } //nolint:gosec // 0 to 13

func (in *Instance) sendState(s *calls.Caller) {
	if in.continuesFor(s) {
		return
	}
	e := &wirepb.InstanceEvent{InstanceId: in.id[:], State: in.wireState(), Kept: in.record != nil, Cause: strings.ToValidUTF8(in.cause, "?")}
	e.HandleObject = in.handles.objectID
	if s.Peer != nil {
		e.Class = in.class
	}
	switch failure := &in.failure; {
	case len(failure.Data) > 0 && failure.Serialized:
		e.Status, e.Error = &wirepb.Status{Code: int32(failure.Code)}, failure.Data
	case len(failure.Data) > 0:
		e.Status = &wirepb.Status{Code: int32(failure.Code), Message: strings.ToValidUTF8(string(failure.Data), "?")}
	case in.state.Ended():
		e.Status = &wirepb.Status{Code: int32(in.exitCode), Message: strings.ToValidUTF8(in.reason, "?")}
	}
	if e.Status != nil {
		e.Status.Detail = uint32(in.failure.Detail)
	}
	s.Send(wire.Instance, 0, e)
	if in.state.Ended() {
		reportEnd(s)
	}
}

// HandleKill terminates an instance, wherever its home is.
func (t *Table) HandleKill(s *calls.Caller, corr uint64, m *wirepb.Kill) {
	id, err := yr.ParseID(string(m.GetInstanceId()))
	end, ended := t.opt.Calls.History().Find(id.String())
	in, proxy, foreign := t.visible(s, id), t.proxies[id], s.Peer == nil && t.opt.Peers.IsRemote(id)
	switch home := proxy.home(); {
	case err != nil:
		s.Done(corr, yr.Wrap("kill", yr.ParamInvalid, err))
	case t.loop.Recovering() && (in == nil || in.worker == nil): // its worker may still come back
		t.loop.AfterRecovery(func() { t.HandleKill(s, corr, m) })
	case in != nil && in.move.home != "", in == nil && proxy != nil && proxy.state == yr.StateSuspend && home == nil:
		t.loop.After(killRetry, func() { t.HandleKill(s, corr, m) })
	case in != nil:
		in.kill(m, func() { s.Done(corr, nil) })
	case foreign && !ended, !foreign && home != nil && home != s.Peer:
		t.forwardKill(id, m, func(err error) { s.Done(corr, err) })
	case foreign && end.State == yr.StateFatal.String(): // perhaps only its proxy has failed, in a partition
		t.forwardKill(id, m, func(err error) {
			if yr.CodeOf(err) == yr.InstanceNotFound {
				err = nil
			}
			s.Done(corr, err)
		})
	case ended:
		s.Done(corr, nil)
	default:
		s.Done(corr, yr.E("kill", yr.InstanceNotFound, "there is no instance %s on this node", id))
	}
}

func (in *Instance) kill(m *wirepb.Kill, done func()) {
	if m.GetRestart() && !in.stopping() && in.mayRestart() {
		if w := in.worker; w != nil && w.HasConnected() { // otherwise its next process has run nothing yet
			w.Kill("it was killed")
		}
		done()
		return
	}
	if m.GetWait() {
		in.onEnded = append(in.onEnded, done)
	} else {
		done()
	}
	if !m.GetForce() {
		in.terminate(yr.InstanceExited, "it was terminated")
		return
	}
	if in.worker != nil {
		in.worker.Kill("it was killed")
	}
	in.terminate(yr.InstanceExited, "it was killed")
}

func (t *Table) forwardKill(id yr.ID, m *wirepb.Kill, done func(error)) {
	t.opt.Peers.Resolve(id.Tag(), func(home *peers.Peer, err error) {
		home = cmp.Or(t.proxies[id].home(), home) // it may have moved
		if home == nil {
			done(yr.E("kill", yr.InstanceNotFound, "there is no instance %s: %s", id, yr.Reason(err)))
			return
		}
		status := &wirepb.Status{}
		home.Request(wire.Kill, m, status, func(err error) {
			if err == nil && status.GetCode() != 0 {
				err = yr.E("kill", yr.Code(status.GetCode()), "%s", status.GetMessage())
			}
			done(err)
		})
	})
}
