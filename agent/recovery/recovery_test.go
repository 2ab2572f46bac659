package recovery_test

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/agent/recovery"
	"yr/pkg/yr"
)

// task is a call as it was before the crash.
type task struct {
	id     yr.ID
	at     int // the worker that had it; 0: none
	ended  bool
	items  uint64 // that it has given
	caller uint64 // so many its caller has
}

// node is what the restarted daemon makes of it.
type node struct {
	sent     map[yr.ID]bool // again by their callers
	queued   map[yr.ID]bool
	running  map[yr.ID]int
	outcomes map[yr.ID][]string
	items    map[yr.ID][]uint64
}

func newNode() *node {
	return &node{map[yr.ID]bool{}, map[yr.ID]bool{}, map[yr.ID]int{}, map[yr.ID][]string{}, map[yr.ID][]uint64{}}
}

func (n *node) Sent(id yr.ID) (yr.ID, bool) {
	return id, n.sent[id] && n.running[id] == 0 && len(n.outcomes[id]) == 0
}
func (n *node) Withdraw(id yr.ID)        { delete(n.queued, id) }
func (n *node) Running(id yr.ID, at int) { n.running[id] = at }
func (n *node) Taken(id yr.ID, count uint64) {
	for k := range count {
		n.items[id] = append(n.items[id], k)
	}
}

func (n *node) Item(id yr.ID, index uint64, _ string) {
	if index >= uint64(len(n.items[id])) { // the caller does not have it yet
		n.items[id] = append(n.items[id], index)
	}
}

func (n *node) Ended(id yr.ID, outcome string) {
	delete(n.queued, id)
	delete(n.running, id)
	n.outcomes[id] = append(n.outcomes[id], outcome)
}

// In whatever order workers and callers come back: what has ended is answered once, what runs
// stays where it is, and only what never began is given to somebody.
func TestCallsMeetWhatIsSaidOfThem(t *testing.T) {
	for seed := range uint64(500) {
		random := rand.New(rand.NewPCG(seed, 0))
		n := newNode()
		r := recovery.New[yr.ID, int, string](n, time.Unix(0, 0), recovery.Before{})
		tasks := make([]task, 20)
		var said []func() // each keeps its own order, as frames of one connection do
		for k := range tasks {
			c := &tasks[k]
			*c = task{id: yr.NewID(), at: random.IntN(4)}
			c.ended = c.at > 0 && random.IntN(2) == 0
			if c.at > 0 {
				c.items = random.Uint64N(4)
				c.caller = random.Uint64N(c.items + 1)
			}
			said = append(said, func() { // its caller
				r.Took(c.id, c.caller)
				n.sent[c.id] = true
				if !r.Resend(c.id, c.id) {
					n.queued[c.id] = true
				}
			}, func() { // its worker
				if c.at > 0 && !c.ended {
					r.Runs(c.id, c.at)
				}
				for k := range c.items {
					r.Gave(c.id, k, "item")
				}
				if c.ended {
					r.Answered(c.id, fmt.Sprint(c.at))
				}
			})
		}
		random.Shuffle(len(said), func(a, b int) { said[a], said[b] = said[b], said[a] })
		for _, say := range said {
			say()
		}
		for _, c := range tasks {
			note := fmt.Sprintf("seed %d, %+v", seed, c)
			require.Equal(t, c.at == 0, n.queued[c.id], note)
			if c.ended {
				require.Equal(t, []string{fmt.Sprint(c.at)}, n.outcomes[c.id], note)
				require.Len(t, n.items[c.id], int(c.items), note) //nolint:gosec // few
			} else {
				require.Empty(t, n.outcomes[c.id], note)
				require.Equal(t, c.at, n.running[c.id], note)
			}
		}
	}
}

func TestARestartIsOverWhenAllAreBackOrLate(t *testing.T) {
	begun := time.Unix(1000, 0)
	worker, remote, driver := yr.NewID(), yr.NewID(), yr.NewID()
	r := recovery.New[yr.ID, int, string](newNode(), begun, recovery.Before{
		Workers: map[yr.ID]int{worker: 7, remote: 8}, Sessions: []yr.ID{driver}, Nodes: []yr.Node{"b"},
	})
	pid, expected := r.Expected(worker)
	require.True(t, expected)
	require.Equal(t, 7, pid)
	by := recovery.Owner{Node: "b", Number: 3}
	require.True(t, r.Want(remote, by))
	require.False(t, r.Want(yr.NewID(), by), "it did not survive")

	answered := false
	r.Afterwards(func() { answered = true })
	r.WorkerBack(worker)
	r.DriverBack(driver)
	r.NodeBack("b")
	require.False(t, r.Over(begun), "one is missing")
	require.Equal(t, recovery.Before{Workers: map[yr.ID]int{remote: 8}}, r.Missing())
	require.True(t, r.Over(begun.Add(recovery.Window)), "it is too late")
	got, wanted := r.WantedBy(remote)
	require.True(t, wanted)
	require.Equal(t, by, got)
	r.WorkerBack(remote)
	require.True(t, r.Over(begun))
	require.False(t, r.Late(begun))
	require.False(t, answered)
	r.End()
	require.True(t, answered)
}

func TestTheLastAnswersAreKept(t *testing.T) {
	var a recovery.Answers
	first, second := yr.NewID(), yr.NewID()
	a.Add(first, []byte("item"))
	a.Add(second, []byte("other"))
	a.Add(first, []byte("result"))
	require.Equal(t, [][]byte{[]byte("item"), []byte("result")}, a.Of(first))
	require.Len(t, a.All(), 3)
	for range 4095 {
		a.Add(second, nil)
	}
	require.Len(t, a.All(), 4096)
	require.Equal(t, [][]byte{[]byte("result")}, a.Of(first), "the oldest go first")
	a.Add(second, make([]byte, 1<<20))
	require.Empty(t, a.Of(first), "there are bounds for both")
}
