package route

import (
	"strings"

	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

// Handles: how sessions get hold of an instance, what they are told of it, and how they end it.

// announce tells those who hold a handle what became of the instance.
func (in *instance) announce() {
	for s := range in.watchers {
		in.tell(s)
	}
	if in.state.Ended() {
		in.watchers = nil
	}
}

// tell sends one session the state of the instance.
func (in *instance) tell(s *Session) {
	e := &wirepb.InstanceEvent{InstanceId: in.id[:], State: uint32(in.state), Kept: in.keep != nil} //nolint:gosec // 0 to 13
	if s.node != nil {
		e.Class = in.class
	}
	if len(in.failure.Data) > 0 {
		e.Status = &wirepb.Status{Code: int32(in.failure.Code), Detail: uint32(in.failure.Detail)}
		if in.failure.Serialized {
			e.Error = in.failure.Data
		} else {
			e.Status.Message = strings.ToValidUTF8(string(in.failure.Data), "?")
		}
	} else if in.state.Ended() {
		e.Status = &wirepb.Status{Code: int32(yr.InstanceExited), Message: in.reason, Detail: uint32(in.failure.Detail)}
	}
	s.queue(func(dst []byte) []byte { return wire.AppendMessage(dst, wire.Instance, 0, e) })
}

// bind takes a BIND frame: a handle that came from somewhere else.
func (s *Session) bind(m *wirepb.Bind) error {
	id, err := yr.ParseID(string(m.GetInstanceId()))
	if err != nil {
		return yr.Wrap("bind", yr.ParamInvalid, err)
	}
	r := s.r
	in := s.instance(id)
	switch {
	case in != nil:
	case r.mayHaveMoved(s, id):
		return s.bindMoved(m.GetNumber(), id)
	case s.node != nil: // in a restart, it may be on its way back
		in = r.absent(id, &job{instances: make(map[*instance]struct{})})
	case r.isRemote(id):
		in = r.remoteInstance(id, s.job)
	default:
		in = r.absent(id, s.job)
	}
	return s.bindNumber(m.GetNumber(), in)
}

// bindNumber gives a known instance a number and has the session told of it.
func (s *Session) bindNumber(number uint32, in *instance) error {
	if err := s.number(number, target{in: in}); err != nil {
		return err
	}
	in = in.real()
	in.watch(s)
	in.tell(s)
	return nil
}

// instance finds one that the session may know of: its tenant's.
func (s *Session) instance(id yr.ID) *instance {
	if in := s.r.instances[id]; in != nil && (s.node != nil || in.job.tenant == s.job.tenant) {
		return in
	}
	return nil
}

// watch has the session told what becomes of the instance.
func (in *instance) watch(s *Session) {
	if in.state.Ended() {
		return
	}
	if in.watchers == nil {
		in.watchers = make(map[*Session]struct{})
	}
	in.watchers[s] = struct{}{}
}

// buried stands for an instance that is not there any more.
func (r *Router) buried(id yr.ID, j *job) *instance {
	in := &instance{r: r, id: id, job: j, options: &wirepb.Options{}, class: "instance", state: yr.StateExited, lanes: map[yr.Prefix]*lane{}}
	in.reason = "it was terminated, or its job has ended"
	if e, ok := r.ended.find(id.String()); ok {
		in.reason = e.Reason
	}
	in.failure = errorValue(yr.E("call", yr.InstanceNotFound, "there is no instance %s: %s", id, in.reason))
	return in
}

// kill takes a KILL frame.
func (s *Session) kill(corr uint64, m *wirepb.Kill) {
	r := s.r
	id, err := yr.ParseID(string(m.GetInstanceId()))
	if err != nil {
		s.done(corr, yr.Wrap("kill", yr.ParamInvalid, err))
		return
	}
	in := s.instance(id)
	if s.killMoved(in, id, corr, m) {
		return
	}
	if in == nil {
		if _, ok := r.ended.find(id.String()); ok {
			s.done(corr, nil) // it has ended already, which is what was asked for
			return
		}
		if s.node == nil && r.isRemote(id) {
			s.killRemote(id, corr, m)
			return
		}
		s.done(corr, yr.E("kill", yr.InstanceNotFound, "there is no instance %s on this node", id))
		return
	}
	in = in.real()
	if m.GetWait() {
		in.killers = append(in.killers, reply{s, corr})
	} else {
		s.done(corr, nil)
	}
	r.endInstance(in, yr.StateExited, yr.E("instance "+in.label(), yr.InstanceExited, "it was terminated"))
}
