package route

import (
	"cmp"

	"yr/agent/calls"
	"yr/agent/data"
	"yr/agent/objects"
	"yr/agent/peers"
	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

// The frames of other nodes.

func (r *Router) newPeerSession(p *peers.Peer) *Session {
	s := &Session{r: r, role: yr.RoleNode, caller: calls.Caller{Client: r.objects.PeerClient(p)}}
	s.caller.InstanceEnded = s.instanceEnded
	return s
}

// FromNode handles a chunk of whole frames of another node.
func (r *Router) FromNode(node yr.Node, frames []byte) (err error) {
	for len(frames) > 0 && err == nil {
		if data.FromPeer(wire.TypeOf(frames)) {
			frames, err = r.data.FromNode(node, frames)
		} else {
			frames, err = r.handlePeerBatch(node, frames)
		}
	}
	if err != nil {
		r.opt.Log.Error().Err(err).Str("node", string(node)).Msg("a node sent what it may not")
	}
	return err
}

func (r *Router) handlePeerBatch(node yr.Node, frames []byte) (rest []byte, err error) {
	handshake := wire.TypeOf(frames) == wire.Greet
	b, next := decodeBatch(frames, func(t wire.Type) bool { return (t == wire.Greet) == handshake && !data.FromPeer(t) })
	defer b.release()
	var spill calls.ArgumentSpill
	handle := func() {
		p := r.peers.Connect(node)
		if !p.Active() {
			return
		}
		for i := 0; i < len(b.frames) && err == nil; i++ {
			s := r.peerSessions.Of(p)
			err = s.handlePeer(&b.frames[i])
			spill = append(spill, s.caller.TakeSpill()...)
		}
		rest, err = next, cmp.Or(err, b.err)
	}
	if handshake { // it may reveal the loss of the peer, which the data system must see at the same moment
		r.data.Whole(handle)
	} else {
		r.loop.Do(handle)
	}
	r.calls.Spill(spill)
	return rest, err
}

// hot: once per frame.
func (s *Session) handlePeer(f *frame) error {
	r, client, p := s.r, s.caller.Client, s.caller.Peer
	switch f.relay {
	case toWorker:
		return r.workers.Relay(p, f.worker, f.Header, f.body, int(f.depth))
	case fromWorker:
		return s.fromRemoteWorker(f)
	}
	switch f.Type {
	case wire.CallType, wire.Taken, wire.Release, wire.Get, wire.Ping, wire.Bind, wire.Kill, wire.Lookup, wire.Cancel, wire.GroupAsk:
		return s.handle(f)
	case wire.ResultType:
		if f.isItem() {
			r.calls.HandlePeerItem(p, f.id, f.number, &f.values[0])
		} else {
			r.calls.HandlePeerResult(p, f.id, f.values)
		}
	case wire.ObjectType:
		return client.HandleObject(f.id, f.values)
	case wire.Borrow:
		client.HandleBorrow(f.body)
	case wire.Lent:
		granted, refused, err := wire.DecodeLent(f.body)
		if err != nil {
			return err
		}
		client.HandleLent(granted, refused)
	case wire.Forget:
		r.objects.HandleForget(f.body)
	case wire.PutType:
		if f.Flags&wire.Announce != 0 && r.loop.Recovering() {
			return client.HandleAnnounce(f.id, &f.values[0])
		}
	case wire.Done, wire.Found, wire.GroupAnswer, wire.HandedOver:
		p.HandleResponse(f.Header, f.body)
	case wire.Pong:
		r.workers.HandlePong(p, f.Corr)
	case wire.Reunited:
		r.peers.HandleResynced(p)
	default:
		return s.handlePeerMessage(f)
	}
	return nil
}

func (s *Session) fromRemoteWorker(f *frame) error {
	r, client := s.r, s.caller.Client
	switch w := r.workers.Remote(client.Peer, f.worker); {
	case w != nil && f.isResult():
		w.HandleRemoteResult(f.Corr, f.id, f.values)
	case w != nil:
		return fromWorkerProcess(w, f, client)
	case r.loop.Recovering(): // the peer will report the worker, and repeat this frame
	case f.isItem():
		r.objects.Discard(client, calls.ItemID(f.id, f.number), f.values...)
	case f.isResult():
		r.objects.Discard(client, f.id, f.values...)
	}
	return nil
}

func (s *Session) handlePeerMessage(f *frame) error {
	r, p := s.r, s.caller.Peer
	switch m := f.message.(type) {
	case *wirepb.Greet:
		return r.handleGreet(p, m)
	case *wirepb.Hire:
		return r.workers.HandleStart(p, m)
	case *wirepb.Demand:
		r.capacity.HandleDemand(p, m)
	case *wirepb.Hired:
		r.workers.HandleStarted(p, m)
	case *wirepb.Dismiss:
		if m.GetAction() == wirepb.Dismiss_STOP {
			r.workers.HandleStop(p, m)
		} else {
			r.workers.HandlePause(p, m)
		}
	case *wirepb.Gone:
		r.workers.HandleGone(p, m)
	case *wirepb.KeptWorker:
		return r.workers.HandleKept(p, m, r.instances)
	case *wirepb.WantedWorker:
		return r.workers.HandleWanted(p, m)
	case *wirepb.ResumedWorker:
		r.workers.HandleResumed(p, m)
	case *wirepb.InstanceEvent:
		return r.instances.HandleEvent(p, m)
	case *wirepb.JobEnd:
		r.handleJobEnd(p, f.Type, m)
	case *wirepb.JobInfo:
		if r.loop.Recovering() {
			r.jobs.Ensure(m).MirroredBy(p)
		}
	case *wirepb.Reserve:
		return r.reserveBundle(p, f.Corr, m)
	case *wirepb.Reserved:
		if !p.HandleResponse(f.Header, f.body) {
			return r.capacity.Groups().HandleReserved(p.Node, m)
		}
	case *wirepb.Unreserve:
		return r.capacity.Groups().Unreserve(p.Node, m)
	case *wirepb.HandOver:
		if m.GetUpgrade() != nil {
			s.upgrade(f.Corr, m.GetUpgrade())
			return nil
		}
		return s.takeOver(f.Corr, m)
	case *wirepb.Heirs:
		if f.Corr == objects.Withdrawal {
			r.objects.HandleWithdrawal(m.GetHeirs())
			return nil
		}
		return r.objects.HandleSuccessors(m.GetHeirs())
	default:
		return s.errForbidden(f.Type)
	}
	return nil
}

// handleJobEnd takes a peer's request to end a job, or its confirmation of one.
func (r *Router) handleJobEnd(p *peers.Peer, t wire.Type, m *wirepb.JobEnd) {
	confirm := func() { p.Send(wire.JobEnded, 0, &wirepb.JobEnd{Job: m.GetJob()}) }
	switch j := r.jobs.Get(yr.Job(m.GetJob())); {
	case t == wire.JobEnded:
		if j != nil {
			j.PeerDone(p)
			j.TryFinish()
		}
	case j == nil || j.Home() == nil:
		confirm()
	default:
		j.WhenOver(confirm)
		r.endJob(j, m.GetReason())
	}
}
