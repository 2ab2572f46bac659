package controller_test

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
	"yr/workloads/tasks/controller"
	"yr/workloads/tasks/controllertest"
)

// cluster has three masters. Projects p and q have one function each, and different owners.
type cluster struct {
	*fixture
	electors []*controller.Elector
	p, q     *tasks.Function
}

func openCluster(t *testing.T) *cluster {
	t.Parallel()
	c := &cluster{fixture: &fixture{Fixture: controllertest.New(t), t: t}}
	c.electors = []*controller.Elector{c.Elector("a", 3), c.Elector("b", 3), c.Elector("c", 3)}
	c.WaitBalanced(c.electors...)
	c.p = c.deploy("p")
	for i := 0; c.q == nil; i++ {
		if name := fmt.Sprint("q", i); c.electorOf(name) != c.electorOf("p") {
			c.q = c.deploy(name)
		}
	}
	return c
}

func (c *cluster) electorOf(project string) (found *controller.Elector) {
	c.Until(func() bool {
		at := slices.IndexFunc(c.electors, func(s *controller.Elector) bool { return s.Controller(controller.ShardOf(project)) != nil })
		found = c.electors[max(at, 0)]
		return at >= 0
	})
	return found
}

func (c *cluster) controller(project string) *controller.Controller {
	return c.electorOf(project).Controller(controller.ShardOf(project))
}

func (c *cluster) deploy(project string) *tasks.Function {
	f, err := c.controller(project).Declare(c.t.Context(), controller.Declaration{
		Function: tasks.Function{Project: project, Name: "f", Policy: tasks.Policy{Concurrency: 1, Crashes: 5, Grace: 9}}, Code: []byte("code"),
	})
	assert.NoError(c.t, err)
	return f
}

func (c *cluster) start(f *tasks.Function, n int, start controller.Start) []tasks.ID {
	start.Queue, start.Inputs = f.Queue, make([][]byte, n)
	ids, err := c.controller(f.Project).Start(c.t.Context(), start)
	require.NoError(c.t, err)
	return ids
}

func (c *cluster) ended(f *tasks.Function, state tasks.State, ids ...tasks.ID) {
	all, err := c.controller(f.Project).Wait(c.t.Context(), ids, time.Minute, func(v *tasks.Invocation) bool { return v.Ended != 0 })
	require.NoError(c.t, err)
	require.Len(c.t, all, len(ids))
	for _, v := range all {
		require.Equal(c.t, state, v.State)
	}
}

func (c *cluster) stop(elector *controller.Elector) {
	require.NoError(c.t, elector.Close(c.t.Context()))
	c.electors = slices.DeleteFunc(c.electors, func(s *controller.Elector) bool { return s == elector })
}

func TestTasksAreShardedOnlyWhenAllMastersCanHaveShards(t *testing.T) {
	s := openCount(t)
	c, first := &cluster{fixture: s}, s.elector.Controller(controller.Unsharded)
	c.electors = []*controller.Elector{s.elector, s.Elector("b", 3)}
	s.Until(func() bool { return len(s.keys("tasks/shares/masters/")) == 2 })
	ids := s.start(3, controller.Start{Delay: 60})
	require.Same(t, first, s.elector.Controller(controller.Unsharded))
	require.Empty(t, s.keys("tasks/shares/owners/"))

	c.electors = append(c.electors, s.Elector("c", 3))
	s.WaitBalanced(c.electors...)
	_, err := first.Start(t.Context(), controller.Start{Queue: s.f.Queue, Inputs: make([][]byte, 1)})
	require.ErrorIs(t, err, yr.Communication)
	shard, err := c.electors[2].ShardOfQueue(t.Context(), s.f.Queue)
	require.NoError(t, err)
	require.Equal(t, controller.ShardOf("p"), shard)
	s.Advance(time.Minute)
	for ran := 0; ran < len(ids); {
		ran += len(succeed(s.Next(), controller.Update{}))
	}
	c.ended(s.f, tasks.Succeeded, ids...)

	for _, elector := range slices.Clone(c.electors) {
		c.stop(elector)
		require.NoError(t, elector.Member.Close(t.Context()))
	}
	require.Len(t, s.keys("tasks/seat"), 1, "a master of early 0.1.0 would take a free lock")
}

func TestShardsOfStoredProjectsNeverChange(t *testing.T) {
	require.Equal(t, []controller.Shard{7, 13, 7}, []controller.Shard{controller.ShardOf("default"), controller.ShardOf("p"), controller.ShardOf("q")})
}

