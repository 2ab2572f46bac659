package actors

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"yr/pkg/yr"
)

func (n *node) storeMessage(m Message) {
	n.Helper()
	require.NoError(n, n.Store(m))
}

func (n *node) dead(of Selection) (all []DeadLetter) {
	for l, err := range n.DeadLetters(of, "") {
		require.NoError(n, err)
		all = append(all, l)
	}
	return all
}

func (n *node) delivered() {
	n.Helper()
	n.until("no letter is left", func() bool { return len(n.stored(messagesPrefix))+len(n.stored(taskStartsPrefix)) == 0 })
}

// Each message fails a random number of times, while the nodes that deliver and host the messages change.
func TestAStoredMessageSucceedsOnceAndInOrderOrIsADeadLetter(t *testing.T) {
	l, rng := newCluster(t), rand.New(rand.NewPCG(1, 2))
	a := l.node("a").hosts()
	arrive, die := map[string]string{}, map[string]string{}
	for i := range 120 {
		name, payload := fmt.Sprint(rng.IntN(20)), fmt.Sprint(i, " ")
		times := []int{0, 0, 1, 2, 1000}[rng.IntN(5)]
		l.failuresOf(payload).Store(int64(times))
		if times < a.opt.Attempts {
			arrive[name] += payload
		} else {
			die[name] += payload
		}
		a.storeMessage(message(name, "flaky", payload))
	}
	b := l.node("b").hosts()
	a.stop()
	b.delivered()
	count := 0
	for name, want := range die {
		got := ""
		for _, d := range b.dead(Selection{Actor: id(name)}) {
			require.Equal(t, 3, d.Attempts)
			got, count = got+string(d.Value.Data), count+1
			l.failuresOf(string(d.Value.Data)).Store(0)
		}
		require.Equal(t, want, got)
	}
	l.until("the metric", func() bool {
		b.outbox.mu.Lock()
		defer b.outbox.mu.Unlock()
		return len(b.outbox.dead) == count
	})
	retried, err := b.Retry(t.Context(), Selection{Actor: yr.Actor{System: "s"}})
	require.NoError(t, err)
	require.Equal(t, count, retried)
	b.delivered()
	for i := range 20 {
		name := fmt.Sprint(i)
		require.Equal(t, arrive[name]+die[name], b.call(name, "get", ""))
	}
	require.Empty(t, b.dead(Selection{}))
}

func TestWhatElseBecomesADeadLetter(t *testing.T) {
	a := newCluster(t).node("a").hosts(func(t *Type) { t.Attempts = 1 })
	a.storeMessage(message("circle", "hop", fmt.Sprint(MaxHops+1)))
	a.delivered()
	require.Equal(t, yr.InvokeUsage, a.dead(Selection{})[0].Code)
	require.NoError(t, a.Delete(t.Context(), id("circle")))
	require.Empty(t, a.dead(Selection{}))

	a.gone.Store(true)
	a.storeMessage(message("x", "add", "1"))
	require.NoError(t, a.Unregister("s"))
	a.delivered()
	orphan := a.dead(Selection{})[0]
	require.Equal(t, yr.InstanceNotFound, orphan.Code)
	_, err := a.Discard(t.Context(), Selection{ID: orphan.ID})
	require.NoError(t, err)
	_, err = a.Retry(t.Context(), Selection{ID: orphan.ID})
	require.ErrorIs(t, err, yr.ObjectNotFound)
}

func TestATimerThatFailsGoesOnAndHasOneDeadLetter(t *testing.T) {
	a := newCluster(t).node("a").hosts(func(t *Type) { t.Timers = map[string]time.Duration{"fail": MinPeriod, "tick": MinPeriod} })
	a.call("x", "get", "")
	a.until("three rounds of attempts", func() bool { return a.asyncFailures.Load() > 9 && len(a.call("x", "get", "")) > 9 })
	require.Len(t, a.dead(Selection{}), 1)
}

