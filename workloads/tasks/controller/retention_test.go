package controller_test

import (
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/durable"
	"yr/pkg/portable"
	"yr/workloads/tasks"
	"yr/workloads/tasks/controller"
)

const day = 24 * time.Hour

func (s *fixture) putValue(value string) string {
	require.NoError(s.t, s.owner().PutValue(s.t.Context(), s.f.Queue, []byte(value)))
	return fmt.Sprintf("%x", sha256.Sum256([]byte(value)))
}

// reference is what a pickle that refers to a stored value contains.
func reference(sum string) string { return "_stored\x94\x8c@" + sum + "\x94" }

// report lets the only ready task store a log, a step and an item, and end its turn with an update.
func (s *fixture) report(id tasks.ID, u controller.Update) {
	batch := s.Next()
	require.Equal(s.t, id, batch.Work[0].ID)
	u.ID, u.Log, u.LogEnd, u.Step, u.Item = id, []byte("a"), 1, "step", &controller.Item{Order: []int{1}, Value: []byte("1")}
	_, err := s.owner().Report(s.t.Context(), batch.Key, []controller.Update{u})
	require.NoError(s.t, err)
	batch.Done <- nil
}

func (s *fixture) wake(id tasks.ID) {
	_, err := s.owner().Change(s.t.Context(), id, func(v *tasks.Invocation, _ tasks.Time) error {
		v.Wake()
		return nil
	})
	require.NoError(s.t, err)
}

// forgetDerivedRecords leaves the records as if a release before 0.5 had written them.
func (s *fixture) forgetDerivedRecords() {
	ctx := s.t.Context()
	require.NoError(s.t, s.elector.Close(ctx))
	for _, key := range slices.Concat(s.keys("tasks/p/"), s.keys("tasks/hold")) {
		require.NoError(s.t, durable.Delete(ctx, s.Records, key))
	}
	for r, err := range durable.All(ctx, s.Records, "tasks/tallies/") {
		var stats map[string]any
		require.NoError(s.t, err)
		require.NoError(s.t, portable.Decode(r.Value[1:], &stats, nil))
		delete(stats, "swept")
		value, err := portable.Append([]byte{1}, stats, nil)
		require.NoError(s.t, err)
		_, err = durable.Put(ctx, s.Records, r.Key, value)
		require.NoError(s.t, err)
	}
	s.elector = s.Master("b")
}

// modelTask is what the test knows of a task.
type modelTask struct {
	id     tasks.ID
	ended  time.Duration // 0 while it is open
	failed bool
	values []string
	needs  []*modelTask // while it is open
	parent *modelTask
}

// history makes random changes, and knows what must be stored after them.
type history struct {
	*fixture
	chance  *rand.Rand
	now     time.Duration
	stored  []*modelTask
	lastUse map[string]time.Duration // of each value
	// unnamed says that inputs do not name their values, which the SDK of no release does.
	unnamed bool
}

var asleep = controller.Update{Sleep: &tasks.Sleep{}}

func (h *history) begin(parent *modelTask) {
	m := &modelTask{parent: parent, values: []string{h.putValue(fmt.Sprint("value ", h.chance.IntN(20)))}}
	if h.chance.IntN(3) == 0 {
		m.values = append(m.values, h.putValue(reference(m.values[0])))
	}
	start := controller.Start{Key: fmt.Sprint(h.chance.Uint64()), Values: m.values}
	if !h.unnamed {
		start.Inputs = [][]byte{[]byte(reference(m.values[len(m.values)-1]))}
	}
	if parent != nil {
		start.Parent, parent.needs = parent.id, append(parent.needs, m)
	}
	for _, sum := range m.values {
		h.lastUse[sum] = h.now
	}
	m.id, h.stored = h.start(1, start)[0], append(h.stored, m)
	_, err := h.owner().Send(h.t.Context(), m.id, controller.Message{Name: "unread", Key: "k"})
	require.NoError(h.t, err)
	h.report(m.id, asleep)
	if h.chance.IntN(3) > 0 {
		h.end(m)
	}
}

func (h *history) end(m *modelTask) {
	m.ended, m.failed = h.now, h.chance.IntN(3) == 0
	h.wake(m.id)
	h.report(m.id, controller.Update{Outcome: map[bool]tasks.State{true: tasks.Failed, false: tasks.Succeeded}[m.failed]})
}

// nextRound restarts a task, which may pass one of its children on.
func (h *history) nextRound(m *modelTask) {
	restart := new(tasks.Restart)
	m.values, m.needs = nil, m.needs[:min(len(m.needs), h.chance.IntN(2))]
	for _, kept := range m.needs {
		restart.Input = []byte(kept.id)
	}
	h.wake(m.id)
	h.report(m.id, controller.Update{Restart: restart})
	h.report(m.id, asleep)
}

