package controller_test

import (
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/durable"
	"yr/pkg/portable"
	"yr/pkg/yr"
	"yr/workloads/tasks"
	"yr/workloads/tasks/controller"
	"yr/workloads/tasks/controllertest"
)

type fixture struct {
	*controllertest.Fixture
	t       *testing.T
	elector *controller.Elector
	f       *tasks.Function
}

func openCount(t *testing.T) *fixture {
	t.Parallel()
	s := &fixture{Fixture: controllertest.New(t), t: t}
	s.elector = s.Master("a")
	s.declare("code", "")
	return s
}

func (s *fixture) declare(code, cron string) {
	var err error
	s.f, err = s.elector.Controller(controller.Unsharded).Declare(s.t.Context(), controller.Declaration{
		Function: tasks.Function{Project: "p", Name: "f", Policy: tasks.Policy{Concurrency: 1, Crashes: 5, Grace: 9}}, Code: []byte(code), Deploy: true, Cron: cron,
	})
	require.NoError(s.t, err)
}

func (s *fixture) restart() {
	require.NoError(s.t, s.elector.Close(s.t.Context()))
	s.elector = s.Master("b")
}

func (s *fixture) start(n int, start controller.Start) []tasks.ID {
	start.Queue = s.f.Queue
	if start.Inputs == nil {
		start.Inputs = make([][]byte, n)
	}
	ids, err := s.elector.Controller(controller.Unsharded).Start(s.t.Context(), start)
	require.NoError(s.t, err)
	return ids
}

func (s *fixture) ended(ids ...tasks.ID) []*tasks.Invocation {
	all, err := s.elector.Controller(controller.Unsharded).Wait(s.t.Context(), ids, time.Minute, func(v *tasks.Invocation) bool { return v.Ended != 0 })
	require.NoError(s.t, err)
	require.Len(s.t, all, len(ids))
	return all
}

func (s *fixture) keys(prefix string) (keys []string) {
	page, err := s.Records.Range(s.t.Context(), prefix, durable.PrefixEnd(prefix), 0)
	require.NoError(s.t, err)
	for _, r := range page.Records {
		keys = append(keys, r.Key)
	}
	return keys
}

func succeed(batch controllertest.Batch, template controller.Update) (ids []tasks.ID) {
	var updates []controller.Update
	for _, w := range batch.Work {
		template.ID, template.Outcome = w.ID, tasks.Succeeded
		ids, updates = append(ids, w.ID), append(updates, template)
	}
	batch.Done <- updates
	return ids
}

func TestABacklogBeyondMemoryRunsByPriorityAndAge(t *testing.T) {
	s := openCount(t)
	s.start(1, controller.Start{})
	first := s.Next()
	var by [3][]tasks.ID
	for i := range 18 {
		s.Advance(-time.Second) // the order does not depend on the clock
		by[i%3] = append(by[i%3], s.start(tasks.MaxBatch, controller.Start{Priority: i % 3})...)
	}
	succeed(first, controller.Update{})
	var ran []tasks.ID
	want := slices.Concat(by[2], by[1], by[0])
	for restarted := false; len(ran) < len(want); {
		if batch := s.Next(); len(ran) < 4200 || restarted {
			ran = append(ran, succeed(batch, controller.Update{})...)
		} else {
			s.restart()
			restarted = true
		}
	}
	require.Equal(t, want, ran)
}

func TestOfTwoOwnersOnlyTheLaterOneCounts(t *testing.T) {
	s := openCount(t)
	id, old := s.start(1, controller.Start{})[0], s.elector.Controller(controller.Unsharded)
	stale := s.Next()
	require.NoError(t, durable.Delete(t.Context(), s.Records, "tasks/seat")) // as if the lease had expired unnoticed
	s.elector = s.Master("b")
	fresh := s.Next()

	succeed(stale, controller.Update{Output: []byte("stale")})
	_, err := old.Start(t.Context(), controller.Start{Queue: s.f.Queue, Inputs: make([][]byte, 1)})
	require.ErrorIs(t, err, yr.Communication)
	_, err = s.elector.Controller(controller.Unsharded).Report(t.Context(), stale.Key, nil)
	require.ErrorIs(t, err, tasks.ErrNoWorker)

	succeed(fresh, controller.Update{Output: []byte("fresh")})
	v := s.ended(id)[0]
	require.Equal(t, tasks.Lost, v.Attempts[0].Outcome)
	require.Equal(t, "fresh", string(v.Attempts[1].Output))
	require.Len(t, s.keys("tasks/i/"), 1)
}

func TestARequestThatIsSentAgainStartsNothing(t *testing.T) {
	s := openCount(t)
	ids := s.start(3, controller.Start{Request: "r"})
	s.restart()
	require.Equal(t, ids, s.start(3, controller.Start{Request: "r", Resent: true}))
}

