package admission

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"yr/pkg/yr"
	"yr/store"
)

const capacity = 100

// node has a memory of numbers. Spilling and making a file take one step of RetryInterval.
type node struct {
	queue     *Queue
	now       time.Time
	lastSpill time.Time
	later     []func()

	share    uint64 // of every tenant
	diskFull bool
	reserve  uint64 // left for reads

	used      uint64 // of memory
	spillable uint64 // of used
	fixed     uint64 // of all tenants, in memory or in files
	ownFixed  uint64 // of the tenant that asks
	files     int
}

func newNode() *node {
	n := &node{now: time.Unix(1e9, 0), share: 1 << 60}
	n.queue = New(n)
	return n
}

func (n *node) Now() time.Time                       { return n.now }
func (n *node) LastSpill() time.Time                 { return n.lastSpill }
func (n *node) Limits(yr.Tenant) (all, share uint64) { return capacity, n.share }
func (n *node) Fixed(yr.Tenant) (all, own uint64)    { return n.fixed, n.ownFixed }

func (n *node) free(size uint64) {
	n.used -= size
	n.queue.Freed()
}

// run lets time pass until nothing waits, and returns how long that took.
func (n *node) run(t require.TestingT) time.Duration {
	began := n.now
	for n.queue.Serve() || len(n.later) > 0 {
		require.Less(t, n.now.Sub(began), 10*time.Minute, "requests wait without end")
		n.now = n.now.Add(RetryInterval)
		later := n.later
		n.later = nil
		for _, f := range later {
			f()
		}
	}
	return n.now.Sub(began)
}

type outcome string

const (
	inMemory  outcome = "memory"
	inReserve outcome = "reserve"
	inFile    outcome = "file"
	refused   outcome = "refused"
)

type request struct {
	Request
	n        *node
	outcomes []outcome
	then     func(outcome)
}

func (n *node) ask(need store.Need, size uint64, then func(outcome)) *request {
	r := &request{n: n, then: then}
	r.Request = Request{Requester: r, Payer: store.Payer{Need: need}, Size: size}
	n.queue.Add(&r.Request)
	return r
}

func (r *request) end(o outcome) {
	r.outcomes = append(r.outcomes, o)
	if r.then != nil {
		r.n.later = append(r.n.later, func() { r.then(o) })
	}
}

var errFull = yr.E("take", yr.StoreFull, "there is no room")

func (r *request) Take() error {
	if r.n.used+r.Size > capacity || r.Size > r.n.share {
		return errFull
	}
	r.n.used += r.Size
	r.end(inMemory)
	return nil
}

func (r *request) TakeReserve() error {
	if r.Size > r.n.reserve {
		return errFull
	}
	r.n.reserve -= r.Size
	r.end(inReserve)
	return nil
}

func (r *request) TakeFile(done func(error)) {
	r.n.later = append(r.n.later, func() {
		if r.n.diskFull {
			done(yr.E("file", yr.DiskFull, "there is no room"))
			return
		}
		r.n.files++
		r.end(inFile)
		done(nil)
	})
}

func (r *request) MakeRoom(error) {
	if n, size := r.n, min(r.Size, r.n.spillable); size > 0 && !n.diskFull {
		n.spillable, n.lastSpill = n.spillable-size, n.now
		n.later = append(n.later, func() { n.free(size) })
	}
}

func (r *request) Refuse(error) { r.end(refused) }

