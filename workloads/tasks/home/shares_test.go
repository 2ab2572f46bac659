package home_test

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"yr/pkg/yr"
	"yr/workloads/tasks"
	"yr/workloads/tasks/home"
	"yr/workloads/tasks/hometest"
)

// cluster has three masters, and projects p and q with a function each, whose homes are on different ones.
type cluster struct {
	*stage
	seats []*home.Seat
	p, q  *tasks.Function
}

func openCluster(t *testing.T) *cluster {
	t.Parallel()
	c := &cluster{stage: &stage{Stage: hometest.New(t), t: t}}
	c.seats = []*home.Seat{c.Seat("a", 3), c.Seat("b", 3), c.Seat("c", 3)}
	c.Divided(c.seats...)
	c.p = c.deploy("p")
	for i := 0; c.q == nil; i++ {
		if name := fmt.Sprint("q", i); c.seatOf(name) != c.seatOf("p") {
			c.q = c.deploy(name)
		}
	}
	return c
}

func (c *cluster) seatOf(project string) (found *home.Seat) {
	c.Until(func() bool {
		at := slices.IndexFunc(c.seats, func(s *home.Seat) bool { return s.Home(home.ShareOf(project)) != nil })
		found = c.seats[max(at, 0)]
		return at >= 0
	})
	return found
}

func (c *cluster) home(project string) *home.Home {
	return c.seatOf(project).Home(home.ShareOf(project))
}

func (c *cluster) deploy(project string) *tasks.Function {
	f, err := c.home(project).Declare(c.t.Context(), home.Declaration{
		Function: tasks.Function{Project: project, Name: "f", Policy: tasks.Policy{Concurrency: 1, Crashes: 5, Grace: 9}}, Code: []byte("code"),
	})
	assert.NoError(c.t, err)
	return f
}

func (c *cluster) start(f *tasks.Function, n int, start home.Start) []tasks.ID {
	start.Queue, start.Inputs = f.Queue, make([][]byte, n)
	ids, err := c.home(f.Project).Start(c.t.Context(), start)
	require.NoError(c.t, err)
	return ids
}

func (c *cluster) ended(f *tasks.Function, state tasks.State, ids ...tasks.ID) {
	all, err := c.home(f.Project).Wait(c.t.Context(), ids, time.Minute, func(v *tasks.Invocation) bool { return v.Ended != 0 })
	require.NoError(c.t, err)
	require.Len(c.t, all, len(ids))
	for _, v := range all {
		require.Equal(c.t, state, v.State)
	}
}

func (c *cluster) stop(seat *home.Seat) {
	require.NoError(c.t, seat.Close(c.t.Context()))
	c.seats = slices.DeleteFunc(c.seats, func(s *home.Seat) bool { return s == seat })
}

func TestTasksAreSpreadOnlyWhenAllMastersCanHaveShares(t *testing.T) {
	s := open(t)
	c, first := &cluster{stage: s}, s.seat.Home(home.Whole)
	c.seats = []*home.Seat{s.seat, s.Seat("b", 3)}
	s.Until(func() bool { return len(s.keys("tasks/shares/masters/")) == 2 })
	ids := s.start(3, home.Start{Delay: 60})
	require.Same(t, first, s.seat.Home(home.Whole))
	require.Empty(t, s.keys("tasks/shares/owners/"))

	c.seats = append(c.seats, s.Seat("c", 3))
	s.Divided(c.seats...)
	_, err := first.Start(t.Context(), home.Start{Queue: s.f.Queue, Inputs: make([][]byte, 1)})
	require.ErrorIs(t, err, yr.Communication)
	share, err := c.seats[2].ShareOfQueue(t.Context(), s.f.Queue)
	require.NoError(t, err)
	require.Equal(t, home.ShareOf("p"), share)
	s.Pass(time.Minute)
	for ran := 0; ran < len(ids); {
		ran += len(succeed(s.Next(), home.News{}))
	}
	c.ended(s.f, tasks.Succeeded, ids...)

	for _, seat := range slices.Clone(c.seats) {
		c.stop(seat)
		require.NoError(t, seat.Member.Close(t.Context()))
	}
	require.Len(t, s.keys("tasks/seat"), 1, "a master of d82a33a would take a free seat")
}

func TestSharesOfStoredProjectsNeverChange(t *testing.T) {
	require.Equal(t, []home.Share{7, 13, 7}, []home.Share{home.ShareOf("default"), home.ShareOf("p"), home.ShareOf("q")})
}