func (h *history) change() {
	if len(h.stored) == 0 || h.chance.IntN(5) == 0 {
		h.begin(nil)
	}
	m, other := h.stored[h.chance.IntN(len(h.stored))], h.stored[h.chance.IntN(len(h.stored))]
	switch action := h.chance.IntN(8); {
	case m.failed && action < 2:
		_, err := h.owner().Retry(h.t.Context(), m.id, "")
		require.NoError(h.t, err)
		m.ended, m.failed = 0, false
		h.report(m.id, asleep)
	case m.ended != 0:
	case action < 2:
		h.end(m)
	case action == 2:
		h.nextRound(m)
	case action < 5 && other.ended != 0 && other.parent != m:
		m.needs = append(m.needs, other)
		h.wake(m.id)
		h.report(m.id, controller.Update{Sleep: &tasks.Sleep{Tasks: [][]tasks.ID{{other.id}}}})
		h.report(m.id, asleep)
	default:
		h.begin(m)
	}
}

func (h *history) pass(d time.Duration) {
	h.now += d
	h.Advance(d)
}

func (h *history) check() {
	require.True(h.t, h.owner().CollectGarbage())
	require.True(h.t, h.owner().CollectGarbage()) // a pass that was under way may have missed the change of time
	var needed []*modelTask
	for _, m := range h.stored {
		if m.ended == 0 {
			needed = append(append(needed, m), m.needs...)
		}
	}
	var wantKeys, wantValues []string
	keys := strings.Join(slices.DeleteFunc(h.keys("tasks/x/"), func(key string) bool { return strings.Contains(key, "/reader/") }), " ")
	h.stored = slices.DeleteFunc(h.stored, func(m *modelTask) bool {
		expired := !slices.Contains(needed, m) && h.now-m.ended > 7*day
		require.Equal(h.t, !expired, strings.Contains(keys, string(m.id)), "the records of %+v at %v", m, h.now)
		if !expired {
			wantKeys, wantValues = append(wantKeys, "tasks/i/"+string(m.id)), append(wantValues, m.values...)
		}
		return expired
	})
	require.ElementsMatch(h.t, wantKeys, h.keys("tasks/i/"))
	require.Len(h.t, h.keys("tasks/keys/"), len(wantKeys))
	require.Len(h.t, h.page("", "", "", 1000), len(wantKeys))
	for sum, used := range h.lastUse {
		_, err := h.owner().Reader.Value(h.t.Context(), h.f.Queue, sum)
		require.Equal(h.t, slices.Contains(wantValues, sum) || h.now-used < 7*day, err == nil, "value %s at %v", sum, h.now)
	}
}

func TestSeededHistoriesKeepWhatIsNeededAndNothingElse(t *testing.T) {
	for seed := range uint64(4) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			h := &history{
				fixture: openCount(t), chance: rand.New(rand.NewPCG(seed, 2)), now: day,
				lastUse: map[string]time.Duration{}, unnamed: seed%3 == 0,
			}
			for range 40 {
				for range 4 {
					h.change()
					h.check()
				}
				later := time.Duration(h.chance.IntN(4))*day + time.Minute
				if h.chance.IntN(3) == 0 {
					h.crashDuring(h.chance.IntN(4), func(c *controller.Controller) {
						h.pass(later)
						c.CollectGarbage()
					})
				} else {
					h.pass(later)
				}
				if h.chance.IntN(8) == 0 && !h.unnamed {
					h.forgetDerivedRecords()
				}
				h.check()
			}
			for _, m := range h.stored {
				if m.ended == 0 {
					h.end(m)
				}
			}
			h.pass(8 * day)
			h.check()
			for _, key := range h.keys("tasks/") {
				require.Regexp(t, "^tasks/(code|number|projects|seat|shares|tallies|versions|wanted|workers)", key)
			}
		})
	}
}

func TestCollectionReadsNothingThatStays(t *testing.T) {
	s := openCount(t)
	parents := s.start(tasks.MaxBatch, controller.Start{Delay: 1e8})
	for i, parent := range parents[:100] {
		s.cancel(s.start(1, controller.Start{Delay: 1e8, Parent: parent, Values: []string{s.putValue(fmt.Sprint(i))}})...)
	}
	s.Advance(8 * day)
	s.owner().CollectGarbage()
	s.cancel(parents[100:]...) // old, but retained for another week
	s.owner().CollectGarbage()
	s.Advance(time.Hour)
	require.Less(t, s.readsOf(func() { s.owner().CollectGarbage() }), 20)
	require.Len(t, s.keys("tasks/i/"), tasks.MaxBatch+100)
}

