package dispatch

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

type call struct {
	name, depth int
	ended       bool
}

func (c *call) Ended() bool { return c.ended }
func (c *call) Rank() int   { return c.depth }

// Whatever is answered, given back or lost, in any order, a worker's books agree with a plain list.
func TestALoadIsWhatHasNoAnswer(t *testing.T) {
	for seed := range uint64(50) {
		random := rand.New(rand.NewPCG(seed, 0))
		l := Load[*call]{Concurrency: 1, Last: seed}
		type sent struct {
			Task[*call]
			estimate time.Duration
		}
		var want []sent
		for step := range 300 {
			switch k := random.IntN(10); {
			case k < 5:
				s := sent{Task[*call]{Call: &call{name: step}}, time.Duration(random.IntN(1000))}
				s.Number = l.Send(s.Call, s.estimate, time.Time{})
				want = append(want, s)
			case k < 9 && len(want) > 0:
				i := random.IntN(len(want))
				c, ok := l.Take(want[i].Number)
				require.True(t, ok)
				require.Same(t, want[i].Call, c)
				_, twice := l.Take(want[i].Number)
				require.False(t, twice)
				want = slices.Delete(want, i, i+1)
			case k == 9 && random.IntN(4) == 0:
				after := l.Last - min(l.Last, random.Uint64N(20))
				keep := len(want)
				for keep > 0 && want[keep-1].Number > after {
					keep--
				}
				back := l.After(after)
				require.Len(t, back, len(want)-keep)
				for i, task := range back {
					require.Equal(t, want[keep+i].Task, task)
				}
				want = want[:keep]
			}
			note := fmt.Sprintf("seed %d, step %d", seed, step)
			backlog, tasks := time.Duration(0), l.Tasks()
			require.Equal(t, len(want), l.Len(), note)
			require.Len(t, tasks, len(want), note)
			for i, s := range want {
				require.Equal(t, s.Task, tasks[i], note)
				backlog += s.estimate
			}
			require.Equal(t, backlog, l.backlog, note)
			if len(want) > 0 {
				require.Same(t, want[0].Call, l.Current(), note)
			}
		}
	}
}

// The deepest calls come first, each depth in its order, and none that has ended.
func TestAQueueServesTheDeepestFirst(t *testing.T) {
	for seed := range uint64(20) {
		random := rand.New(rand.NewPCG(seed, 0))
		var q Queue[*call]
		want := make([][]*call, 3) // by depth
		some := func() (depth, i int) {
			for depth = range want {
				if n := len(want[depth]); n > 0 {
					return depth, random.IntN(n)
				}
			}
			return 0, -1
		}
		for step := range 2000 {
			switch k := random.IntN(10); {
			case k < 5:
				c := &call{name: step, depth: random.IntN(3)}
				want[c.depth] = append(want[c.depth], c)
				q.Push(c)
			case k == 5:
				c := &call{name: step, depth: random.IntN(3)}
				want[c.depth] = slices.Insert(want[c.depth], 0, c)
				q.PutBack(c)
			case k < 8:
				depth, i := some()
				if i < 0 {
					continue
				}
				c := want[depth][i]
				want[depth] = slices.Delete(want[depth], i, i+1)
				if k == 6 {
					q.Remove(c)
				} else {
					c.ended = true
					q.Dropped(c)
				}
			default:
				next := q.Peek()
				depth := 2
				for depth > 0 && len(want[depth]) == 0 {
					depth--
				}
				if len(want[depth]) == 0 {
					require.Nil(t, next)
					continue
				}
				require.Same(t, want[depth][0], next, "seed %d, step %d", seed, step)
				q.Pop(next)
				want[depth] = want[depth][1:]
			}
			require.Equal(t, len(want[0])+len(want[1])+len(want[2]), q.Len())
		}
	}
}

type worker struct {
	name   string
	load   Load[*call]
	closed bool
}

func (w *worker) Open() bool         { return !w.closed }
func (w *worker) Load() *Load[*call] { return &w.load }