func TestALostMasterCostsOnlyItsSharesAndGetsSomeAgain(t *testing.T) {
	c := openCluster(t)
	lost, stale, stays := c.seatOf("p"), c.home("p"), c.home(c.q.Project)
	id := c.start(c.p, 1, home.Start{})[0]
	cutOff := c.Next()
	c.start(c.q, 1, home.Start{})
	undisturbed := c.Next()

	require.NoError(t, c.Records.Revoke(t.Context(), lost.Current())) // it does not notice
	c.seats = slices.DeleteFunc(c.seats, func(s *home.Seat) bool { return s == lost })
	c.Divided(c.seats...)
	succeed(cutOff, home.News{})
	_, err := stale.Start(t.Context(), home.Start{Queue: c.p.Queue, Inputs: make([][]byte, 1)})
	require.ErrorIs(t, err, yr.Communication)
	again := c.Next()
	require.Equal(t, 2, again.Work[0].Attempt)
	succeed(again, home.News{})
	c.ended(c.p, tasks.Succeeded, id)
	require.Same(t, stays, c.home(c.q.Project))
	c.ended(c.q, tasks.Succeeded, succeed(undisturbed, home.News{})...)

	c.stop(lost)
	c.Divided(append(c.seats, c.Seat(lost.Node, 3))...)
}

func TestHomesGiveNoNumberTwice(t *testing.T) {
	c := openCluster(t)
	numbers := make([]tasks.Queue, 60)
	var deploying sync.WaitGroup
	for i := range numbers {
		deploying.Go(func() { numbers[i] = c.deploy(fmt.Sprint("project", i)).Queue })
	}
	deploying.Wait()
	require.Len(t, slices.Compact(slices.Sorted(slices.Values(numbers))), len(numbers))
}

func TestACancellationReachesDescendantsOfOtherHomes(t *testing.T) {
	c := openCluster(t)
	root := c.start(c.p, 1, home.Start{Delay: 99})[0]
	children := c.start(c.q, tasks.MaxBatch, home.Start{Delay: 99, Parent: root, Step: &tasks.Step{Name: "start"}})
	grandchildren := c.start(c.p, tasks.MaxBatch, home.Start{Delay: 99, Parent: children[7]})
	returned, err := c.home("p").Step(t.Context(), root, "start")
	require.NoError(t, err)
	require.Contains(t, string(returned), children[7])

	_, err = c.home("p").Cancel(t.Context(), root)
	require.NoError(t, err)
	c.stop(c.seatOf(c.q.Project))
	c.ended(c.q, tasks.Cancelled, append(children, c.start(c.q, 1, home.Start{Parent: root})...)...)
	c.ended(c.p, tasks.Cancelled, grandchildren...)

	for _, project := range []string{"p", c.q.Project} {
		_, err = c.home(project).DeleteProject(t.Context(), project)
		require.NoError(t, err)
	}
	c.Until(func() bool {
		return len(c.keys("tasks/")) == len(c.keys("tasks/shares/"))+len([]string{"number", "seat", "wanted"})
	})
}

func TestASleeperIsWokenByTheEndsOfTasksOfAnotherHome(t *testing.T) {
	c := openCluster(t)
	sleeper := c.start(c.p, 1, home.Start{})[0]
	turn := c.Next()
	awaited := c.start(c.q, 2, home.Start{Group: "one after the other"})
	first := c.Next()
	turn.End <- []home.News{{ID: sleeper, Sleep: &tasks.Sleep{Tasks: [][]tasks.ID{awaited}}}}
	missing := func(n int) {
		c.Until(func() bool {
			v, err := c.home("p").Get(t.Context(), sleeper)
			return err == nil && v.Missing == n
		})
	}
	missing(2)
	succeed(first, home.News{})
	missing(1)

	found, err := c.home(c.q.Project).Wait(t.Context(), []tasks.ID{awaited[0], sleeper}, time.Hour, func(v *tasks.Invocation) bool { return v.Ended != 0 })
	require.NoError(t, err)
	require.Len(t, found, 1, "a home does not wait for what it is not told of")

	succeed(c.Next(), home.News{})
	require.Equal(t, []tasks.ID{sleeper}, succeed(c.Next(), home.News{}))
}

func TestTimersOfOtherHomesHoldNoneUp(t *testing.T) {
	c := openCluster(t)
	others := slices.Concat(c.start(c.p, tasks.MaxBatch, home.Start{Delay: 10}), c.start(c.p, tasks.MaxBatch, home.Start{Delay: 10}))
	own := c.start(c.q, 1, home.Start{Delay: 20})
	c.Pass(time.Minute)
	for ran, all := 0, len(others)+len(own); ran < all; {
		ran += len(succeed(c.Next(), home.News{}))
	}
	c.ended(c.p, tasks.Succeeded, others...)
	c.ended(c.q, tasks.Succeeded, own...)
}
