package route

// Passes a session's calls of actors to the gateway, and the replies back. A call is never repeated.

import (
	"context"

	"yr/pkg/wire"
	"yr/pkg/yr"
)

// ActorCalls serves one call, and returns the HTTP status and the body of its reply. It may block.
// boundTo is the session's tenant, or empty for an administrator.
type ActorCalls func(ctx context.Context, boundTo yr.Tenant, request wire.ActorRequest) (status int, body []byte)

// hot: once per call of an actor.
func (s *Session) callActor(f *frame) error {
	cancel, isPending := s.actorCalls[f.Corr]
	switch {
	case s.actorCalls == nil:
		return s.errForbidden(f.Type)
	case f.Flags&wire.Withdrawn != 0:
		if isPending {
			cancel()
		}
		return nil
	case isPending || len(s.actorCalls) == wire.MaxActorCalls:
		return yr.E("actor call", yr.FrameMalformed, "at most %d may wait, each with a corr of its own", wire.MaxActorCalls)
	}
	request, err := wire.DecodeActorCall(f.body)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(context.Background())
	corr := f.Corr
	s.actorCalls[corr] = cancel
	go func() {
		defer cancel()
		status, body := s.r.opt.Actors(ctx, s.tenant, request)
		s.r.loop.Do(func() {
			delete(s.actorCalls, corr)
			s.caller.Queue(func(dst []byte) []byte { return wire.AppendActorReply(dst, corr, status, body) })
		})
	}()
	return nil
}

// withdrawActorCalls takes the calls of a session that has ended out of their mailboxes.
func (s *Session) withdrawActorCalls() {
	for _, cancel := range s.actorCalls {
		cancel()
	}
}
