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
	"yr/pkg/yr"
)

// Which master is the home: the one that has the seat's record under its lease. Until tasks are first used, none is.
const (
	leaseTime  = 6 * time.Second // a second longer than a silent node counts as living
	renewEvery = time.Second
	claimEvery = 500 * time.Millisecond
)

// Options of a Seat, and of the homes that it opens.
type Options struct {
	Node     yr.Node
	Address  string // where other nodes reach this one
	Master   bool
	Records  durable.Store
	Packages *packages.Store
	Hosts    Hosts
	Now      func() time.Time
	Log      zerolog.Logger
}

// Holder is the node that has the seat.
type Holder struct {
	Node    yr.Node `json:"node"`
	Address string  `json:"address"`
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

// Close ends this node's home and its workers. The next home finds their attempts lost.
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

// Holder is empty while nobody has the seat.
func (s *Seat) Holder(ctx context.Context) (holder Holder, err error) {
	_, err = read(ctx, s.Records, seatKey, &holder)
	return holder, err
}

// Wanted reports whether tasks have ever been used in this cluster.
func (s *Seat) Wanted(ctx context.Context) (bool, error) {
	_, found, err := s.Records.Get(ctx, wantedKey)
	return found, err
}

// Want has a master take the seat, from now on.
func (s *Seat) Want(ctx context.Context) error {
	wanted, err := s.Wanted(ctx)
	if err == nil && !wanted {
		_, err = durable.Put(ctx, s.Records, wantedKey, encode(true))
	}
	return err
}

func (s *Seat) stand(ctx context.Context) {
	for again := true; again; again = Pause(ctx, claimEvery) {
		if !s.awaitWanted(ctx) {
			continue
		}
		if err := s.hold(ctx); err != nil && ctx.Err() == nil {
			s.Log.Warn().Err(err).Msg("this node is not the home of tasks any more")
		}
	}
}

func (s *Seat) awaitWanted(ctx context.Context) bool {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	page, err := s.Records.Range(ctx, wantedKey, durable.PrefixEnd(wantedKey), 1)
	if err != nil || len(page.Records) > 0 {
		return err == nil
	}
	changes, err := s.Records.Watch(ctx, wantedKey, page.Revision)
	if err != nil {
		return false
	}
	for c := range changes {
		if len(c.Events) > 0 {
			return true
		}
	}
	return false
}

// hold takes the seat if it is free, and is the home until it is lost.
func (s *Seat) hold(ctx context.Context) error {
	record, found, err := s.Records.Get(ctx, seatKey)
	var holder Holder
	if found {
		err = decode(record, &holder)
	}
	if err != nil || found && holder.Node != s.Node { // with this node's name it is of a daemon that has crashed
		return err
	}
	lease, err := s.Records.Grant(ctx, leaseTime)
	if err != nil {
		return err
	}
	defer func() {
		last, cancel := context.WithTimeout(context.WithoutCancel(ctx), renewEvery)
		defer cancel()
		_ = s.Records.Revoke(last, lease) // or it runs out
	}()
	taken, err := s.Records.Apply(ctx, durable.Txn{
		If: []durable.Condition{{Key: seatKey, Revision: record.Revision}},
		Do: []durable.Write{{Key: seatKey, Value: encode(Holder{s.Node, s.Address}), Lease: lease}},
	})
	if err != nil || !taken.OK {
		return err
	}
	h := newHome(ctx, s.Options, taken.Revision)
	h.working.Go(func() {
		for Pause(h.life, renewEvery) {
			if err := s.Records.Renew(h.life, lease); errors.Is(err, durable.ErrLeaseGone) {
				h.end(err)
			}
		}
	})
	h.restore()
	s.home.Store(h)
	h.run()
	s.home.Store(nil)
	h.working.Wait()
	return context.Cause(h.life)
}

// Pause waits, and reports whether ctx still lives.
func Pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
	return ctx.Err() == nil
}
