package several

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"net/url"
	"sync"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"
	"github.com/stretchr/testify/require"

	"yr/pkg/yr"
	"yr/test/harness"
	"yr/test/harness/spawner"
)

// actorCount is the model's state: a count, and how many calls without an answer may still add to it.
type actorCount struct{ count, doubtful uint64 }

const unanswered = uint64(math.MaxUint64)

var counterModel = porcupine.Model{
	Init: func() any { return actorCount{} },
	Step: func(state, action, output any) (bool, any) {
		s, saw := state.(actorCount), output.(uint64)
		if saw == unanswered {
			return true, actorCount{s.count, s.doubtful + 1}
		}
		if action == "save" {
			s.count++
		}
		return saw >= s.count && saw-s.count <= s.doubtful, actorCount{saw, s.doubtful - (saw - s.count)}
	},
}

// counting is callers on every node, and what they have seen.
type counting struct {
	begun time.Time

	mu        sync.Mutex
	histories map[string][]porcupine.Operation
	served    map[string]time.Time // when the last acknowledged "save" began, by node and actor
}

func (h *counting) call(ctx context.Context, n *harness.Node, name string) func() {
	api := n.API()
	return func() {
		defer api.Close()
		for i := 0; ctx.Err() == nil; i++ {
			time.Sleep(20 * time.Millisecond)
			action, began := []string{"save", "get"}[i%2], time.Now()
			brief, cancel := context.WithTimeout(ctx, 3*time.Second)
			text, err := api.CallActor(brief, yr.Actor{System: spawner.System, Name: name}, action, nil, url.Values{"parent": {"counter"}, "wait": {"2"}})
			cancel()
			var result struct {
				Value uint64 `json:"value,string"`
			}
			_ = json.Unmarshal(text, &result)
			op := porcupine.Operation{Input: action, Call: int64(began.Sub(h.begun)), Output: result.Value, Return: int64(time.Since(h.begun))}
			if err != nil {
				op.Output = unanswered
			}
			h.mu.Lock()
			if err == nil || action == "save" {
				h.histories[name] = append(h.histories[name], op)
			}
			if err == nil && action == "save" {
				h.served[n.Name+name] = began
			}
			h.mu.Unlock()
			if err != nil {
				time.Sleep(500 * time.Millisecond) // each doubt weakens the check
			}
		}
	}
}

func TestActorsAreLinearizableUnderPartitionsAndDeaths(t *testing.T) {
	t.Parallel()
	counter := spawner.Counter(t)
	c := harness.StartComputer(t, 3, 0)
	h := counting{begun: time.Now(), histories: map[string][]porcupine.Operation{}, served: map[string]time.Time{}}
	for _, n := range c.Nodes {
		n.HostActors(counter)
	}
	api, tried, names := c.Nodes[0].API(), 0, map[yr.Node]string{}
	defer api.Close()
	harness.Eventually(t, "an actor on every node", func() (bool, string) {
		tried++
		id := yr.Actor{System: spawner.System, Name: fmt.Sprint(tried)}
		_, err := api.CallActor(t.Context(), id, "get", nil, url.Values{"parent": {"counter"}})
		if v, _ := api.Actor(t.Context(), id); v.Node != "" {
			names[v.Node] = id.Name
		}
		return len(names) == len(c.Nodes), fmt.Sprint(names, err)
	})
	ctx, stop := context.WithCancel(t.Context())
	var callers sync.WaitGroup
	defer callers.Wait()
	defer stop()
	for _, n := range c.Nodes {
		for _, name := range names {
			callers.Go(h.call(ctx, n, name))
		}
	}
	serve := func(nodes ...*harness.Node) {
		t.Helper()
		since := time.Now()
		for _, n := range nodes {
			for _, name := range names {
				harness.Eventually(t, "a call at node "+n.Name, func() (bool, string) {
					h.mu.Lock()
					defer h.mu.Unlock()
					return h.served[n.Name+name].After(since), "of actor " + name
				})
			}
		}
		t.Logf("%d nodes serve all actors after %v", len(nodes), time.Since(since))
	}
	serve(c.Nodes...)

	leader := c.Leader()
	require.NoError(t, c.Lab.Isolate(leader.Host))
	serve(c.Others(leader)...)
	require.NoError(t, c.Lab.Heal())
	c.Whole()
	serve(c.Nodes...)

	dead := c.Others(leader)[0]
	dead.PowerOff()
	serve(c.Others(dead)...)
	stop()
	callers.Wait()
	for name, history := range h.histories {
		require.True(t, porcupine.CheckOperations(counterModel, history), "actor %s: %v", name, history)
		t.Logf("actor %s: %d calls", name, len(history))
	}
}
