// Package hometest is a home of tasks over records in memory, whose clock and workers a test has in its hand.
package hometest

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/durable"
	"yr/pkg/yr"
	"yr/workloads/ownership"
	"yr/workloads/pool"
	"yr/workloads/tasks"
	"yr/workloads/tasks/home"
)

const patience = time.Minute

// Stage has the records, the clock, and the work that workers are handed. It implements home.Hosts.
type Stage struct {
	Records *durable.Memory
	t       *testing.T
	now     atomic.Int64
	turns   chan Turn
}

// Turn is work that a worker has. It ends with what is sent to End.
type Turn struct {
	Work []home.Work
	Key  string
	End  chan []home.News
}

// New makes one whose clock stands, late in a second.
func New(t *testing.T) *Stage {
	s := &Stage{Records: durable.NewMemory(), t: t, turns: make(chan Turn)}
	s.Pass(1_800_000_000*time.Second + 900*time.Millisecond)
	require.NoError(t, s.Records.Open(t.Context()))
	t.Cleanup(func() { require.NoError(t, s.Records.Close(context.Background())) })
	return s
}

// Pass moves the clock.
func (s *Stage) Pass(d time.Duration) { s.now.Add(int64(d)) }

// Seat opens that of one of so many masters.
func (s *Stage) Seat(node yr.Node, masters int) *home.Seat {
	seat := home.NewSeat(home.Options{
		Member:  ownership.New(ownership.Options{Node: node, Address: string(node), Master: true, Records: s.Records, LeaseTime: time.Hour}),
		Masters: func() int { return masters }, Room: new(pool.Room), Hosts: s, Now: func() time.Time { return time.Unix(0, s.now.Load()) },
	})
	require.NoError(s.t, seat.Open(s.t.Context()))
	s.t.Cleanup(func() { require.NoError(s.t, seat.Close(context.Background())) })
	require.NoError(s.t, seat.Want(s.t.Context()))
	return seat
}

// Master opens a seat, and waits until it is the home of all projects. Its cluster has masters that never stand for shares.
func (s *Stage) Master(node yr.Node) *home.Seat {
	seat := s.Seat(node, 3)
	s.Until(func() bool { return seat.Home(home.Whole) != nil })
	return seat
}

// Divided waits until some seats have all shares, each as many as the others.
func (s *Stage) Divided(seats ...*home.Seat) {
	s.t.Helper()
	s.Until(func() bool {
		total := 0
		for _, seat := range seats {
			own := 0
			for share := range home.Share(home.Shares) {
				if seat.Home(share) != nil {
					own++
				}
			}
			if total += own; own < home.Shares/len(seats) || own > (home.Shares+len(seats)-1)/len(seats) {
				return false
			}
		}
		return total == home.Shares
	})
}

// Spread returns a seat that has all shares, as the last of several masters has.
func (s *Stage) Spread() *home.Seat {
	a, b := s.Seat("a", 2), s.Seat("b", 2)
	s.Divided(a, b)
	require.NoError(s.t, b.Close(s.t.Context()))
	s.Divided(a)
	return a
}

// Until waits for a condition.
func (s *Stage) Until(done func() bool) {
	s.t.Helper()
	for begun := time.Now(); !done(); time.Sleep(2 * time.Millisecond) {
		require.Less(s.t, time.Since(begun), patience, "it did not happen")
	}
}

// Next waits until a worker is handed something.
func (s *Stage) Next() (turn Turn) {
	s.t.Helper()
	select {
	case turn = <-s.turns:
	case <-time.After(patience):
		s.t.Fatal("no worker is handed anything")
	}
	return turn
}

// Start implements home.Hosts.
func (s *Stage) Start(_ context.Context, l home.Launch) (home.Host, error) {
	if missing := l.Function.Environment.Missing; missing != "" {
		return nil, errors.New(missing)
	}
	return host{s, l.Key}, nil
}

// Find implements home.Hosts: workers end with their home.
func (*Stage) Find(context.Context) ([]home.Found, error) { return nil, nil }

// Adopt implements home.Hosts.
func (*Stage) Adopt(context.Context, home.Found, durable.Revision) (home.Host, error) {
	return nil, errors.ErrUnsupported
}

// Try implements home.Hosts.
func (*Stage) Try(context.Context, tasks.Environment) error { return nil }

// End implements home.Hosts.
func (*Stage) End(context.Context, *tasks.Function, string) {}

type host struct {
	s   *Stage
	key string
}

func (h host) ID() string             { return h.key }
func (host) Done() <-chan struct{}    { return nil }
func (host) Node() yr.Node            { return "" }
func (host) Err() error               { return nil }
func (host) Noticed() <-chan struct{} { return nil }
func (host) Notice() pool.Notice      { return pool.Fine }
func (host) SetIdle(bool)             {}
func (host) Stop(context.Context)     {}
func (host) Release(bool)             {}

func (host) Rejoin(context.Context, []home.Work, durable.Revision) ([]home.News, error) {
	return nil, errors.ErrUnsupported
}

func (h host) DryRun(ctx context.Context, work []home.Work) ([]home.News, error) {
	return h.Run(ctx, work)
}

func (h host) Run(ctx context.Context, work []home.Work) ([]home.News, error) {
	turn := Turn{work, h.key, make(chan []home.News, 1)}
	for turns := h.s.turns; ; turns = nil {
		select {
		case turns <- turn:
		case news := <-turn.End:
			return news, nil
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}