func TestPick(t *testing.T) {
	now := time.Unix(1000, 0)
	with := func(name string, backlog ...time.Duration) *worker {
		w := &worker{name: name, load: Load[*call]{Concurrency: 1}}
		for _, estimate := range backlog {
			w.load.Send(&call{}, estimate, now)
		}
		return w
	}
	long := with("long", time.Microsecond)
	long.load.Begins(now.Add(-MaxQueueDelay))
	closed := with("closed")
	closed.closed = true
	const short, slow = 10 * time.Microsecond, 10 * time.Millisecond
	for _, row := range []struct {
		name     string
		workers  []*worker
		last     int // index of workers, and one
		estimate time.Duration
		want     string
	}{
		{"nobody is there", nil, 0, short, ""},
		{"an idle one", []*worker{with("busy", short), with("idle")}, 0, short, "idle"},
		{"short calls are packed", []*worker{with("busy", short), with("idle")}, 1, short, "busy"},
		{"until another wake is worth it", []*worker{with("busy", packing), with("idle")}, 1, short, "idle"},
		{"slow calls are spread", []*worker{with("busy", slow), with("idle")}, 1, slow, "idle"},
		{"nothing is sent ahead whose time is not known", []*worker{with("busy", short)}, 1, 0, ""},
		{"the least backlog", []*worker{with("a", time.Millisecond), with("b", short), with("c", time.Millisecond)}, 1, short, "b"},
		{"a full window", []*worker{with("a", Window)}, 1, short, ""},
		{"nothing is queued behind what takes long", []*worker{long}, 1, short, ""},
		{"a worker that takes none", []*worker{closed}, 1, short, ""},
	} {
		t.Run(row.name, func(t *testing.T) {
			var last *worker
			if row.last > 0 {
				last = row.workers[row.last-1]
			}
			got := ""
			var picker Picker[*call, *worker]
			for _, w := range row.workers {
				picker.Add(w, Local)
			}
			if w := picker.Pick(last, row.estimate, now); w != nil {
				got = w.name
			}
			require.Equal(t, row.want, got)
		})
	}
}

func TestWanted(t *testing.T) {
	require.Equal(t, 3, Wanted(3, 1, 0), "one for each call of which nothing is known")
	require.Equal(t, 2, Wanted(3, 2, time.Second))
	require.Equal(t, 1, Wanted(1000, 1, time.Microsecond), "short ones come one by one")
	require.Equal(t, maxStarting, Wanted(1000, 1, time.Second))
}

func TestAverageFollowsSlowly(t *testing.T) {
	var single, instant, batched Average
	single.Add(1, time.Second)
	require.Equal(t, time.Second, single.Estimate)
	single.Add(1, 5*time.Second)
	require.Equal(t, 2*time.Second, single.Estimate)
	instant.Add(1, 0)
	require.Positive(t, instant.Estimate, "0 is not known")
	batched.Add(100, 10*time.Microsecond)
	batched.Add(1, 3*time.Millisecond)
	require.Less(t, batched.Estimate, 20*time.Microsecond, "one slow wakeup does not spread short calls")
	batched.Add(1, time.Second)
	require.Greater(t, batched.Estimate, Window, "nothing is sent ahead after one long call")
}

// BenchmarkCall is the way of one call: queued, given to one of eight workers, and answered.
func BenchmarkCall(b *testing.B) {
	now := time.Unix(1000, 0)
	var picker Picker[*call, *worker]
	for range 8 {
		picker.Add(&worker{load: Load[*call]{Concurrency: 1}}, Local)
	}
	var q Queue[*call]
	var last *worker
	c := &call{}
	b.ReportAllocs()
	for b.Loop() {
		q.Push(c)
		next := q.Peek()
		last = picker.Pick(last, time.Microsecond, now)
		q.Pop(next)
		last.load.Take(last.load.Send(next, time.Microsecond, now))
	}
}