func TestTheStartOfATaskIsAStoredMessage(t *testing.T) {
	var resp atomic.Int32
	var asked, started atomic.Int64
	resp.Store(int32(yr.Communication))
	a := newCluster(t).node("a", func(o *Options) {
		o.StartTask = func(context.Context, []byte) error {
			code := yr.Code(resp.Load())
			asked.Add(1)
			if code != yr.OK {
				return yr.E("tasks", code, "no")
			}
			started.Add(1)
			return nil
		}
	}).hosts()
	a.call("x", "start", "1")
	require.EqualValues(t, 1, a.view("x").Revision)
	require.Empty(t, a.stored(messagesPrefix), "older nodes would drop it")
	a.until("waiting costs no attempt", func() bool { return asked.Load() > 4 })
	resp.Store(int32(yr.ObjectNotFound))
	a.delivered()
	require.Equal(t, "ship", a.dead(Selection{Actor: id("x")})[0].Task)
	resp.Store(int32(yr.OK))
	_, err := a.Retry(t.Context(), Selection{})
	require.NoError(t, err)
	a.delivered()
	require.EqualValues(t, 1, started.Load())
}

// Callers repeat each key through all nodes, while responses from the records are lost and the actor is deactivated repeatedly.
func TestAKeyChangesItsActorOnce(t *testing.T) {
	l := newCluster(t)
	brief := func(t *Type) { t.Idle = 0 }
	nodes := []*node{l.node("a").hosts(brief), l.node("b").hosts(brief)}
	var callers sync.WaitGroup
	want := ""
	for i := range 40 {
		want += fmt.Sprint(i, " ")
	}
	for seed := range uint64(3) {
		callers.Go(func() {
			rng := rand.New(rand.NewPCG(seed, 0))
			for i, tries := 0, 0; i < 40 && assert.Less(t, tries, 2000); tries++ {
				m, n := message("x", "add", fmt.Sprint(i, " ")), nodes[rng.IntN(2)]
				m.Key = fmt.Sprint("key", i)
				n.line.mute.Store(rng.IntN(4) == 0)
				r, err := n.Call(t.Context(), m)
				n.line.mute.Store(false)
				if err == nil {
					assert.True(t, r.Changed && strings.HasPrefix(want, string(r.Data)) && strings.HasSuffix(string(r.Data), fmt.Sprint(i, " ")), "%d: %s", i, r.Data)
					i++
				}
			}
		})
	}
	callers.Wait()
	a := nodes[0]
	r, err := a.Call(t.Context(), Message{To: id("x"), Action: "get", Key: "reads"})
	require.NoError(t, err)
	require.Equal(t, Result{Value: text(want)}, r)
	require.Len(t, a.stored(receiptsPrefix), 40)
	require.Equal(t, ReceiptTTL, a.store.sealReceipt(&request{}, reply{}).TTL)
	a.fails(yr.ParamInvalid, Message{To: id("x"), Action: "add", Key: strings.Repeat("k", MaxKey+1)})

	twice := message("y", "hop", "2")
	twice.Key = "hops"
	for range 2 {
		_, err = a.Call(t.Context(), twice)
		require.NoError(t, err)
	}
	require.Equal(t, "210", a.call("y", "get", ""))
}

func TestHistoryIsBoundedByBytesAndAge(t *testing.T) {
	a := newCluster(t).node("a", func(o *Options) { o.HistoryBytes = 20_000 }).hosts()
	kept := func(name string) int { return len(a.stored(key(statesPrefix, id(name)))) }
	for i := range 60 {
		a.call("steady", "set", fmt.Sprintf("%999d", i))
		a.call("large", "set", fmt.Sprintf("%9999d", i))
		a.call("shrunk", "set", fmt.Sprintf("%*d", 999*(1-i/40), i))
	}
	require.Equal(t, []int{20, minRevisions, 40}, []int{kept("steady"), kept("large"), kept("shrunk")})
	require.NoError(t, a.prune(time.Now()))
	require.Less(t, kept("shrunk"), 40)
	require.Equal(t, minRevisions, kept("large"))
	require.NoError(t, a.prune(time.Now().Add(2*a.opt.HistoryAge)))
	require.Len(t, a.stored(statesPrefix), 3)
	require.Equal(t, "59", string(a.store.readSnapshot(a.stored(key(statesPrefix, id("shrunk")))[0]).Data))
}

func TestTheSweepReachesInactiveActors(t *testing.T) {
	a := newCluster(t).node("a", func(o *Options) { o.HistoryAge = time.Millisecond }).hosts()
	a.call("x", "save", "1")
	a.call("x", "save", "2")
	a.until("the sweep", func() bool { return len(a.stored(statesPrefix)) == 1 })
}
