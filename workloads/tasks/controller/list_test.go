package controller_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/workloads/tasks"
	"yr/workloads/tasks/controller"
)

// releasePaused activates a release whose functions get no workers.
func (s *fixture) releasePaused(sequence int64, functions int) []*tasks.Function {
	r := controller.Release{Project: "p", Sequence: sequence}
	for i := range functions {
		r.Functions = append(r.Functions, &tasks.Function{Name: fmt.Sprint("f", i), Policy: tasks.Policy{Concurrency: 1}})
	}
	require.NoError(s.t, s.owner().Activate(s.t.Context(), r))
	if sequence == 1 {
		for _, f := range r.Functions {
			_, err := s.owner().PauseFunction(s.t.Context(), f.Queue, true)
			require.NoError(s.t, err)
		}
	}
	return r.Functions
}

func (s *fixture) cancel(ids ...tasks.ID) {
	for _, id := range ids {
		_, err := s.owner().Cancel(s.t.Context(), id)
		require.NoError(s.t, err)
	}
}

// page returns the IDs of a page, followed by the first of the next page.
func (s *fixture) page(name string, state tasks.State, from tasks.ID, limit int) (ids []tasks.ID) {
	found, next, err := s.owner().List(s.t.Context(), controller.Search{
		Of:    func(f *tasks.Function) bool { return name == "" || name == f.Name },
		Match: func(*tasks.Invocation) bool { return true }, State: state, From: from, Limit: limit,
	})
	require.NoError(s.t, err)
	for _, view := range found {
		ids = append(ids, view.Invocation.ID)
	}
	if next != nil {
		ids = append(ids, next.ID)
	}
	return ids
}

func (s *fixture) readsOf(work func()) int {
	before := s.Meter.Reads.Load()
	work()
	return int(s.Meter.Reads.Load() - before)
}

func TestAPageCostsWhatItReturns(t *testing.T) {
	const releases, functions, rounds, limit = 4, 100, 2, 10
	s := openCount(t)
	for sequence := range int64(releases) {
		for _, f := range slices.Repeat(s.releasePaused(sequence+1, functions), rounds) {
			s.f = f
			s.Advance(time.Second)
			s.cancel(s.start(2, controller.Start{Delay: float64(f.Queue%2) * 1e6})[0])
		}
	}
	s.restart()
	s.owner().CollectGarbage()
	const each = releases * functions * rounds
	for state, want := range map[tasks.State]int{"": 2 * each, tasks.Waiting: each, tasks.Cancelled: each, tasks.Failed: 0} {
		var from tasks.ID
		for more := true; more; {
			var ids []tasks.ID
			require.Less(t, s.readsOf(func() { ids = s.page("", state, from, limit) }), 8*limit, "%s from %s", state, from)
			want -= min(limit, len(ids))
			if more = len(ids) > limit; more {
				from = ids[limit]
			}
		}
		require.Zero(t, want, state)
	}
}

func TestNeighborsInOneStateAreReadTogether(t *testing.T) {
	const limit = 50
	for _, c := range []struct {
		name        string
		every, most int // one task in so many is canceled, and a page takes at most so many requests to the records
	}{{"all", 1, 2}, {"half", 2, 2}, {"few", 5, limit}} {
		t.Run(c.name, func(t *testing.T) {
			s := openCount(t)
			s.f = s.releasePaused(1, 1)[0]
			var canceled []tasks.ID
			for some := range slices.Chunk(s.start(limit*c.every, controller.Start{}), c.every) {
				s.cancel(some[0])
				canceled = slices.Insert(canceled, 0, some[0])
			}
			var requests []int64 // the meter also counts the controller's background reads, so the least one counts
			for range 10 {
				before := s.Meter.ReadRequests.Load()
				require.Equal(t, canceled, s.page("", tasks.Cancelled, "", limit))
				requests = append(requests, s.Meter.ReadRequests.Load()-before)
			}
			require.LessOrEqual(t, int(slices.Min(requests)), c.most)
		})
	}
}

func TestAnOldReadyTaskIsListedWithoutReadingTheLaterOnes(t *testing.T) {
	s := openCount(t)
	s.f = s.releasePaused(1, 1)[0]
	ready := s.start(2, controller.Start{})
	s.cancel(ready[1])
	for range 4 {
		s.start(tasks.MaxBatch, controller.Start{Parent: ready[1]}) // they are canceled from the start
	}
	s.restart()
	s.owner().CollectGarbage()
	require.Less(t, s.readsOf(func() { require.Equal(t, ready[:1], s.page("", tasks.Waiting, "", 10)) }), 30)
}

func TestSeededPagesHaveExactlyTheRightTasks(t *testing.T) {
	for seed := range uint64(4) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			s, chance := openCount(t), rand.New(rand.NewPCG(seed, 1))
			functions := append(s.releasePaused(1, 2), s.releasePaused(2, 2)...)
			states, names := map[tasks.ID]tasks.State{}, map[tasks.ID]string{}
			var all []tasks.ID
			for range 200 {
				s.Advance(time.Duration(1) << chance.IntN(35))
				var id tasks.ID
				if len(all) > 0 {
					id = all[chance.IntN(len(all))]
				}
				switch action := chance.IntN(20); {
				case action < 5 || id == "":
					s.f = functions[chance.IntN(len(functions))]
					start := controller.Start{Priority: chance.IntN(2), Delay: []float64{0, 0, 1e6}[chance.IntN(3)]}
					for _, id := range s.start(1<<chance.IntN(6), start) {
						states[id], names[id] = tasks.Waiting, s.f.Name
					}
					all = slices.SortedFunc(maps.Keys(states), func(a, b tasks.ID) int { return strings.Compare(a.SortKey(), b.SortKey()) })
				case action == 5:
					s.restart()
				case action < 10:
					_, err := s.owner().Move(t.Context(), tasks.Move{IDs: []tasks.ID{id}, Force: true})
					require.NoError(t, err)
				case states[id] == tasks.Waiting:
					s.cancel(id)
					states[id] = tasks.Cancelled
				default:
					_, err := s.owner().Retry(t.Context(), id, "")
					require.NoError(t, err)
					states[id] = tasks.Waiting
				}
				for _, state := range []tasks.State{"", tasks.Waiting, tasks.Cancelled} {
					name, at, limit := []string{"", "f1"}[chance.IntN(2)], chance.IntN(2)*chance.IntN(len(all)), 1+chance.IntN(30)
					var want []tasks.ID
					for _, id := range all[at:] {
						if len(want) <= limit && (state == "" || state == states[id]) && (name == "" || name == names[id]) {
							want = append(want, id)
						}
					}
					from := all[at]
					if at == 0 {
						from = ""
					}
					require.Equal(t, want, s.page(name, state, from, limit), "%q %q from %s", name, state, from)
				}
			}
		})
	}
}
