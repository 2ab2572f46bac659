package remote_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/agent/remote"
	"yr/pkg/yr"
	"yr/scheduler"
)

func cpus(n float64) yr.Resources { return yr.Resources{yr.CPU: yr.Amount(n)} }

func TestRoomIsWhatWasHeardLessWhatWasAskedForSince(t *testing.T) {
	reportedAt := time.Unix(1000, 0)
	after := func(ms int) time.Time { return reportedAt.Add(time.Duration(ms) * time.Millisecond) }
	for _, c := range []struct {
		name      string
		since     func(w *remote.Workers[string])
		now       int
		available yr.Resources // nil: none
	}{
		{"nothing happened", func(*remote.Workers[string]) {}, 10, cpus(4)},
		{"workers were asked for", func(w *remote.Workers[string]) {
			w.Add("before", cpus(1), after(-5))
			w.Add("one", cpus(1), after(5))
			w.Add("two", cpus(2), after(6))
		}, 10, cpus(1)},
		{"one has ended", func(w *remote.Workers[string]) { w.Remove(w.Add("one", cpus(1), after(5))) }, 10, cpus(4)},
		{"it refused and said what is left", func(w *remote.Workers[string]) {
			w.Add("before that", cpus(1), after(1))
			w.Refused(cpus(2), after(5))
			w.Add("one", cpus(1), after(6))
		}, 10, cpus(1)},
		{"it refused and said nothing", func(w *remote.Workers[string]) { w.Refused(nil, after(5)) }, 10, nil},
		{"it refused before it was heard", func(w *remote.Workers[string]) { w.Refused(nil, after(-5)) }, 10, cpus(4)},
		{"it refused long ago", func(w *remote.Workers[string]) { w.Refused(nil, after(5)) }, 3000, cpus(4)},
	} {
		t.Run(c.name, func(t *testing.T) {
			var w remote.Workers[string]
			c.since(&w)
			said := cpus(4)
			available, ok := w.Available(said, reportedAt, after(c.now))
			require.Equal(t, c.available != nil, ok)
			if ok {
				require.Equal(t, c.available, available)
			}
			require.Equal(t, cpus(4), said, "what was heard is not changed")
		})
	}
}

func TestWorkersKeepTheirNumbers(t *testing.T) {
	var w remote.Workers[string]
	now := time.Unix(1000, 0)
	w.Resume(7, "old", cpus(1), now)
	require.Equal(t, uint32(8), w.Add("new", cpus(1), now))
	require.Equal(t, "old", w.Get(7))
	require.Empty(t, w.Get(6))
	w.Remove(7)
	require.Empty(t, w.Get(7))
	require.Equal(t, uint32(9), w.Add("next", cpus(1), now), "a number is not used twice")
	var all []string
	for _, worker := range w.All() {
		all = append(all, worker)
	}
	slices.Sort(all)
	require.Equal(t, []string{"new", "next"}, all)
}

func TestChooseTakesTheBetterOfTwoWithRoom(t *testing.T) {
	looked := 0
	nodes := func(free ...float64) func(yield func(scheduler.Node) bool) {
		return func(yield func(scheduler.Node) bool) {
			for i, f := range free {
				looked++
				n := scheduler.Node{ID: yr.Node(fmt.Sprint("n", i)), Capacity: cpus(8), Available: cpus(f)}
				if !yield(n) {
					return
				}
			}
		}
	}
	request := scheduler.Request{Need: cpus(2)}
	_, ok := remote.Choose(request, nodes(1, 0))
	require.False(t, ok, "none has room")
	plan, ok := remote.Choose(request, nodes(1, 2))
	require.True(t, ok)
	require.Equal(t, yr.Node("n1"), plan.Node)

	looked = 0
	plan, ok = remote.Choose(request, nodes(0, 8, 1, 3, 8, 8))
	require.True(t, ok)
	require.Contains(t, []yr.Node{"n1", "n3"}, plan.Node)
	require.Equal(t, 4, looked, "the others are not asked")
}

func TestRequestsWaitInOrderForAMoment(t *testing.T) {
	var q remote.Requests[string]
	now := time.Unix(1000, 0)
	q.Wait("a", now)
	q.Wait("b", now)
	q.Wait("c", now.Add(200*time.Millisecond))
	require.Equal(t, 1, q.Withdraw(func(r string) bool { return r == "b" }))

	var tried, refused []string
	serve := func(ms int, available string) {
		tried, refused = nil, nil
		q.Serve(now.Add(time.Duration(ms)*time.Millisecond),
			func(r string) bool { tried = append(tried, r); return r != available },
			func(r string) { refused = append(refused, r) })
	}
	serve(100, "")
	require.Equal(t, []string{"a", "c"}, tried)
	require.Equal(t, 2, q.Len())
	serve(400, "c")
	require.Equal(t, []string{"c"}, tried)
	require.Equal(t, []string{"a"}, refused)
	require.Zero(t, q.Len())
}

func TestNumbersWrapAroundThoseInUse(t *testing.T) {
	var workers remote.Workers[string]
	workers.Resume(1, "oldest", nil, time.Time{})
	workers.Resume(1<<32-1, "newest", nil, time.Time{})
	require.EqualValues(t, 2, workers.Add("next", nil, time.Time{}))
	require.Equal(t, "oldest", workers.Get(1))
}