func TestAPendingEventKeepsTheValuesOfItsStart(t *testing.T) {
	s := openCount(t)
	id := s.start(1, controller.Start{Key: "k"})[0]
	s.report(id, asleep)
	s.Advance(8 * day)
	s.owner().CollectGarbage()
	sum := s.putValue("large")
	_, err := s.owner().SendOrStart(t.Context(), controller.Start{
		Queue: s.f.Queue, Key: "k", Inputs: [][]byte{[]byte(reference(sum))}, Values: []string{sum},
		Event: &controller.Message{Name: "e"},
	})
	require.NoError(t, err)
	s.Advance(8 * day)
	s.owner().CollectGarbage()
	require.Len(t, s.keys("tasks/values/"), 1)

	s.wake(id)
	s.report(id, controller.Update{Outcome: tasks.Succeeded})
	successor := succeed(s.Next(), controller.Update{})
	s.ended(successor...)
	s.Until(func() bool { return len(s.keys("tasks/d/")) == 0 })
	s.Advance(8 * day)
	s.owner().CollectGarbage()
	require.Empty(t, slices.Concat(s.keys("tasks/values/"), s.keys("tasks/hold")))
}

func TestATaskThatAnEarlierReleaseEndedInTheFutureExpires(t *testing.T) {
	s := openCount(t)
	s.Advance(365 * day)
	id := s.start(1, controller.Start{Delay: 9, Values: []string{s.putValue("large")}})[0]
	s.cancel(id)
	_, err := s.owner().Change(t.Context(), id, func(v *tasks.Invocation, _ tasks.Time) error {
		v.RetainedFrom = 0
		return nil
	})
	require.NoError(t, err)
	s.Advance(-365 * day)
	s.forgetDerivedRecords()
	s.owner().CollectGarbage()
	require.Len(t, s.keys("tasks/i/"), 1)
	s.Advance(8 * day)
	s.owner().CollectGarbage()
	require.Empty(t, slices.Concat(s.keys("tasks/i/"), s.keys("tasks/values/")))
}

func TestOnlyAValueThatNoStartHasUsedOutlastsAShortRetention(t *testing.T) {
	s := openCount(t)
	_, err := s.owner().SetRetention(t.Context(), "p", 1)
	require.NoError(t, err)
	used, unused := s.putValue("used"), s.putValue("unused")
	s.cancel(s.start(1, controller.Start{Delay: 9, Inputs: [][]byte{[]byte(reference(used))}, Values: []string{used}})...)
	s.Advance(2 * time.Second)
	s.owner().CollectGarbage()
	require.Len(t, s.keys("tasks/values/"), 1)
	_, err = s.owner().Reader.Value(t.Context(), s.f.Queue, unused)
	require.NoError(t, err)
	s.Advance(time.Hour)
	s.owner().CollectGarbage()
	require.Empty(t, s.keys("tasks/values/"))
}

func TestAMovedTaskThatAnEarlierReleaseEndedExpires(t *testing.T) {
	s := openCount(t)
	s.owner().CollectGarbage() // only the next owner's search at its start may find the moved task
	ids := s.start(1, controller.Start{Delay: 1e8})
	s.declare("newer", "")
	_, err := s.owner().Move(t.Context(), tasks.Move{IDs: ids, Force: true})
	require.NoError(t, err)
	s.Advance(8 * day)
	s.owner().CollectGarbage()
	s.cancel(ids...)
	require.NoError(t, durable.Delete(t.Context(), s.Records, s.keys("tasks/p/")[0])) // its expiry entry
	s.restart()
	s.Advance(8 * day)
	s.owner().CollectGarbage()
	require.Empty(t, s.keys("tasks/i/"))
}

func TestAParentHoldsItsChildInAnotherShard(t *testing.T) {
	c := openCluster(t)
	ofParent, ofChild := c.controller(c.p.Project), c.controller(c.q.Project)
	parent := c.start(c.p, 1, controller.Start{})[0]
	running := c.Next()
	child := c.start(c.q, 1, controller.Start{Parent: parent})
	succeed(c.Next(), controller.Update{})
	c.ended(c.q, tasks.Succeeded, child...)
	c.Until(func() bool { return len(c.keys("tasks/notices/")) == 0 })
	c.Advance(8 * day)
	ofChild.CollectGarbage()
	ofParent.CollectGarbage()
	require.Len(t, c.keys("tasks/i/"), 2)

	c.ended(c.p, tasks.Succeeded, succeed(running, controller.Update{})...)
	ofParent.CollectGarbage()
	ofChild.CollectGarbage()
	require.Equal(t, []string{"tasks/i/" + string(parent)}, slices.Concat(c.keys("tasks/i/"), c.keys("tasks/x/"), c.keys("tasks/hold")))
}
