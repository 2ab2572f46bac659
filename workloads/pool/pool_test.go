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

func TestPlanKeepsOffersOrRetiresWorkers(t *testing.T) {
	now := time.Now()
	idle := func(d time.Duration) *workerState { return &workerState{idleSince: now.Add(-d)} }
	withStatus := func(n Status, s *workerState) *workerState { s.status = n; return s }
	busy := func() *workerState { return &workerState{running: 1} }
	ends := Target{IdleTimeout: 2 * time.Second, LastIdleTimeout: 10 * time.Second}
	for name, row := range map[string]struct {
		target  Target
		ready   []*workerState
		replace bool
		actions []action
		start   int
	}{
		"above the minimum the oldest is offered": {Target{Min: 1}, []*workerState{idle(time.Second), idle(time.Hour)}, false, []action{keep, offer}, 0},
		"not between two requests":                {Target{}, []*workerState{idle(time.Millisecond), busy()}, false, []action{keep, keep}, 0},
		"not while its own work waits":            {Target{Backlog: true}, []*workerState{idle(time.Second)}, false, []action{keep}, 0},
		"a wanted one goes, unless it got work":   {Target{}, []*workerState{withStatus(Reclaiming, idle(time.Second)), withStatus(Reclaiming, busy())}, false, []action{retire, keep}, 0},
		"the last one stays longer":               {ends, []*workerState{idle(3 * time.Second), idle(4 * time.Second)}, false, []action{offer, retire}, 0},
		"and a costly one longer still":           {ends, []*workerState{{idleSince: now.Add(-time.Minute), startCost: time.Second}}, false, []action{offer}, 0},
		"sessions keep theirs":                    {Target{Stop: 2}, []*workerState{{Pins: 1, status: Draining}, busy()}, true, []action{keep, retire}, 0},
		"a drained one gets no more work":         {Target{}, []*workerState{withStatus(Draining, busy())}, false, []action{retire}, 0},
		"or serves until it is replaced":          {Target{Min: 1}, []*workerState{withStatus(Draining, idle(time.Hour))}, true, []action{keep}, 1},
		"but not if nobody needs it":              {Target{}, []*workerState{withStatus(Draining, idle(time.Hour))}, true, []action{retire}, 0},
	} {
		actions, start := plan(now, row.target, row.ready, 0, row.replace)
		require.Equal(t, []any{row.actions, row.start}, []any{actions, start}, name)
	}
}

// Owners adopt, send late heartbeats, go silent and release in any order.
func TestAWorkerHasTheLatestOwnerOrEnds(t *testing.T) {
	for seed := range uint64(300) {
		random, now := rand.New(rand.NewPCG(seed, 0)), time.Now()
		a, latest, lastHeartbeat := holderState{holder: "1", term: 1, lastHeartbeat: now, fence: 7}, durable.Revision(1), now
		for range 50 {
			now = now.Add(time.Duration(random.IntN(12_000)) * time.Millisecond)
			term := durable.Revision(1 + random.Uint64N(uint64(latest)+1))
			if holder := fmt.Sprint(term); random.IntN(2) == 0 {
				require.Equal(t, term > latest, a.adopt(now, holder, term), "seed %d", seed)
				if term > latest {
					latest, lastHeartbeat = term, now
				}
			} else {
				a.recordHeartbeat(now, holder, heartbeat{})
				if term == latest {
					lastHeartbeat = now
				}
			}
			require.Equal(t, term != latest, a.status(fmt.Sprint(term), false) == Adopted, "seed %d", seed)
			require.Equal(t, now.Sub(lastHeartbeat) >= orphanTimeout, a.mustStop(now, 7, false), "seed %d", seed)
			require.True(t, a.mustStop(now, 0, false) && a.mustStop(now, 8, false), "it does not outlive its lease")
		}
	}
}

// cluster has capacity for a few processes, which its nodes kill, reclaim and drain.
type cluster struct {
	mu       sync.Mutex // also guards the pools
	t        *testing.T
	random   *rand.Rand
	capacity int
	living   []*process
}

// process is a Host and its Process.
type process struct {
	Member
	c                   *cluster
	done, statusChanged chan struct{}
	status              atomic.Uint32
	idle, killed        bool
}

func (p *process) Start(context.Context) (Process, error) {
	c := p.c
	time.Sleep(scheduleTimeout)
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.living) == c.capacity {
		if at := slices.IndexFunc(c.living, func(p *process) bool { return p.idle }); at >= 0 {
			c.living[at].setStatus(Reclaiming)
		}
		return nil, core.E("test", core.ResourceNotEnough, "full")
	}
	c.living = append(c.living, p)
	return p, nil
}

func (p *process) setStatus(n Status) {
	p.status.Store(max(p.status.Load(), uint32(n)))
	select {
	case p.statusChanged <- struct{}{}:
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

func (*process) Started(error)                    {}
func (*process) Retired()                         {}
func (*process) Gone(error)                       {}
func (*process) Release(bool)                     {}
func (*process) Err() error                       { return errors.New("killed") }
func (p *process) Done() <-chan struct{}          { return p.done }
func (p *process) StatusChanged() <-chan struct{} { return p.statusChanged }
func (p *process) Status() Status                 { return Status(p.status.Load() & 0xff) }
func (p *process) SetIdle(idle bool)              { p.idle = idle }

// Three pools process bursts with capacity for two workers. One pool has an endless backlog.
func TestNoPoolStarvesThroughKillsAndDrains(t *testing.T) {
	for seed := range uint64(20) {
		synctest.Test(t, func(t *testing.T) {
			var wg sync.WaitGroup
			c := &cluster{t: t, random: rand.New(rand.NewPCG(seed, 0)), capacity: 2}
			workload := &Workload{Ctx: t.Context(), WG: &wg, Arbiter: new(Arbiter), YieldsLast: true, Do: func(f func()) {
				c.mu.Lock()
				defer c.mu.Unlock()
				f()
			}}
			t.Cleanup(wg.Wait)
			var pools [3]*Pool[*process]
			waiting, served := [3]int{1 << 30}, [3]time.Time{}
			for i := range pools {
				pools[i] = NewPool(workload, func() *process {
					return &process{c: c, done: make(chan struct{}), statusChanged: make(chan struct{}, 1)}
				})
			}
			for range 3000 {
				time.Sleep(50 * time.Millisecond)
				workload.Do(func() {
					now := time.Now()
					if len(c.living) > 0 && c.random.IntN(100) == 0 {
						if p := c.living[c.random.IntN(len(c.living))]; c.random.IntN(2) == 0 {
							p.setStatus(Draining)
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
								wg.Go(func() {
									time.Sleep(120 * time.Millisecond)
									workload.Do(func() { p.End(time.Now(), 0) })
								})
							}
						}
						pool.Reconcile(now, Target{Start: min(waiting[i], 1-len(pool.Starting)), Backlog: waiting[i] > 0})
						require.Less(t, now.Sub(served[i]), 3*maxPreemptDelay, "seed %d: pool %d starves", seed, i)
					}
				})
			}
		})
	}
}
