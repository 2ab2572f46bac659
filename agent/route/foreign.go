package route

// Keeps a tenant's session from using the objects and instances of other tenants. The IDs in its frames are checked
// here, before the lock is taken, on whichever node they arrive. Names need no check, because each tenant has its own.

import (
	"cmp"

	"yr/agent/calls"
	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

// checkFrames marks the frames that use another tenant's IDs, which a program can do by mistake. It fails for frames
// that no SDK sends. References are not checked, because they give no access.
//
// hot: once per read.
func (s *Session) checkFrames(frames []frame) (err error) {
	if !s.checksIDs {
		return nil
	}
	for i := 0; i < len(frames) && err == nil; i++ {
		f := &frames[i]
		switch {
		case f.call != nil:
			s.markForeign(f, f.call.Dependencies(), false)
		case f.Type == wire.Get:
			s.markForeign(f, f.body, false)
		case f.message != nil:
			err = s.checkMessage(f)
		case s.r.opt.IsolateTenants:
			err = s.checkReport(f)
		}
	}
	return err
}

func (s *Session) checkMessage(f *frame) error {
	switch m := f.message.(type) {
	case *wirepb.Function:
		m.CodeValue = nil
		return s.checkIDs(m.GetCodeObject())
	case *wirepb.Create:
		for _, dependency := range m.GetDeps() {
			s.markForeign(f, dependency, false)
		}
		return cmp.Or(s.checkIDs(m.GetCodeObject()), s.checkIDs(m.GetInstanceId()))
	case *wirepb.Bind:
		s.markForeign(f, m.GetInstanceId(), true)
	case *wirepb.Kill:
		s.markForeign(f, m.GetInstanceId(), true)
	case *wirepb.Locate:
		s.markForeign(f, m.GetIds(), false)
	}
	return nil
}

// checkReport verifies the ID for which a process says that it has a value.
func (s *Session) checkReport(f *frame) error {
	switch {
	case f.Type == wire.PutType && f.Flags&wire.Announce != 0 && s.checkIDs(f.id[:]) != nil:
		f.Type, f.body = wire.Retain, f.id[:] // the value of a key has an ID of the daemon's
	case f.Type == wire.Taken, f.Type == wire.ResultType && (s.worker == nil || f.id != s.worker.Instance):
		return s.checkIDs(f.id[:])
	}
	return nil
}

// refusal says which IDs of a frame its session may not use.
type refusal struct {
	first error
	byID  map[yr.ID]error
}

func (s *Session) markForeign(f *frame, ids wire.IDs, isInstance bool) {
	for i := range ids.Len() {
		id := ids.At(i)
		if id.Prefix() == s.ID().Prefix() {
			continue
		}
		if err := s.r.opt.Prefixes.Check(id, s.tenant, isInstance); err != nil {
			f.refused = cmp.Or(f.refused, &refusal{err, map[yr.ID]error{}})
			f.refused.byID[id] = err
		}
	}
}

func (s *Session) checkIDs(ids wire.IDs) error {
	var f frame
	if s.markForeign(&f, ids, false); f.refused != nil {
		return f.refused.first
	}
	return nil
}

// handleRefused fails what a marked frame asks for. The session goes on.
func (s *Session) handleRefused(f *frame) error {
	r, why := s.r, f.refused.first
	switch m := f.message.(type) {
	case *wirepb.Create:
		m.Deps, m.Nvals = nil, 0
		return s.create(m, why)
	case *wirepb.Bind:
		err := s.numbers.check(m.GetNumber())
		if err == nil {
			s.numbers.setInstance(m.GetNumber(), r.instances.Refuse(&s.caller, yr.ID(m.GetInstanceId()), why))
		}
		return err
	case *wirepb.Kill:
		s.caller.Done(f.Corr, why)
	case *wirepb.Locate:
		for i, id := range wire.IDs(m.GetIds()).List() {
			if f.refused.byID[id] != nil {
				clear(m.GetIds()[i*yr.IDLen:][:yr.IDLen]) // no object has this ID
			}
		}
		return s.caller.HandleLocate(f.Corr, m)
	default:
		if f.call != nil {
			return s.refuseCall(f.call, why)
		}
		for _, id := range wire.IDs(f.body).List() {
			if err := f.refused.byID[id]; err != nil {
				s.caller.RefuseGet(id, err)
			} else {
				s.caller.HandleGet(id)
			}
		}
	}
	return nil
}

func (s *Session) refuseCall(c *calls.Call, why error) error {
	c.DropDependencies()
	c.Job, c.Target = s.caller.Job, s.r.instances.Failing(s.caller.Job, yr.ID{}, why).Target()
	return s.r.calls.Accept(&s.caller, c)
}
