package home

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"yr/pkg/durable"
	"yr/pkg/packages"
	"yr/pkg/telemetry"
	"yr/workloads/ownership"
	"yr/workloads/pool"
)

// Which master is the home: the owner of one key. Until tasks are first used, none is.

const (
	claimPause = 500 * time.Millisecond // after the records have failed
	// lastCall is the time that requests have which found the home just before it ends in order.
	lastCall = 20 * time.Millisecond
)

var ownerKey = ownership.Key{Name: seatKey, Packed: true}

// Options of a Seat, and of the homes that it opens.
type Options struct {
	*ownership.Member
	Packages *packages.Store
	Hosts    Hosts
	Room     *pool.Room
	Alone    func() bool // this node is the only master
	Now      func() time.Time
	Tracer   *telemetry.Tracer // nil: nothing is traced
	Log      zerolog.Logger
}

// Seat is a node's way to the home of tasks, and on a master its readiness to be that.
type Seat struct {
	Options
	home    atomic.Pointer[Home]
	stop    context.CancelFunc
	working sync.WaitGroup
}

// NewSeat makes a closed Seat.
func NewSeat(o Options) *Seat { return &Seat{Options: o} }

// Open waits for nothing. Its context is not kept.
func (s *Seat) Open(context.Context) error {
	life, stop := context.WithCancel(context.Background())
	if s.stop = stop; s.Master {
		s.working.Go(func() { s.stand(life) })
	}
	return nil
}

// Close ends this node's home. The next one adopts its workers.
func (s *Seat) Close(context.Context) error {
	s.stop()
	s.working.Wait()
	return nil
}

// Home is nil unless this node is it.
func (s *Seat) Home() *Home {
	if h := s.home.Load(); h != nil && h.life.Err() == nil {
		return h
	}
	return nil
}

// Holder is empty while nobody is the home.
func (s *Seat) Holder(ctx context.Context) (ownership.Owner, error) { return s.Owner(ctx, ownerKey) }

// Pulse is how long a worker of this node may run while its daemon stands still: after that its attempts may be given
// to another. 0: for ever, since nothing happens without the only master.
func (s *Seat) Pulse() time.Duration {
	if s.Alone() {
		return 0
	}
	return pool.Pulse
}

// Wanted reports whether tasks have ever been used in this cluster.
func (s *Seat) Wanted(ctx context.Context) (bool, error) {
	_, found, err := s.Records.Get(ctx, wantedKey)
	return found, err
}

// Want has a master be the home, from now on.
func (s *Seat) Want(ctx context.Context) error {
	wanted, err := s.Wanted(ctx)
	if err == nil && !wanted {
		_, err = durable.Put(ctx, s.Records, wantedKey, encode(true))
	}
	return err
}

func (s *Seat) stand(ctx context.Context) {
	for s.Await(ctx, wantedKey, true) != nil && ownership.Pause(ctx, claimPause) {
		continue
	}
	for ctx.Err() == nil {
		held := false
		err := s.Hold(ctx, ownerKey, func(term context.Context, own ownership.Owner) {
			held = true
			s.serve(term, own)
		})
		if err != nil || held || s.Await(ctx, seatKey, false) != nil {
			ownership.Pause(ctx, claimPause)
		}
	}
}

// serve is the home for one term.
func (s *Seat) serve(term context.Context, own ownership.Owner) {
	h := newHome(context.WithoutCancel(term), s.Options, own.Term)
	defer context.AfterFunc(term, func() {
		why := context.Cause(term)
		if s.home.CompareAndSwap(h, nil) && !errors.Is(why, ownership.ErrLost) { // what was asked is answered
			time.Sleep(lastCall)
			last, cancel := context.WithTimeout(h.life, time.Second)
			defer cancel()
			_ = h.do(last, func() error { return nil })
		}
		h.end(why)
	})()
	h.restore()
	s.home.Store(h)
	h.run()
	s.home.Store(nil)
	h.working.Wait()
	if why := context.Cause(h.life); !errors.Is(why, context.Canceled) {
		s.Log.Warn().Err(why).Msg("this node is not the home of tasks any more")
	}
}
