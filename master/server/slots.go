package server

// The slot map. One goroutine of a reign makes it, writes it down, and only then
// shows it; nodes wait here for the next one.

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"yr/master/internal/codec"
	"yr/master/masterpb"
	"yr/master/slots"
	"yr/pkg/cluster"
	"yr/pkg/yr"
)

const (
	// MaxSlotVersion is the highest version of a map that fits into the versions of keys.
	MaxSlotVersion = 1<<32 - 1
	// slotsPatience is how long a node waits for a new map before it asks again.
	slotsPatience = 10 * time.Second
	// Between two maps there are betweenMaps for each node, so that a thousand nodes
	// that join are told to each other a few times, not a thousand. A tenth of it is
	// enough where keys wait: a home has died, or cannot reach its replica.
	betweenMaps = 2 * time.Millisecond
)

// Slots keeps the slot map in the registry; cluster.Slots implements it.
type Slots interface {
	Load(ctx context.Context) ([]byte, error)
	Store(ctx context.Context, encoded []byte) error
}

// board shows a slot map to those who wait for one.
type board struct {
	slots *yr.SlotMap   // in the registry; nil at the beginning of a reign
	newer chan struct{} // closed when there is a newer one

	mu      sync.Mutex
	answers map[uint64]*masterpb.SlotsResponse // by the version that a node has
}

func newBoard(m *yr.SlotMap) *board {
	return &board{slots: m, newer: make(chan struct{}), answers: make(map[uint64]*masterpb.SlotsResponse)}
}

// answer is what a node with that version lacks. Most have the same.
func (b *board) answer(have uint64) *masterpb.SlotsResponse {
	b.mu.Lock()
	defer b.mu.Unlock()
	p := b.answers[have]
	if p == nil {
		p = codec.Slots(b.slots, have)
		b.answers[have] = p
	}
	return p
}

// version is what the answers to reports name.
func (b *board) version() uint64 {
	if b.slots == nil {
		return 0
	}
	return b.slots.Version
}

// storedSlots is what the registry has about slots. Both fields are nil before the first map.
type storedSlots struct {
	slots     *yr.SlotMap
	fallbacks *slots.Fallbacks
}

// loadSlots is the map that the last leader left.
func (s *Server) loadSlots(ctx context.Context) (storedSlots, error) {
	packed, err := s.options.Slots.Load(ctx)
	if err != nil || packed == nil {
		return storedSlots{}, err
	}
	m, fallbacks, err := codec.UnpackSlots(packed)
	if err != nil {
		s.options.Log.Error().Err(err).Msg("the slot map in the registry cannot be read: all slots begin from nothing")
		return storedSlots{}, nil // as if there had been none
	}
	return storedSlots{slots: m, fallbacks: fallbacks}, nil
}

// keepSlots makes new maps as long as the reign lasts, from the last one on.
func (s *Server) keepSlots(r *reign, inherited storedSlots) {
	var planner slots.Planner
	last := inherited.slots
	if last != nil {
		planner.Fallbacks = *inherited.fallbacks
		wait(r.life, nil, s.options.Overlap)
	}
	for {
		s.mu.Lock()
		closed := r.round
		r.round = newRound()
		s.table.CloseRound(&closed.Round)
		s.mu.Unlock()
		storedFallbacks := planner.Fallbacks
		next, changed := closed.Plan(&planner, last, r.firstSlotVersion)
		if next.Version > MaxSlotVersion {
			s.options.Log.Error().Err(errNoSlotVersion).Msg("key slots no longer move or fail over")
			return
		}
		isNew := changed || r.board.Load().slots == nil
		if !isNew {
			next = last
		}
		if (isNew || planner.Fallbacks != storedFallbacks) && !s.storeSlots(r, next, &planner.Fallbacks) {
			return
		}
		r.hasGroups.Store(len(next.Groups.Uses) > 0)
		closed.version = next.Version
		close(closed.stored)
		if !isNew {
			select {
			case <-r.replan:
				continue
			case <-r.life.Done():
				return
			}
		}
		s.warnOfLostSlots(last, next)
		last = next
		close(r.board.Swap(newBoard(next)).newer)
		pace := time.Duration(closed.Members()) * betweenMaps
		wait(r.life, nil, pace/10)
		wait(r.life, r.urgent, pace-pace/10)
	}
}