func TestWhatARequestGetsOnAFullNode(t *testing.T) {
	const step = RetryInterval
	for name, row := range map[string]struct {
		node  node // its memory is used up
		need  store.Need
		size  uint64
		want  outcome
		after time.Duration
	}{
		"objects are spilled first":         {node{spillable: 60}, store.ToWrite, 50, inMemory, step},
		"more than the capacity":            {node{spillable: 100}, store.ToFinish, 101, refused, 0},
		"more than the share":               {node{spillable: 100, share: 50}, store.ToWrite, 51, refused, 0},
		"beside a process that is silent":   {node{fixed: 50}, store.ToWrite, 50, inFile, fileAfter + step},
		"a write beside too much fixed":     {node{fixed: 51}, store.ToWrite, 50, refused, writeTimeout},
		"a write with a full disk":          {node{diskFull: true}, store.ToWrite, 1, refused, writeTimeout + step},
		"a result beside the same":          {node{fixed: 100}, store.ToFinish, 100, inFile, fileAfter + step},
		"a result beside endless views":     {node{fixed: 201}, store.ToFinish, 1, refused, writeTimeout},
		"a read with a full disk":           {node{fixed: 100, diskFull: true, reserve: 25}, store.ToRead, 25, inReserve, reserveAfter},
		"a read that exceeds the reserve":   {node{fixed: 100, reserve: 25}, store.ToRead, 100, inFile, fileAfter + step},
		"a read beside endless views":       {node{fixed: 126}, store.ToRead, 1, refused, readTimeout},
		"a share that others have taken":    {node{fixed: 100, share: 50, ownFixed: 10}, store.ToWrite, 40, inFile, fileAfter + step},
		"a share that the tenant has used":  {node{fixed: 11, share: 50, ownFixed: 11}, store.ToWrite, 40, refused, writeTimeout},
		"a quota guarantees only one half":  {node{fixed: 100, share: 90, ownFixed: 11}, store.ToWrite, 40, refused, writeTimeout},
		"accepted data ignores every share": {node{fixed: 50, share: 10, ownFixed: 50}, store.ToKeep, 50, inFile, fileAfter + step},
	} {
		t.Run(name, func(t *testing.T) {
			n := &row.node
			n.used, n.now, n.queue = capacity, time.Unix(1e9, 0), New(n)
			if n.share == 0 {
				n.share = 1 << 60
			}
			r := n.ask(row.need, row.size, nil)
			require.InDelta(t, row.after, n.run(t), float64(step))
			require.Equal(t, []outcome{row.want}, r.outcomes)
		})
	}
}

func TestACallersDeadlineHolds(t *testing.T) {
	n := newNode()
	n.used = capacity
	r := &request{n: n}
	r.Request = Request{Requester: r, Size: 1, Deadline: n.now.Add(50 * time.Millisecond)}
	n.queue.Add(&r.Request)
	require.Equal(t, 50*time.Millisecond, n.run(t))
	require.Equal(t, []outcome{refused}, r.outcomes)
}

func TestOnlyTheFirstRequestOfAStalledNodeWaitsForItsFile(t *testing.T) {
	n := newNode()
	n.used = capacity
	n.ask(store.ToWrite, 1, nil)
	n.run(t)
	n.ask(store.ToWrite, 1, nil)
	require.Equal(t, RetryInterval, n.run(t))

	n.free(1)
	require.Equal(t, []outcome{inMemory}, n.ask(store.ToWrite, 1, nil).outcomes)
	n.ask(store.ToWrite, 1, nil)
	require.Greater(t, n.run(t), fileAfter, "the node has found memory meanwhile")
}

func TestACancelledRequestGetsNothing(t *testing.T) {
	n := newNode()
	n.used = capacity
	r := n.ask(store.ToWrite, 1, nil)
	require.True(t, n.queue.Cancel(&r.Request))
	n.free(capacity)
	n.run(t)
	require.Empty(t, r.outcomes)
}

// All calls start at once. Each reads its argument, holds it while it writes its result, and then leaves the result to a
// caller that answers or is paused. The model runs one call after another, and needs only the node's fixed bytes.
func TestCallsFinishTogetherIfTheyWouldInTurn(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		n := newNode()
		n.fixed = rapid.Uint64Range(0, capacity).Draw(t, "fixed")
		n.used, n.reserve = n.fixed, capacity/4
		finished, wanted := 0, 0
		var requests []*request
		for range rapid.IntRange(1, 30).Draw(t, "calls") {
			size := rapid.Uint64Range(1, capacity+10)
			argument, result, isPaused := size.Draw(t, "argument"), size.Draw(t, "result"), rapid.Bool().Draw(t, "paused")
			if argument <= capacity && result <= capacity {
				wanted++
			}
			requests = append(requests, n.ask(store.ToRead, argument, func(read outcome) {
				if read == refused {
					return
				}
				requests = append(requests, n.ask(store.ToFinish, result, func(written outcome) {
					if read == inMemory {
						n.free(argument)
					}
					if written == inMemory && !isPaused {
						n.spillable += result
					}
					if written != refused {
						finished++
					}
				}))
			}))
		}
		require.Less(t, n.run(t), 2*maxWaitForSpilling+time.Second)
		require.Equal(t, wanted, finished)
		for _, r := range requests {
			require.Len(t, r.outcomes, 1)
		}
	})
}