func TestALostMasterCostsOnlyItsShardsAndGetsSomeAgain(t *testing.T) {
	c := openCluster(t)
	lost, stale, stays := c.electorOf("p"), c.controller("p"), c.controller(c.q.Project)
	id := c.start(c.p, 1, controller.Start{})[0]
	cutOff := c.Next()
	c.start(c.q, 1, controller.Start{})
	undisturbed := c.Next()

	require.NoError(t, c.Records.Revoke(t.Context(), lost.CurrentLease())) // the master does not notice
	c.electors = slices.DeleteFunc(c.electors, func(s *controller.Elector) bool { return s == lost })
	c.WaitBalanced(c.electors...)
	succeed(cutOff, controller.Update{})
	_, err := stale.Start(t.Context(), controller.Start{Queue: c.p.Queue, Inputs: make([][]byte, 1)})
	require.ErrorIs(t, err, yr.Communication)
	again := c.Next()
	require.Equal(t, 2, again.Work[0].Attempt)
	succeed(again, controller.Update{})
	c.ended(c.p, tasks.Succeeded, id)
	require.Same(t, stays, c.controller(c.q.Project))
	c.ended(c.q, tasks.Succeeded, succeed(undisturbed, controller.Update{})...)

	c.stop(lost)
	c.WaitBalanced(append(c.electors, c.Elector(lost.Node, 3))...)
}

func TestOwnersAllocateUniqueNumbers(t *testing.T) {
	c := openCluster(t)
	numbers := make([]tasks.Queue, 60)
	var deploying sync.WaitGroup
	for i := range numbers {
		deploying.Go(func() { numbers[i] = c.deploy(fmt.Sprint("project", i)).Queue })
	}
	deploying.Wait()
	require.Len(t, slices.Compact(slices.Sorted(slices.Values(numbers))), len(numbers))
}

func TestACancellationReachesDescendantsOfOtherOwners(t *testing.T) {
	c := openCluster(t)
	root := c.start(c.p, 1, controller.Start{Delay: 99})[0]
	children := c.start(c.q, tasks.MaxBatch, controller.Start{Delay: 99, Parent: root, Step: &tasks.Step{Name: "start"}})
	grandchildren := c.start(c.p, tasks.MaxBatch, controller.Start{Delay: 99, Parent: children[7]})
	returned, err := c.controller("p").Reader.Step(t.Context(), root, "start")
	require.NoError(t, err)
	require.Contains(t, string(returned), children[7])

	_, err = c.controller("p").Cancel(t.Context(), root)
	require.NoError(t, err)
	c.stop(c.electorOf(c.q.Project))
	c.ended(c.q, tasks.Cancelled, append(children, c.start(c.q, 1, controller.Start{Parent: root})...)...)
	c.ended(c.p, tasks.Cancelled, grandchildren...)

	for _, project := range []string{"p", c.q.Project} {
		_, err = c.controller(project).DeleteProject(t.Context(), project)
		require.NoError(t, err)
	}
	c.Until(func() bool {
		return len(c.keys("tasks/")) == len(c.keys("tasks/shares/"))+len([]string{"number", "seat", "wanted"})
	})
}

func TestASleeperIsWokenByTheEndsOfTasksOfAnotherOwner(t *testing.T) {
	c := openCluster(t)
	sleeper := c.start(c.p, 1, controller.Start{})[0]
	batch := c.Next()
	awaited := c.start(c.q, 2, controller.Start{Group: "one after the other"})
	first := c.Next()
	batch.Done <- []controller.Update{{ID: sleeper, Sleep: &tasks.Sleep{Tasks: [][]tasks.ID{awaited}}}}
	missing := func(n int) {
		c.Until(func() bool {
			v, err := c.controller("p").Reader.Get(t.Context(), sleeper)
			return err == nil && v.Missing == n
		})
	}
	missing(2)
	succeed(first, controller.Update{})
	missing(1)

	found, err := c.controller(c.q.Project).Wait(t.Context(), []tasks.ID{awaited[0], sleeper}, time.Hour, func(v *tasks.Invocation) bool { return v.Ended != 0 })
	require.NoError(t, err)
	require.Len(t, found, 1, "a controller does not wait for tasks of other shards")

	succeed(c.Next(), controller.Update{})
	require.Equal(t, []tasks.ID{sleeper}, succeed(c.Next(), controller.Update{}))
}

func TestTimersOfOtherOwnersDelayNoTimer(t *testing.T) {
	c := openCluster(t)
	others := slices.Concat(c.start(c.p, tasks.MaxBatch, controller.Start{Delay: 10}), c.start(c.p, tasks.MaxBatch, controller.Start{Delay: 10}))
	own := c.start(c.q, 1, controller.Start{Delay: 20})
	c.Advance(time.Minute)
	for ran, all := 0, len(others)+len(own); ran < all; {
		ran += len(succeed(c.Next(), controller.Update{}))
	}
	c.ended(c.p, tasks.Succeeded, others...)
	c.ended(c.q, tasks.Succeeded, own...)
}