var errNoSlotVersion = yr.E("assign key slots", yr.ResourceNotEnough,
	"the cluster has used up the versions of its slot map; move the work to a new cluster")

func (r *reign) hasSlotVersionLeft() bool {
	return max(r.firstSlotVersion, r.board.Load().version()) < MaxSlotVersion
}

// warnOfLostSlots says nothing if no slot survives, as after every restart of the whole cluster.
func (s *Server) warnOfLostSlots(last, next *yr.SlotMap) {
	lost := 0
	for slot, born := range &next.Born {
		if last != nil && born != last.Born[slot] {
			lost++
		}
	}
	if 0 < lost && lost < yr.Slots {
		s.options.Log.Warn().Int("slots", lost).Int("of", yr.Slots).
			Msg("no live node has a complete copy of some key slots; their keys are lost unless they are on disk")
	}
}

// storeSlots writes a map down; false if the reign ended before. What came of a
// write that was not answered does not matter: the same is written again.
func (s *Server) storeSlots(r *reign, m *yr.SlotMap, fallbacks *slots.Fallbacks) bool {
	packed, err := codec.PackSlots(m, fallbacks)
	for r.life.Err() == nil {
		if err == nil {
			try, cancel := context.WithTimeout(r.life, writeTimeout)
			err = s.options.Slots.Store(try, packed)
			cancel()
		}
		switch {
		case err == nil:
			return true
		case errors.Is(err, cluster.ErrStale):
			r.end(err)
			return false
		case r.life.Err() == nil:
			s.options.Log.Warn().Err(err).Msg("the slot map cannot be written yet; the last one stays")
		}
		err = nil
		wait(r.life, nil, retryAfter)
	}
	return false
}

// replanSlots has the map made again, soon if keys wait for it.
func (r *reign) replanSlots(urgent bool) {
	if urgent {
		signal(r.urgent)
	}
	signal(r.replan)
}

func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default: // it is due
	}
}

// Slots implements masterpb.MasterServer. It waits for a map that the node does not have.
func (s *Server) Slots(ctx context.Context, q *masterpb.SlotsRequest) (*masterpb.SlotsResponse, error) {
	return decide(ctx, s, q.GetEpoch(), func(r *reign) (*masterpb.SlotsResponse, error) {
		patience := time.NewTimer(slotsPatience)
		defer patience.Stop()
		for {
			b := r.board.Load()
			switch {
			case b.slots != nil && q.GetWhole():
				return b.answer(0), nil
			case b.version() > q.GetHave():
				return b.answer(q.GetHave()), nil
			}
			select {
			case <-b.newer:
			case <-patience.C:
				return &masterpb.SlotsResponse{}, nil
			case <-r.life.Done():
				return nil, s.redirect()
			case <-ctx.Done():
				return nil, ctx.Err()
			}
		}
	})
}

// ReportSlots implements masterpb.MasterServer. What is said is in the next map.
func (s *Server) ReportSlots(ctx context.Context, q *masterpb.ReportSlotsRequest) (*masterpb.ReportSlotsResponse, error) {
	return decide(ctx, s, q.GetEpoch(), func(r *reign) (*masterpb.ReportSlotsResponse, error) {
		count := len(q.GetSlots())
		if count > yr.Slots || len(q.GetVersions()) != count || len(q.GetInSync()) != count {
			return nil, yr.E("report slots", yr.ParamInvalid, "%d slots came with %d versions and %d states", count, len(q.GetVersions()), len(q.GetInSync()))
		}
		if q.GetGroups() != nil {
			version, err := s.changeGroups(ctx, r, q.GetGroups())
			return &masterpb.ReportSlotsResponse{Version: version}, err
		}
		if version := q.GetConfirms(); version != 0 {
			return &masterpb.ReportSlotsResponse{}, s.confirmSlots(ctx, r, yr.Node(q.GetNode()), q.GetIncarnation(), version)
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		for i, slot := range q.GetSlots() {
			if slot < yr.Slots {
				r.round.Report(slots.Report{
					Node: yr.Node(q.GetNode()), Incarnation: q.GetIncarnation(),
					Slot: yr.Slot(slot), Version: q.GetVersions()[i], InSync: q.GetInSync()[i],
					Stalled: i < len(q.GetStalled()) && q.GetStalled()[i],
				})
			}
		}
		r.replanSlots(slices.Contains(q.GetInSync(), false))
		return &masterpb.ReportSlotsResponse{}, nil
	})
}
