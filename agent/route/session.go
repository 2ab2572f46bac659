package route

import (
	"cmp"
	"context"

	"yr/agent/calls"
	"yr/agent/data"
	"yr/agent/launch"
	"yr/agent/objects"
	"yr/agent/session"
	"yr/agent/workers"
	"yr/pkg/edition"
	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

// Session is the connection of a process or of a peer. It passes each frame to its owner.
type Session struct {
	runsIn  yr.ID // see waits.go; zero for all other sessions
	r       *Router
	caller  calls.Caller
	role    yr.Role
	numbers numbers
	ids     idUse

	// Only of a process:
	sock    *session.Conn
	pid     int
	command string
	edition edition.Edition
	worker  *workers.Worker
	data    *data.Session[objects.Waiter]
	records Records // nil until it uses some
	piece   []byte  // of shared memory on its way to a remote driver; of the goroutine that reads the connection

	actorCalls map[uint64]context.CancelFunc // by corr; nil if the session may send none

	tenant      yr.Tenant // as in Peer
	checksIDs   bool
	withheld    withheld
	confinement *launch.Confinement
}

// ID names the session.
func (s *Session) ID() yr.ID { return s.caller.ID }

// Frames handles a chunk of whole frames. An error is the process's fault, and ends the session.
//
// hot: once per read.
func (s *Session) Frames(frames []byte) (err error) {
	if s.confinement != nil && s.confinement.Sandbox {
		err = checkSandboxFrames(frames)
	}
	// After a stall of this daemon, a request and the frame that gives it up arrive together.
	if requests := wire.GivenUp(frames); len(requests) > 0 {
		s.data.GiveUp(requests)
	}
	for len(frames) > 0 && err == nil {
		switch t := wire.TypeOf(frames); {
		case data.FromSession(t):
			frames, err = s.data.Frames(frames)
		case s.isPiece(t):
			frames, err = wire.While(frames, s.isPiece, s.move)
		default:
			frames, err = s.handleBatch(frames)
		}
	}
	if err != nil {
		s.r.loop.Do(func() { s.caller.Reject(err) })
	}
	return err
}

// handleBatch handles frames up to the first that does not need the lock, in one critical section.
func (s *Session) handleBatch(frames []byte) (rest []byte, err error) {
	b, next := decodeBatch(frames, func(t wire.Type) bool { return !data.FromSession(t) && !s.isPiece(t) })
	defer b.release()
	if err := s.checkFrames(b.frames); err != nil {
		return nil, err
	}
	var spill calls.ArgumentSpill
	s.r.loop.Do(func() {
		results := 0
		for i := 0; i < len(b.frames) && err == nil && !s.caller.Closed(); i++ {
			err = s.handle(&b.frames[i])
			if b.frames[i].isResult() {
				results++
				s.caller.ReleaseArguments(b.frames[i].id)
			}
		}
		err = cmp.Or(err, b.err)
		if err != nil || s.caller.Closed() {
			s.caller.Reject(err)
			return
		}
		if results > 0 {
			s.worker.Frames().EndOfResults(results)
		}
		rest, spill = next, s.caller.TakeSpill()
	})
	s.r.calls.Spill(spill)
	return rest, err
}

// hot: once per frame.
func (s *Session) handle(f *frame) error {
	r, client, ids := s.r, s.caller.Client, wire.IDs(f.body)
	if f.relay != 0 {
		return s.errForbidden(wire.Relay)
	}
	if f.objections != nil {
		return s.handleMarked(f)
	}
	switch f.Type {
	case wire.CallType:
		if s.withheld.lanes[f.call.Number] != nil {
			return s.withholdCall(f.call, &objections{})
		}
		return s.call(f.call)
	case wire.ResultType, wire.Blocked, wire.Unblocked, wire.Yield:
		if s.worker != nil {
			return fromWorkerProcess(s.worker, f, client)
		}
		if f.Type == wire.ResultType {
			return yr.E("result", yr.FrameMalformed, "this session is not a worker")
		}
		s.setWaits(f.Type == wire.Blocked)
	case wire.Taken:
		r.calls.HandleTaken(&s.caller, f.id, f.number)
	case wire.PutType:
		if f.isAnnouncement() {
			return client.HandleAnnounce(f.id, &f.values[0])
		}
		if err := s.noteID(f.id); err != nil {
			return err
		}
		return client.HandlePut(f.id, &f.values[0])
	case wire.Retain, wire.Release:
		return s.count(f.Type, ids)
	case wire.Get:
		for i := range ids.Len() {
			client.HandleGet(ids.At(i))
		}
	case wire.AwaitFree:
		client.HandleAwaitFree(f.Corr, f.id)
	case wire.Evicted:
		client.HandleEvicted(f.Corr, ids)
	case wire.Return:
		return s.returnSlab(f.body, f.Corr)
	case wire.Ping:
		client.SendEmpty(wire.Pong, f.Corr)
	case wire.Pong:
	case wire.Announced:
		s.announced()
	case wire.Spans:
		r.opt.Tracer.RecordEncoded(s.caller.Job.Tenant, f.body)
	case wire.ActorCall:
		return s.callActor(f)
	case wire.Goodbye:
		s.goodbye(f.Corr)
	default:
		return s.handleMessage(f)
	}
	return nil
}

func (s *Session) handleMessage(f *frame) error {
	r, caller := s.r, &s.caller
	switch m := f.message.(type) {
	case *wirepb.Function:
		return s.define(m)
	case *wirepb.Create:
		return s.create(m, &objections{})
	case *wirepb.Bind:
		return s.bind(m)
	case *wirepb.Locate:
		return caller.HandleLocate(f.Corr, m)
	case *wirepb.Lookup:
		r.instances.HandleLookup(caller, f.Corr, m)
	case *wirepb.Kill:
		r.instances.HandleKill(caller, f.Corr, m)
	case *wirepb.Cancel:
		r.calls.HandleCancel(caller, m)
	case *wirepb.LeaseRequest:
		caller.HandleLease(f.Corr, m)
	case *wirepb.GroupAsk:
		s.groupRequest(f.Corr, m)
	case *wirepb.RecordAsk:
		s.recordRequest(f.Corr, m)
	case *wirepb.Measures:
		if len(m.GetOldRules()) > 0 {
			s.reportOldRules(m.GetOldRules())
			return nil
		}
		if s.worker == nil {
			return yr.E("measure", yr.FrameMalformed, "only workers report measures")
		}
		s.worker.HandleMeasures(m)
	default:
		return s.errForbidden(f.Type)
	}
	return nil
}

func (s *Session) errForbidden(t wire.Type) error {
	return yr.E("session", yr.FrameMalformed, "frame type %d is not one that a %s may send", t, s.role)
}

// fromWorkerProcess handles a frame of a worker on any node. maker has the frame's values in its memory.
func fromWorkerProcess(w *workers.Worker, f *frame, maker *objects.Client) error {
	switch frames := w.Frames(); {
	case f.isResult():
		frames.Result(f.Corr, f.id, f.values, maker)
	case f.isItem():
		frames.Item(f.Corr, f.id, f.number, &f.values[0], maker)
	case f.Type == wire.Blocked:
		frames.Blocked(f.number)
	case f.Type == wire.Unblocked:
		frames.Unblocked()
	case f.Type == wire.Yield:
		frames.Yielded(f.number, f.reason)
	default:
		return yr.E("link", yr.FrameMalformed, "frame type %d is not one that a worker's node passes on", f.Type)
	}
	return nil
}

// hot: once per call.
func (s *Session) call(c *calls.Call) error {
	if err := s.noteID(c.ID); err != nil {
		return err
	}
	if f, ok := s.numbers.functions[c.Number]; ok {
		c.Job, c.Target = s.caller.Job, f.target
		return s.r.calls.Accept(&s.caller, c)
	}
	switch in := s.instance(c.Number); {
	case in == nil:
		return yr.E("call "+c.ID.String(), yr.InvokeUsage, "number %d was not defined in this session", c.Number)
	case in.Redirects(&s.caller):
		return nil
	default: // a peer's call belongs to the instance's job
		c.Job, c.Target = cmp.Or(s.caller.Job, in.Job()), in.Target()
	}
	return s.r.calls.Accept(&s.caller, c)
}

// count takes or drops references.
func (s *Session) count(t wire.Type, ids wire.IDs) error {
	for i := range ids.Len() {
		if t == wire.Release {
			s.r.calls.HandleRelease(&s.caller, ids.At(i))
		}
		if err := s.caller.HandleReference(t, ids.At(i)); err != nil {
			return err
		}
	}
	return nil
}

// returnSlab gives back a slab, except for kept bytes.
func (s *Session) returnSlab(body []byte, kept uint64) error {
	segment, generation, err := wire.DecodeReturn(body)
	if err != nil {
		return err
	}
	if kept > 0 {
		err = s.r.opt.Store.Shrink(s.ID(), segment, generation, kept)
	} else {
		err = s.r.opt.Store.Return(s.ID(), segment, generation)
	}
	s.r.objects.MemoryFreed()
	if err != nil { // the lease was an earlier daemon's
		s.r.opt.Log.Debug().Err(err).Stringer("session", s.ID()).Msg("a slab was returned that is not leased")
	}
	return nil
}

// goodbye ends the job of a driver, and responds when its processes are gone.
func (s *Session) goodbye(corr uint64) {
	if s.role == yr.RoleWorker {
		s.caller.Done(corr, nil)
		return
	}
	s.caller.Job.WhenOver(func() { s.caller.Done(corr, nil) })
	s.r.endJob(s.caller.Job, "its driver has finished")
}
