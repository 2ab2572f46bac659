package home

import (
	"context"
	"time"

	"yr/pkg/durable"
)

// In a full cluster the pools of one master take turns by pool.Room. Those of different masters ask through the records.

// askForRoom implements pool.Kind.AskOthers.
func (h *Home) askForRoom(workers int) {
	h.reserve()
	h.write(durable.Write{Key: crowdedPrefix + string(h.opt.Node), Value: encode(workers), TTL: time.Second})
}

// giveRoom answers each such request of another master once, until ctx ends.
func (s *Seat) giveRoom(ctx context.Context) {
	var answered durable.Revision
	s.Follow(ctx, crowdedPrefix, func(requests []durable.Record) {
		before := answered
		for _, r := range requests {
			var workers int
			if answered = max(answered, r.Revision); r.Revision > before && r.Key != crowdedPrefix+string(s.Node) && decode(r, &workers) == nil {
				s.Room.Yield(workers)
			}
		}
	})
}
