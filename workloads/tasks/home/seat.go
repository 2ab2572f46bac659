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
	"yr/pkg/yr"
	"yr/workloads/ownership"
	"yr/workloads/pool"
	"yr/workloads/tasks"
)

// Which masters are homes. Until tasks are first used, none is. Then the owner of the seat is the home of all projects,
// until every one of several masters stands for shares, which one of d82a33a never does. From then on tasks are spread.

const (
	claimPause = 500 * time.Millisecond // after the records have failed
	// lastCall is the time that requests have which found the home just before it ends in order.
	lastCall = 20 * time.Millisecond
	// spreadMark is in the seat in place of a node, under no lease. So no master of any version takes the seat again.
	spreadMark yr.Node = "(tasks are spread)"
)

var errSpread = errors.New("tasks are spread over the masters")

// spreadSeat has the address of a master for nodes of d82a33a, which send all their requests there.
func spreadSeat(address string) []byte {
	return encode(ownership.Owner{Node: spreadMark, Address: address})
}

// Options of a Seat, and of the homes that it opens.
type Options struct {
	*ownership.Member
	Packages *packages.Store
	Hosts    Hosts
	Room     *pool.Room
	Masters  func() int // how many the cluster has; 0: this node is none
	Now      func() time.Time
	Tracer   *telemetry.Tracer // nil: nothing is traced
	Log      zerolog.Logger
}

// Seat is a node's way to the homes of tasks, and on a master its readiness to be some of them.
type Seat struct {
	Options
	shares    ownership.Shares
	directory directory
	spread    atomic.Bool
	homes     [Whole + 1]atomic.Pointer[Home]
	stop      context.CancelFunc
	working   sync.WaitGroup
}

// NewSeat makes a closed Seat.
func NewSeat(o Options) *Seat {
	return &Seat{Options: o, shares: ownership.Shares{Member: o.Member, Prefix: sharePrefix, Count: Shares}, directory: directory{records: o.Records}}
}

// Open waits for nothing. Its context is not kept.
func (s *Seat) Open(context.Context) error {
	life, stop := context.WithCancel(context.Background())
	if s.stop = stop; s.Master {
		s.working.Go(func() { s.stand(life) })
	}
	return nil
}

// Close ends this node's homes. The next ones adopt their workers.
func (s *Seat) Close(context.Context) error {
	s.stop()
	s.working.Wait()
	return nil
}

// Home is nil unless this node is that of a share.
func (s *Seat) Home(share Share) *Home {
	if h := s.homes[share].Load(); h != nil && h.life.Err() == nil {
		return h
	}
	return nil
}

func (s *Seat) key(share Share) ownership.Key {
	if share == Whole {
		return ownership.Key{Name: seatKey, Packed: true}
	}
	return s.shares.Key(int(share))
}

// Holder is empty while nobody is the home of a share.
func (s *Seat) Holder(ctx context.Context, share Share) (ownership.Owner, error) {
	holder, err := s.Owner(ctx, s.key(share))
	if holder.Node == spreadMark {
		s.spread.Store(true)
		return ownership.Owner{}, err
	}
	return holder, err
}

// IsSpread reports whether Holder has found tasks spread. They stay so.
func (s *Seat) IsSpread() bool { return s.spread.Load() }

// ShareOfQueue is for tasks that are spread. Of a queue that does not exist, any home can say so.
func (s *Seat) ShareOfQueue(ctx context.Context, q tasks.Queue) (Share, error) {
	f, err := s.directory.find(ctx, q)
	if f == nil {
		return 0, err
	}
	return ShareOf(f.Project), nil
}

// Pulse is how long a worker of this node may run while its daemon stands still: after that its attempts may be given
// to another. 0: for ever, since nothing happens without the only master.
func (s *Seat) Pulse() time.Duration {
	if s.Masters() == 1 {
		return 0
	}
	return pool.Pulse
}

// Wanted reports whether tasks have ever been used in this cluster.
func (s *Seat) Wanted(ctx context.Context) (bool, error) {
	_, found, err := s.Records.Get(ctx, wantedKey)
	return found, err
}

// Want has masters be homes, from now on.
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
	s.working.Go(func() { s.shares.Stand(ctx) })
	for ctx.Err() == nil && !s.IsSpread() {
		held := false
		err := s.Hold(ctx, s.key(Whole), func(term context.Context, own ownership.Owner) {
			held = true
			s.serveWhole(term, own)
		})
		s.awaitSeat(ctx, err != nil || held)
	}
	s.working.Go(func() { s.giveRoom(ctx) })
	s.shares.Run(ctx, func(term context.Context, share int, own ownership.Owner) {
		if share == 0 {
			fence := []durable.Condition{{Key: s.key(0).Name, Revision: own.Term}}
			if _, err := s.Records.Apply(term, durable.Txn{If: fence, Do: []durable.Write{{Key: seatKey, Value: spreadSeat(s.Address)}}}); err != nil {
				return
			}
		}
		s.serve(term, Share(share), own)
	})
}

// awaitSeat returns when tasks are spread, or the seat may be taken. After a term or a failure, others get the first try.
func (s *Seat) awaitSeat(ctx context.Context, pause bool) {
	if _, _ = s.Holder(ctx, Whole); s.IsSpread() { // or it is read again below
		return
	}
	if pause {
		ownership.Pause(ctx, claimPause)
	}
	ctx, found := context.WithCancel(ctx)
	defer found()
	s.Follow(ctx, seatKey, func(seat []durable.Record) {
		var holder ownership.Owner
		if len(seat) > 0 && decode(seat[0], &holder) == nil && holder.Node == spreadMark {
			s.spread.Store(true)
		}
		if len(seat) == 0 || holder.Node == s.Node || s.IsSpread() {
			found()
		}
	})
}

// serveWhole is the home of all projects, until they can be spread.
func (s *Seat) serveWhole(term context.Context, own ownership.Owner) {
	term, end := context.WithCancelCause(term)
	defer end(nil)
	s.working.Go(func() {
		s.Follow(term, s.shares.Standing(), func(standing []durable.Record) {
			if len(standing) >= max(2, s.Masters()) {
				end(errSpread)
			}
		})
	})
	s.serve(term, Whole, own)
}

// serve is a home for one term.
func (s *Seat) serve(term context.Context, share Share, own ownership.Owner) {
	h, home := s.newHome(context.WithoutCancel(term), share, own.Term), &s.homes[share]
	defer context.AfterFunc(term, func() {
		why := context.Cause(term)
		if home.CompareAndSwap(h, nil) && !errors.Is(why, ownership.ErrLost) { // what was asked is answered
			time.Sleep(lastCall)
			last, cancel := context.WithTimeout(h.life, time.Second)
			defer cancel()
			_ = h.do(last, func() error { return nil })
		}
		if errors.Is(why, errSpread) {
			_ = h.do(h.life, h.spread) // or the next home does
		}
		h.end(why)
	})()
	if h.restore(); term.Err() == nil {
		home.Store(h)
	}
	h.run()
	home.Store(nil)
	h.working.Wait()
	if why := context.Cause(h.life); !errors.Is(why, context.Canceled) {
		s.Log.Warn().Err(why).Int("share", int(share)).Msg("this node is not the home of these tasks any more")
	}
}
