package pool

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/durable"
	core "yr/pkg/yr"
)

func TestWhatBecomesOfWorkers(t *testing.T) {
	now := time.Now()
	idle := func(d time.Duration) *standing { return &standing{idleSince: now.Add(-d)} }
	told := func(n Notice, s *standing) *standing { s.notice = n; return s }
	busy := func() *standing { return &standing{running: 1} }
	ends := Want{Idle: 2 * time.Second, LastIdle: 10 * time.Second}
	for name, row := range map[string]struct {
		want    Want
		ready   []*standing
		replace bool
		steps   []step
		start   int
	}{
		"above the minimum the oldest is offered": {Want{Min: 1}, []*standing{idle(time.Second), idle(time.Hour)}, false, []step{keep, offer}, 0},
		"not between two requests":                {Want{}, []*standing{idle(time.Millisecond), busy()}, false, []step{keep, keep}, 0},
		"not while its own work waits":            {Want{Waits: true}, []*standing{idle(time.Second)}, false, []step{keep}, 0},
		"a wanted one goes, unless it got work":   {Want{}, []*standing{told(Wanted, idle(time.Second)), told(Wanted, busy())}, false, []step{retire, keep}, 0},
		"the last one stays longer":               {ends, []*standing{idle(3 * time.Second), idle(4 * time.Second)}, false, []step{offer, retire}, 0},
		"and a costly one longer still":           {ends, []*standing{{idleSince: now.Add(-time.Minute), cost: time.Second}}, false, []step{offer}, 0},
		"sessions keep theirs":                    {Want{Stop: 2}, []*standing{{Pins: 1, notice: Leaving}, busy()}, true, []step{keep, retire}, 0},
		"a drained one gets no more work":         {Want{}, []*standing{told(Leaving, busy())}, false, []step{retire}, 0},
		"or serves until it is replaced":          {Want{Min: 1}, []*standing{told(Leaving, idle(time.Hour))}, true, []step{keep}, 1},
		"but not if nobody needs it":              {Want{}, []*standing{told(Leaving, idle(time.Hour))}, true, []step{retire}, 0},
	} {
		steps, start := plan(now, row.want, row.ready, 0, row.replace)
		require.Equal(t, []any{row.steps, row.start}, []any{steps, start}, name)
	}
}

// Owners come, say things late, fall silent and let go, in any order.
func TestAWorkerHasTheLatestOwnerOrEnds(t *testing.T) {
	for seed := range uint64(300) {
		random, now := rand.New(rand.NewPCG(seed, 0)), time.Now()
		a, latest, heard := account{holder: "1", term: 1, heard: now, fence: 7}, durable.Revision(1), now
		for range 50 {
			now = now.Add(time.Duration(random.IntN(12_000)) * time.Millisecond)
			term := durable.Revision(1 + random.Uint64N(uint64(latest)+1))
			if holder := fmt.Sprint(term); random.IntN(2) == 0 {
				require.Equal(t, term > latest, a.take(now, holder, term), "seed %d", seed)
				if term > latest {
					latest, heard = term, now
				}
			} else if a.hear(now, holder, held{}); term == latest {
				heard = now
			}
			require.Equal(t, term != latest, a.notice(fmt.Sprint(term), false) == Taken, "seed %d", seed)
			require.Equal(t, now.Sub(heard) >= orphanTime, a.mustEnd(now, 7, false), "seed %d", seed)
			require.True(t, a.mustEnd(now, 0, false) && a.mustEnd(now, 8, false), "it does not outlive its lease")
		}
	}
}

// cluster has room for some processes, which its nodes kill, ask for and drain.
type cluster struct {
	mu     sync.Mutex // the workloads' too
	t      *testing.T
	random *rand.Rand
	room   int
	living []*process
}

// process is a Host and its Process.
type process struct {
	Member
	c             *cluster
	done, noticed chan struct{}
	said          atomic.Uint32
	idle, killed  bool
}

func (p *process) Start(context.Context) (Process, error) {
	c := p.c
	time.Sleep(roomTimeout)
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.living) == c.room {
		if at := slices.IndexFunc(c.living, func(p *process) bool { return p.idle }); at >= 0 {
			c.living[at].tell(Wanted)
		}
		return nil, core.E("test", core.ResourceNotEnough, "full")
	}
	c.living = append(c.living, p)
	return p, nil
}

func (p *process) tell(n Notice) {
	p.said.Store(max(p.said.Load(), uint32(n)))
	select {
	case p.noticed <- struct{}{}:
	default:
	}
}

func (p *process) Stop(context.Context) {
	p.c.mu.Lock()
	defer p.c.mu.Unlock()
	if p.Running() > 0 && !p.killed && p.c.t.Context().Err() == nil {
		p.c.t.Error("a worker is stopped in the midst of its work")
	}
	p.c.living = slices.DeleteFunc(p.c.living, func(other *process) bool { return other == p })
}

func (*process) Started(error)              {}
func (*process) Retired()                   {}
func (*process) Gone(error)                 {}
func (*process) Release(bool)               {}
func (*process) Err() error                 { return errors.New("killed") }
func (p *process) Done() <-chan struct{}    { return p.done }
func (p *process) Noticed() <-chan struct{} { return p.noticed }
func (p *process) Notice() Notice           { return Notice(p.said.Load() & 0xff) }
func (p *process) SetIdle(idle bool)        { p.idle = idle }

// Three pools work off bursts in room for two workers. One has a backlog that never ends.
func TestNoPoolStarvesThroughKillsAndDrains(t *testing.T) {
	for seed := range uint64(20) {
		synctest.Test(t, func(t *testing.T) {
			var working sync.WaitGroup
			c := &cluster{t: t, random: rand.New(rand.NewPCG(seed, 0)), room: 2}
			kind := &Kind{Life: t.Context(), Working: &working, Room: new(Room), Turns: true, Do: func(f func()) {
				c.mu.Lock()
				defer c.mu.Unlock()
				f()
			}}
			t.Cleanup(working.Wait)
			var pools [3]*Pool[*process]
			waiting, served := [3]int{1 << 30}, [3]time.Time{}
			for i := range pools {
				pools[i] = NewPool(kind, func() *process { return &process{c: c, done: make(chan struct{}), noticed: make(chan struct{}, 1)} })
			}
			for range 3000 {
				time.Sleep(50 * time.Millisecond)
				kind.Do(func() {
					now := time.Now()
					if len(c.living) > 0 && c.random.IntN(100) == 0 {
						if p := c.living[c.random.IntN(len(c.living))]; c.random.IntN(2) == 0 {
							p.tell(Leaving)
						} else if !p.killed {
							p.killed = true
							close(p.done)
						}
					}
					for i, pool := range pools {
						if waiting[i] == 0 || served[i].IsZero() {
							served[i] = now
						}
						if c.random.IntN(200) == 0 {
							waiting[i] += 20
						}
						for _, p := range pool.Ready {
							if p.Running() == 0 && waiting[i] > 0 {
								p.Begin()
								waiting[i], served[i] = waiting[i]-1, now
								working.Go(func() {
									time.Sleep(120 * time.Millisecond)
									kind.Do(func() { p.End(time.Now(), 0) })
								})
							}
						}
						pool.Reconcile(now, Want{Start: min(waiting[i], 1-len(pool.Starting)), Waits: waiting[i] > 0})
						require.Less(t, now.Sub(served[i]), 3*maxAskPause, "seed %d: pool %d starves", seed, i)
					}
				})
			}
		})
	}
}
