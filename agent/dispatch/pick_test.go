package dispatch

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/yr"
)

// pooled is a worker that counts how often it is examined.
type pooled struct {
	worker
	node   yr.Node
	member *Member[*call, *pooled]
	looks  *int
}

func (w *pooled) Load() *Load[*call] {
	*w.looks++
	return &w.load
}

func addWorker(p *Picker[*call, *pooled], node yr.Node, concurrency int, looks *int) *pooled {
	w := &pooled{worker: worker{load: Load[*call]{Concurrency: concurrency}}, node: node, looks: looks}
	w.member = p.Add(w, node)
	return w
}

// scan chooses without an index. The workers are in the order in which they were added.
func scan(workers []*pooled, allowed func(*pooled) bool, estimate time.Duration, now time.Time) (best *pooled) {
	full := func(w *pooled) bool { return w.load.n >= w.load.Concurrency }
	for _, w := range workers {
		if w.closed || !allowed(w) || !w.load.Takes(estimate, true, now) {
			continue
		}
		if best == nil || full(best) && !full(w) || full(best) == full(w) && w.load.backlog < best.load.backlog {
			best = w
		}
	}
	return best
}

func TestThePickerChoosesWhatAScanWouldChoose(t *testing.T) {
	nodes := []yr.Node{Local, "a", "b"}
	for seed := range uint64(6) {
		random, now := rand.New(rand.NewPCG(seed, 0)), time.Unix(1000, 0)
		concurrency := 1 + random.IntN(2)
		var p Picker[*call, *pooled]
		var workers []*pooled
		for range 3000 {
			for len(workers) < 12 {
				workers = append(workers, addWorker(&p, nodes[random.IntN(3)], concurrency, new(0)))
			}
			now = now.Add(200 * time.Microsecond)
			i, estimate := random.IntN(len(workers)), time.Duration(random.IntN(8))*Window/8
			switch w, action := workers[i], random.IntN(20); {
			case action == 0:
				w.member.Remove()
				workers = slices.Delete(workers, i, i+1)
			case action == 1:
				w.closed = true
			case action < 10 && w.load.Len() > 0:
				w.load.Take(w.load.first)
				w.load.Answered(1, now)
				w.member.Changed()
			default:
				w.closed = false
				w.load.Send(&call{}, estimate, now)
				w.member.Changed()
			}
			node := nodes[random.IntN(3)]
			expect := func(got *pooled, allowed func(*pooled) bool) {
				require.Same(t, scan(workers, allowed, estimate, now), got, "seed %d", seed)
			}
			elsewhere := func(w *pooled) bool { return w.node != node }
			expect(p.Pick(nil, estimate, now), func(*pooled) bool { return true })
			expect(p.PickOn(node, estimate, now), func(w *pooled) bool { return w.node == node })
			expect(p.PickRemote(estimate, now), func(w *pooled) bool { return w.node != Local })
			expect(p.PickAllowed(elsewhere, estimate, now), elsewhere)
		}
	}
}

func TestACallExaminesNoMoreWorkersInALargePool(t *testing.T) {
	looksPerCall := func(size int) (looks int) {
		var p Picker[*call, *pooled]
		now := time.Unix(1000, 0)
		for range size {
			addWorker(&p, Local, 1, &looks)
		}
		for range size {
			w := p.Pick(nil, time.Second, now)
			w.load.Send(&call{}, time.Second, now)
			w.member.Changed()
		}
		for range size {
			require.Nil(t, p.Pick(nil, time.Second, now))
		}
		return looks / size
	}
	require.Equal(t, looksPerCall(16), looksPerCall(4096))
}

func TestOnlyALargePoolWithALongQueueSendsMoreAhead(t *testing.T) {
	require.Equal(t, Window/4, Discounted(Window, 60_000, 64))
	require.Equal(t, Window, Discounted(Window, 1000, 64), "the last calls are spread evenly")
	require.Equal(t, Window, Discounted(Window, 60_000, 4))
	require.Zero(t, Discounted(0, 60_000, 64), "an unknown duration stays unknown")
}