func TestAnOriginalThatArrivesAfterItsRetryStartsNothing(t *testing.T) {
	s := openCount(t)
	ids := s.start(3, controller.Start{Request: "r", Resent: true})
	require.Equal(t, ids, s.start(3, controller.Start{Request: "r"}))
}

func TestACancellationReachesAllDescendantsOverARestart(t *testing.T) {
	s := openCount(t)
	all := s.start(1, controller.Start{Delay: 99})
	for _, parent := range []int{0, 0, 400} {
		all = append(all, s.start(tasks.MaxBatch, controller.Start{Delay: 99, Parent: all[parent]})...)
	}
	_, err := s.elector.Controller(controller.Unsharded).Cancel(t.Context(), all[0])
	require.NoError(t, err)
	s.restart()
	for _, v := range s.ended(append(all, s.start(1, controller.Start{Parent: all[0]})...)...) {
		require.Equal(t, tasks.Cancelled, v.State)
	}
}

func TestAClockThatJumpsMakesUpForAScheduleOnce(t *testing.T) {
	s := openCount(t)
	s.declare("code", "@every 10h")
	s.Advance(30 * time.Hour)
	s.restart()
	s.ended(succeed(s.Next(), controller.Update{})...)
	s.Advance(-30 * time.Hour)
	s.restart()
	id := s.start(1, controller.Start{Delay: 60})
	s.Advance(2 * time.Hour)
	require.Equal(t, id, succeed(s.Next(), controller.Update{}))
	require.Len(t, s.keys("tasks/i/"), 2)
}

func TestRetentionAndDeletionLeaveNothing(t *testing.T) {
	s := openCount(t)
	h := s.elector.Controller(controller.Unsharded)
	sum := fmt.Sprintf("%x", sha256.Sum256([]byte("large")))
	require.NoError(t, h.PutValue(t.Context(), s.f.Queue, []byte("large")))
	s.start(1, controller.Start{Key: "k", Values: []string{sum}})
	s.ended(succeed(s.Next(), controller.Update{Log: []byte("a"), LogEnd: 1, Step: "s", Returned: []byte("b")})...)
	s.declare("newer", "")
	require.NoError(t, h.PutValue(t.Context(), s.f.Queue, []byte("large")))
	waits := s.start(1, controller.Start{Values: []string{sum}, Delay: 1e6})[0]

	s.Advance(3 * time.Hour)
	_, err := h.SetRetention(t.Context(), "p", 7200)
	require.NoError(t, err)
	s.Until(func() bool { return len(h.Catalog.Versions("p")) == 1 })
	require.Equal(t, []string{"tasks/i/" + string(waits)}, slices.Concat(s.keys("tasks/i/"), s.keys("tasks/x/"), s.keys("tasks/keys/")))
	_, err = h.Reader.Value(t.Context(), s.f.Queue, sum)
	require.NoError(t, err)

	_, err = h.DeleteProject(t.Context(), "p")
	require.NoError(t, err)
	s.Until(func() bool {
		return slices.Equal(s.keys("tasks/"), []string{"tasks/number", "tasks/seat", "tasks/shares/masters/a", "tasks/wanted"})
	})
}

func TestTheLargestRequestsFitAndLargerOnesAreRefused(t *testing.T) {
	s := openCount(t)
	inputs := func(n, size int) [][]byte { return slices.Repeat([][]byte{make([]byte, size)}, n) }
	parent := s.start(1, controller.Start{Inputs: inputs(1, tasks.MaxInput)})[0]
	s.start(0, controller.Start{Inputs: inputs(tasks.MaxBatch, tasks.MaxBatchBytes/tasks.MaxBatch), Parent: parent, Request: "r"})
	for _, bad := range []controller.Start{
		{}, {Inputs: inputs(1, tasks.MaxInput+1)}, {Inputs: inputs(tasks.MaxBatch+1, 0)}, {Inputs: inputs(2, tasks.MaxBatchBytes)},
		{Inputs: inputs(2, 0), Key: "k"}, {Inputs: inputs(1, 0), Key: string(make([]byte, tasks.MaxName+1))}, {Inputs: inputs(1, 0), Parent: "x"},
	} {
		bad.Queue = s.f.Queue
		_, err := s.elector.Controller(controller.Unsharded).Start(t.Context(), bad)
		require.ErrorIs(t, err, yr.ParamInvalid)
	}
}

func (s *fixture) list(state tasks.State, match func(*tasks.Invocation) bool) (ids []tasks.ID) {
	search := controller.Search{Of: func(*tasks.Function) bool { return true }, State: state, Match: match, Limit: 7}
	for {
		found, next, err := s.elector.Controller(controller.Unsharded).List(s.t.Context(), search)
		require.NoError(s.t, err)
		for _, view := range found {
			ids = append(ids, view.Invocation.ID)
		}
		if next == nil {
			return ids
		}
		search.From = next.ID
	}
}

