package route

// Asks package access about the IDs in a tenant's frames, before the lock is taken, on whichever node they arrive.
// Names need no check, because each tenant has its own.

import (
	"cmp"
	"context"
	"errors"
	"time"

	"yr/agent/calls"
	"yr/pkg/access"
	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

// ownerTimeout covers the restart of a daemon. A session's reader waits that long for the owner of an ID that SDKs
// take only from their own tenant.
const ownerTimeout = 10 * time.Second

// checkFrames marks the frames with IDs that are not known to be the tenant's, which a program can use by mistake. It
// fails for frames that no SDK sends. References are not checked, because they give no access.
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
			s.mark(f, f.call.Dependencies(), access.Object)
		case f.Type == wire.Get:
			s.mark(f, f.body, access.Object)
		case f.message != nil:
			err = s.checkMessage(f)
		case s.r.opt.IsolateTenants || f.isAnnouncement() && !s.r.isRecovering():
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
			s.mark(f, dependency, access.Object)
		}
		return cmp.Or(s.checkIDs(m.GetCodeObject()), s.checkIDs(m.GetInstanceId()))
	case *wirepb.Bind:
		s.mark(f, m.GetInstanceId(), access.Instance)
	case *wirepb.Kill:
		s.mark(f, m.GetInstanceId(), access.Instance)
	case *wirepb.Locate:
		s.mark(f, m.GetIds(), access.Object)
	}
	return nil
}

// isRecovering is true while sessions announce what they hold, which must not wait for other nodes.
func (r *Router) isRecovering() bool {
	defer r.loop.View().Unlock()
	return r.loop.Recovering()
}

// checkReport verifies the ID for which a process says that it has a value.
func (s *Session) checkReport(f *frame) error {
	switch {
	case f.isAnnouncement() && s.checkIDs(f.id[:]) != nil:
		f.Type, f.body = wire.Retain, f.id[:] // the value of a key has an ID of the daemon's
	case f.Type == wire.Taken, f.Type == wire.ResultType && (s.worker == nil || f.id != s.worker.Instance):
		return s.checkIDs(f.id[:])
	}
	return nil
}

// checkIDs is for a frame that cannot be put aside, and so waits for an owner that is not known yet.
func (s *Session) checkIDs(ids wire.IDs) (err error) {
	for i := 0; i < ids.Len() && err == nil; i++ {
		if id := ids.At(i); id.Prefix() != s.ID().Prefix() {
			err = s.r.checkPatiently(access.Question{ID: id, Tenant: s.tenant})
		}
	}
	return err
}

func (r *Router) checkPatiently(q access.Question) error {
	if err := r.opt.Owners.Check(q); !errors.Is(err, access.ErrUndecided) {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), ownerTimeout)
	defer cancel()
	return r.opt.Owners.Await(ctx, q)(q.ID)
}

// objections are the IDs of a frame that its session may not use, or not yet.
type objections struct {
	first     error // of refused
	refused   map[yr.ID]error
	undecided []access.Question
}

func (o *objections) add(q access.Question, err error) {
	switch {
	case errors.Is(err, access.ErrUndecided):
		o.undecided = append(o.undecided, q)
	case err != nil:
		if o.first == nil {
			o.first, o.refused = err, map[yr.ID]error{}
		}
		o.refused[q.ID] = err
	}
}

func (s *Session) mark(f *frame, ids wire.IDs, kind access.Kind) {
	for i := range ids.Len() {
		q := access.Question{ID: ids.At(i), Kind: kind, Tenant: s.tenant}
		if q.ID.Prefix() == s.ID().Prefix() {
			continue
		}
		if err := s.r.opt.Owners.Check(q); err != nil {
			f.objections = cmp.Or(f.objections, &objections{})
			f.objections.add(q, err)
		}
	}
}

// handleMarked fails what a marked frame asks for, or puts the frame aside (withheld.go). The session goes on.
func (s *Session) handleMarked(f *frame) error {
	o, corr := f.objections, f.Corr
	switch m := f.message.(type) {
	case *wirepb.Create:
		if o.first != nil {
			m.Deps, m.Nvals = nil, 0
		}
		return s.create(m, o)
	case *wirepb.Bind:
		return s.bindWhenDecided(m, o)
	case *wirepb.Kill:
		s.whenDecided(o, func() {
			if o.first != nil {
				s.caller.Done(corr, o.first)
			} else {
				s.r.instances.HandleKill(&s.caller, corr, m)
			}
		})
	case *wirepb.Locate:
		return s.locateMarked(corr, m, o)
	default:
		if f.call == nil {
			s.getMarked(f.body, o)
		} else if o.first != nil {
			return s.refuseCall(f.call, o.first)
		} else {
			return s.withholdCall(f.call, o)
		}
	}
	return nil
}

func (s *Session) refuseCall(c *calls.Call, why error) error {
	c.DropDependencies()
	c.Job, c.Target = s.caller.Job, s.r.instances.Failing(s.caller.Job, yr.ID{}, why).Target()
	return s.r.calls.Accept(&s.caller, c)
}

// locateMarked has no location for the objects of a node that does not respond, so it keeps the request's timeout.
func (s *Session) locateMarked(corr uint64, m *wirepb.Locate, o *objections) error {
	waiting := o.undecidedIDs()
	for i, id := range wire.IDs(m.GetIds()).List() {
		if o.refused[id] != nil || waiting[id] {
			clear(m.GetIds()[i*yr.IDLen:][:yr.IDLen]) // no object has this ID
		}
	}
	return s.caller.HandleLocate(corr, m)
}

func (s *Session) getMarked(ids wire.IDs, o *objections) {
	waiting := o.undecidedIDs()
	for _, id := range ids.List() {
		if waiting[id] {
			s.getWhenDecided(id)
		} else {
			s.get(id, o.refused[id])
		}
	}
}

func (s *Session) get(id yr.ID, refusal error) {
	if refusal != nil {
		s.caller.RefuseGet(id, refusal)
	} else {
		s.caller.HandleGet(id)
	}
}

func (o *objections) undecidedIDs() map[yr.ID]bool {
	ids := make(map[yr.ID]bool, len(o.undecided))
	for _, q := range o.undecided {
		ids[q.ID] = true
	}
	return ids
}
