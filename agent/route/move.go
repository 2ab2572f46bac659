package route

import (
	"context"
	"strings"
	"time"

	"yr/agent/instances"
	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

// MoveInstance is instances.Table.RequestMove, and waits for the end of the move.
func (r *Router) MoveInstance(ctx context.Context, id yr.ID, to yr.Node, maxPause time.Duration) (yr.Move, error) {
	op := "move " + id.String()
	var progress instances.MoveProgress
	var err error = yr.E(op, yr.ParamInvalid, "this node has no other nodes")
	r.loop.Do(func() {
		if !r.peers.Standalone() {
			progress, err = r.instances.RequestMove(id, to, maxPause)
		}
	})
	if err != nil {
		return yr.Move{}, err
	}
	moved, ended := yr.Move{}, false
	r.loop.Poll(ctx, func() bool {
		moved, ended, err = progress()
		return ended
	})
	if !ended {
		return moved, yr.E(op, yr.DeadlineExceeded, "the move has not ended yet, and continues; see `yr why %s`", id)
	}
	return moved, err
}

// upgrade handles the request of a peer on which a program has asked for the upgrade of an instance.
func (s *Session) upgrade(corr uint64, next *wirepb.KeptInstance) {
	s.r.instances.Upgrade(next, func(err error) {
		response := &wirepb.HandedOver{}
		if err != nil {
			response.Code, response.Reason = int32(yr.CodeOf(err)), strings.ToValidUTF8(yr.Reason(err), "?")
		}
		s.caller.Send(wire.HandedOver, corr, response)
	})
}

// RefusedMemory is objects.Table.Refused.
func (r *Router) RefusedMemory() <-chan uint64 { return r.objects.Refused() }

// StoreWithoutCopies is objects.Table.StatsWithoutCopies.
func (r *Router) StoreWithoutCopies() yr.StoreView { return read(r, r.objects.StatsWithoutCopies) }