func (s *fixture) requireListsByState() {
	for _, state := range tasks.States {
		require.Equal(s.t, s.list("", func(v *tasks.Invocation) bool { return v.State == state }), s.list(state, func(*tasks.Invocation) bool { return true }), state)
	}
}

// Under random events, groups keep their order and limit, sleepers are woken, and lists stay correct.
func TestSeededHistoriesOfGroupsAndSleeps(t *testing.T) {
	for seed := range uint64(8) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			s, chance := openCount(t), rand.New(rand.NewPCG(seed, 0))
			lines, groupOf := map[string][]tasks.ID{}, map[tasks.ID]string{}
			for range 12 {
				group := fmt.Sprint(chance.IntN(3))
				for _, id := range s.start(3, controller.Start{Group: group}) {
					lines[group], groupOf[id] = append(lines[group], id), group
				}
			}
			for len(groupOf) > 0 {
				batch := s.Next()
				s.requireListsByState()
				if chance.IntN(25) == 0 {
					s.restart()
					continue
				}
				var updates []controller.Update
				for _, w := range batch.Work {
					queued := lines[groupOf[w.ID]]
					require.Equal(t, queued[0], w.ID)
					n := controller.Update{ID: w.ID, Outcome: []tasks.State{tasks.Succeeded, tasks.Failed, ""}[chance.IntN(3)]}
					if n.Outcome == "" {
						n.Sleep = &tasks.Sleep{Events: []tasks.Event{{Name: "go"}}}
					} else {
						lines[groupOf[w.ID]] = queued[1:]
						delete(groupOf, w.ID)
					}
					updates = append(updates, n)
				}
				batch.Done <- updates
				for _, n := range updates {
					if n.Sleep != nil { // before or after the controller learns of the sleep
						_, err := s.elector.Controller(controller.Unsharded).Send(t.Context(), n.ID, controller.Message{Name: "go"})
						require.NoError(t, err)
					}
				}
			}
			s.Until(func() bool {
				return len(slices.Concat(s.keys("tasks/groups/"), s.keys("tasks/lines/"), s.keys("tasks/roomy/"))) == 0
			})
		})
	}
}

func TestDelayedTasksOfAGroupKeepTheirOrder(t *testing.T) {
	s := openCount(t)
	ids := s.start(3, controller.Start{Group: "g", Delay: 1})
	s.Advance(time.Minute)
	for _, id := range ids {
		require.Equal(t, []tasks.ID{id}, succeed(s.Next(), controller.Update{}))
	}
}

func TestARateHoldsAfterABacklogAndAfterAPause(t *testing.T) {
	s := openCount(t)
	var err error
	s.f, err = s.elector.Controller(controller.Unsharded).Declare(t.Context(), controller.Declaration{
		Function: tasks.Function{Project: "p", Name: "g", Policy: tasks.Policy{Concurrency: 1, GroupConcurrency: 9, GroupRate: 0.1}}, Code: []byte("code"),
	})
	require.NoError(t, err)
	ids := s.start(2, controller.Start{Group: "g"})
	first := s.Next()
	s.Advance(time.Hour)
	succeed(first, controller.Update{})
	succeed(s.Next(), controller.Update{})
	s.ended(ids...)
	v, err := s.elector.Controller(controller.Unsharded).Reader.Get(t.Context(), s.start(1, controller.Start{Group: "g"})[0])
	require.NoError(t, err)
	require.InDelta(t, 10, v.NotBefore.Since(v.Created), 0.001)
}

func TestAListByStateReadsNoOthersAlsoAfterAnUpgrade(t *testing.T) {
	s := openCount(t)
	ids := s.start(20, controller.Start{Delay: 99})
	_, err := s.elector.Controller(controller.Unsharded).Cancel(t.Context(), ids[0])
	require.NoError(t, err)
	require.NoError(t, s.elector.Close(t.Context()))
	for _, key := range s.keys("tasks/s/") {
		require.NoError(t, durable.Delete(t.Context(), s.Records, key))
	}
	tally, err := portable.Append([]byte{1}, map[string]int{"open": 19}, nil)
	require.NoError(t, err)
	_, err = durable.Put(t.Context(), s.Records, s.keys("tasks/tallies/")[0], tally)
	require.NoError(t, err)
	s.elector = s.Master("b")
	s.requireListsByState()
	s.Until(func() bool { return len(s.keys("tasks/s/")) == len(ids) })

	_, err = durable.Put(t.Context(), s.Records, "tasks/i/"+string(ids[9]), []byte("whoever reads this fails"))
	require.NoError(t, err)
	require.Equal(t, ids[:1], s.list(tasks.Cancelled, func(*tasks.Invocation) bool { return true }))
}
