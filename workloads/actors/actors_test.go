package actors

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"yr/pkg/yr"
)

func TestOneMessageAtATimeInEachCallersOrderWhileTheActorComesAndGoes(t *testing.T) {
	l := newCluster(t)
	brief := func(t *Type) { t.Idle = 0 }
	nodes := []*node{l.node("a").hosts(brief), l.node("b").hosts(brief), l.node("c")}
	var callers sync.WaitGroup
	for who, n := range nodes {
		callers.Go(func() {
			for i := range 200 {
				assert.NoError(t, n.Send(t.Context(), message("x", "add", fmt.Sprint(who, i, "\n"))))
				time.Sleep(time.Duration(i%5) * time.Millisecond)
			}
		})
	}
	callers.Wait()
	var next [3]int
	for line := range strings.Lines(nodes[2].call("x", "get", "")) {
		var who, i int
		_, _ = fmt.Sscan(line, &who, &i)
		require.Equal(t, next[who], i)
		next[who]++
	}
	require.Equal(t, [3]int{200, 200, 200}, next)
	l.until("deactivation", func() bool { return nodes[0].view("x").Node == "" })
}

func TestHostsShareActorsWhichFollowThem(t *testing.T) {
	l := newCluster(t)
	a, b := l.node("a").hosts(), l.node("b").hosts()
	for i := range 40 {
		b.call(strconv.Itoa(i), "add", "x")
	}
	require.Greater(t, min(a.ran.Load(), b.ran.Load()), int64(10))
	a.gone.Store(true)
	for i := range 40 {
		name := strconv.Itoa(i)
		require.Equal(t, "xy", a.call(name, "add", "y"))
		l.until("the move", func() bool { return a.call(name, "get", "") == "xy" && a.view(name).Node == "b" })
	}
}

func TestMessagesWaitForAHost(t *testing.T) {
	a := newCluster(t).node("a").hosts()
	a.call("x", "add", "1")
	a.gone.Store(true)
	a.fails(yr.ResourceNotEnough, Message{To: id("x"), Action: "add", QueueTimeout: time.Millisecond})
	require.Equal(t, "1", a.call("x", "get", ""))
	a.send(message("x", "add", "2"))
	require.Equal(t, "123", a.hosts().call("x", "add", "3"))
}

func TestASlowActionDelaysNoSnapshot(t *testing.T) {
	a := newCluster(t).node("a").hosts(func(t *Type) { t.Snapshot = 100 * time.Millisecond })
	a.call("x", "add", "1")
	a.send(message("x", "wait", ""))
	a.until("the snapshot", func() bool { return a.view("x").Revision == 1 })
	close(a.gate)
	a.call("x", "save", "")
	require.EqualValues(t, 1, a.view("x").Revision, "an unchanged state is no revision")
}

func TestANodeThatWasCutOffIsFenced(t *testing.T) {
	l := newCluster(t)
	a := l.node("a", shortLease).hosts()
	a.call("taken", "save", "1")
	a.call("left", "add", "unsaved")
	late := make(chan error)
	go func() {
		_, err := a.Call(t.Context(), message("taken", "wait", "stale"))
		late <- err
	}()
	<-l.entered
	a.line.cut.Store(true)
	b := l.node("b").hosts()
	l.until("the end of the lease", func() bool { return b.catalog.Load().nodes["a"] == nil })
	require.Equal(t, "12", b.call("taken", "save", "2"))
	a.fails(yr.Communication, Message{To: id("left"), Action: "get", QueueTimeout: time.Millisecond})

	a.line.cut.Store(false)
	close(l.gate)
	require.ErrorIs(t, <-late, yr.Communication)
	require.Equal(t, "12", a.call("taken", "get", ""))
	require.Equal(t, "unsaved", a.call("left", "get", ""), "nobody took it, so nothing is lost")
}

func TestACheckpointThatFails(t *testing.T) {
	a := newCluster(t).node("a").hosts()
	a.call("x", "add", "1")
	a.line.cut.Store(true)
	a.fails(yr.Communication, message("x", "save", "refused"))
	a.line.cut.Store(false)
	require.Equal(t, "1", a.call("x", "get", ""))
	a.line.mute.Store(true)
	a.fails(yr.Communication, message("x", "save", "2"))
	a.line.mute.Store(false)
	require.Equal(t, "12", a.call("x", "get", ""), "memory follows the records")
}

func TestAStopLosesNoStateAndNoMessage(t *testing.T) {
	l := newCluster(t)
	updates := func(t *Type) { t.Topics = map[string][]string{"news": {"add"}} }
	a := l.node("a").hosts(updates)
	a.call("x", "add", "0")
	a.gone.Store(true)
	a.send(message("x", "add", "1"))
	a.send(message("x", "add", "2"))
	a.stop()

	b := l.node("b")
	b.send(Message{Topic: "news", Payload: text("3")})
	b.send(Message{To: id("y"), Action: "add", Payload: text("later"), Due: time.Now().Add(time.Hour)})
	l.until("the copy", func() bool { return len(b.stored(key(messagesPrefix, id("x")))) == 3 })
	b.send(Message{To: id("y"), Action: "add", Payload: text("soon"), Due: time.Now().Add(time.Millisecond)})
	b.stop()

	c := l.node("c").hosts(updates)
	c.waitForState("x", "0123")
	c.waitForState("y", "soon")
	require.Len(t, c.stored(messagesPrefix), 1)
}

func TestEverySubscriberHasEachMessageOnceAndInOrder(t *testing.T) {
	l := newCluster(t)
	updates := func(t *Type) { t.Attempts, t.Topics = 1, map[string][]string{"news": {"add", "fail"}} }
	a, b := l.node("a").hosts(updates), l.node("b").hosts(updates)
	const subscribers = 250 // more than one transaction takes
	for i := range subscribers {
		a.call(strconv.Itoa(i), "get", "")
	}
	for i := range 3 {
		b.send(Message{Topic: "news", Payload: text(strconv.Itoa(i))})
	}
	l.node("c").hosts(updates) // reassigns delivery queues during the fan-out
	l.until("no letter is left", func() bool { return len(a.stored(messagesPrefix)) == 0 })
	for i := range subscribers {
		require.Equal(t, "012", a.call(strconv.Itoa(i), "get", ""))
	}
}

func TestAKeyPublishesOnce(t *testing.T) {
	l := newCluster(t)
	updates := func(t *Type) { t.Topics = map[string][]string{"news": {"add", "save"}, "sport": {"add"}} }
	a, b := l.node("a").hosts(updates), l.node("b").hosts(updates)
	a.call("x", "get", "")
	publish := func(n *node, topic, key, value string) {
		n.send(Message{Topic: topic, Key: key, Payload: text(value)})
		l.until("no message is left", func() bool { return len(a.stored(messagesPrefix)) == 0 })
	}
	publish(a, "news", "first", "1")
	publish(b, "news", "first", "repeated")
	publish(b, "news", "second", "2")
	publish(a, "sport", "first", "3")
	require.Equal(t, "11223", a.call("x", "get", ""), "both actions get each message, and keys belong to one topic")
	require.Empty(t, a.stored(deadPrefix))
	require.ErrorIs(t, a.Send(t.Context(), Message{Topic: "news", Key: "\xff"}), yr.ParamInvalid)
}

func TestTimers(t *testing.T) {
	l := newCluster(t)
	ticking := func(t *Type) { t.Idle, t.Timers = 0, map[string]time.Duration{"tick": MinPeriod} }
	a := l.node("a").hosts(ticking)
	a.call("x", "get", "")
	a.call("deleted", "get", "")
	require.NoError(t, a.Delete(t.Context(), id("deleted")))
	a.stop()
	b := l.node("b").hosts(ticking).hosts(ticking)
	before := b.view("x").Revision
	l.until("ticks without a call", func() bool { return b.view("x").Revision > before+3 })
	require.Len(t, b.stored(messagesPrefix), 1)
	b.hosts()
	l.until("a timer ends with its declaration", func() bool { return len(b.stored(messagesPrefix)) == 0 })
}

func TestATickBehindADeletionDoesNotBringTheActorBack(t *testing.T) {
	a := newCluster(t).node("a").hosts(func(t *Type) { t.Timers = map[string]time.Duration{"tick": time.Hour} })
	a.call("x", "save", "1")
	timer := a.stored(messagesPrefix)[0]
	require.NoError(t, a.Delete(t.Context(), id("x")))
	_, err := a.route(t.Context(), &request{Message: message("x", "tick", ""), Ack: &ack{Key: timer.Key, At: timer.Revision, NextTick: timer.Value}})
	require.NoError(t, err)
	require.Empty(t, append(a.stored(headsPrefix), a.stored(messagesPrefix)...))
}

func TestSwapsThatShareATransactionFailAlone(t *testing.T) {
	a := newCluster(t).node("a")
	var all sync.WaitGroup
	var winners [300]atomic.Int32
	for n := range 4 * len(winners) {
		all.Go(func() {
			if _, err := a.store.setHead(id(strconv.Itoa(n/4)), head{}); err == nil {
				winners[n/4].Add(1)
			} else {
				assert.ErrorIs(t, err, errMoved)
			}
		})
	}
	all.Wait()
	for n := range winners {
		require.EqualValues(t, 1, winners[n].Load())
	}
}

func TestRestore(t *testing.T) {
	a := newCluster(t).node("a", func(o *Options) { o.Revisions = 4 }).hosts(func(t *Type) { t.Init = "tick" })
	a.call("x", "save", "1")
	a.call("x", "save", "2")
	then := time.Now()
	a.call("x", "save", "3")
	a.call("x", "add", "4")
	from, err := a.RevisionAt(id("x"), then)
	require.NoError(t, err)
	_, err = a.Restore(t.Context(), id("x"), from, true)
	require.NoError(t, err)
	require.Equal(t, ".12.", a.call("x", "get", ""), "it begins anew, with its init action")
	var all []string
	for s, err := range a.History(id("x"), 0) {
		require.NoError(t, err)
		all = append(all, fmt.Sprintf("%d %s %d", s.Revision, s.Data, s.From))
	}
	require.Equal(t, []string{"5 .12 2", "4 .1234 0", "3 .123 0", "2 .12 0"}, all)
	_, err = a.Restore(t.Context(), id("x"), 1, true)
	require.ErrorIs(t, err, yr.ObjectNotFound)
	_, err = a.RevisionAt(id("x"), then.Add(-time.Hour))
	require.ErrorIs(t, err, yr.ObjectNotFound)

	require.NoError(t, a.Unregister("s"))
	require.NoError(t, a.Delete(t.Context(), id("x")))
	require.Len(t, a.stored("actors/"), 1, "the node's own record is left")
}

func TestEncryption(t *testing.T) {
	l := newCluster(t)
	keyed := func(stored string) func(*Options) {
		cipher, err := NewCipher(strings.Repeat(stored, 42) + "A=")
		require.NoError(t, err)
		return func(o *Options) { o.Cipher = cipher }
	}
	a := l.node("a", keyed("a")).hosts()
	a.call("x", "save", "secret")
	a.send(Message{To: id("x"), Action: "add", Payload: text("secret"), Due: time.Now().Add(time.Hour)})
	for _, r := range a.stored("actors/") {
		require.NotContains(t, string(r.Value), "secret")
	}
	a.stop()
	for _, wrong := range []func(*Options){keyed("b"), func(*Options) {}} {
		b := l.node("a", wrong)
		b.fails(yr.Deserialization, message("x", "save", "over it"))
		b.stop()
	}
	require.Equal(t, "secret", l.node("a", keyed("a")).call("x", "get", ""))
	_, err := NewCipher("c2hvcnQ=")
	require.ErrorIs(t, err, yr.ParamInvalid)
}

func TestAPoolRunsUpToItsSizeAtOnce(t *testing.T) {
	a := newCluster(t).node("a").hosts(func(t *Type) { t.Name, t.Kind, t.Pool = "pool", Pooled, 3 })
	for range 3 {
		a.send(message("pool", "wait", ""))
		<-a.entered
	}
	a.fails(yr.GetTimeout, Message{To: id("pool"), Action: "add", QueueTimeout: time.Millisecond})
	close(a.gate)
	a.call("pool", "save", "1")
	require.Empty(t, a.stored(statesPrefix))
}

func TestLimitsAndBadInput(t *testing.T) {
	a := newCluster(t).node("a").hosts()
	for _, name := range []string{"", "..", "a\x1fb", "\x1b[2J", "\xff", strings.Repeat("n", MaxName+1)} {
		a.fails(yr.ParamInvalid, message(name, "add", ""))
	}
	a.call("ä/b ?"+strings.Repeat("n", MaxName-6), "save", "1")
	a.fails(yr.InstanceNotFound, Message{To: yr.Actor{System: "none", Name: "x"}, QueueTimeout: 1})
	a.fails(yr.InstanceNotFound, Message{To: id("x"), Spawn: "none", QueueTimeout: 1})
	a.fails(yr.FunctionNotFound, message("x", "none", ""))

	a.call("x", "hop", strconv.Itoa(MaxHops))
	a.fails(yr.InvokeUsage, message("x", "hop", strconv.Itoa(MaxHops+1)))
	require.ErrorIs(t, a.Send(t.Context(), message("x", "none", "")), yr.FunctionNotFound)

	largest := strings.Repeat("v", MaxValue)
	a.fails(yr.ParamInvalid, message("large", "add", largest+"v"))
	a.send(Message{To: id("large"), Action: "add", Payload: text(largest), Due: time.Now()})
	a.until("the largest letter", func() bool { return len(a.call("large", "get", "")) == MaxValue })
	a.fails(yr.ParamInvalid, message("large", "add", "v"))

	a.fails(yr.ParamInvalid, message("sender", "send", strconv.Itoa(MaxEffects+1)))
	require.Equal(t, "12", a.call("sender", "send", "12"))
	a.waitForState("other", "01234567891011")
	a.outbox.mu.Lock()
	a.outbox.limit = 5
	a.outbox.mu.Unlock()
	a.fails(yr.StoreFull, message("sender", "send", "6"))

	for count, m := range map[int]Message{MaxMailbox: message("many", "get", ""), MaxMailboxBytes / MaxValue: message("much", "get", largest)} {
		a.send(message(m.To.Name, "wait", ""))
		<-a.entered
		for range count {
			a.send(m)
		}
		a.fails(yr.RateLimited, m)
	}
	close(a.gate)
}

// workersFunc runs the types that have code.
type workersFunc func(*Turn) (Outcome, error)

func (f workersFunc) Run(_ context.Context, t *Turn) (Outcome, error) { return f(t) }

func TestTheNextNodeStartsItsProcessWhileActorsStillServe(t *testing.T) {
	l := newCluster(t)
	workers := func(o *Options) {
		o.Workers = workersFunc(func(t *Turn) (Outcome, error) {
			if t.Action == "" {
				l.entered <- struct{}{}
				<-l.gate
			}
			return Outcome{Result: text(string(o.Node))}, nil
		})
	}
	a := l.node("a", workers).hosts(func(t *Type) { t.Code = []byte("{}") })
	require.Equal(t, "a", a.call("x", "add", ""))
	b := l.node("b", workers)
	l.until("both are members", func() bool { return b.lease() != 0 && a.catalog.Load().nodes["b"] != nil })
	a.opt.SetDraining(true)
	<-l.entered
	require.Equal(t, "a", b.call("x", "add", ""))
	close(l.gate)
	l.until("the move", func() bool { return b.call("x", "add", "") == "b" })
}

func TestACallThatAStoppingNodeIsPlacingGoesToAnother(t *testing.T) {
	l := newCluster(t)
	a, b := l.node("a").hosts(), l.node("b").hosts()
	a.until("two members", func() bool { return len(a.catalog.Load().members) == 2 })
	b.line.slow.Store(new(func() { go b.stop() }))
	for i := 0; !b.Stopping(); i++ {
		require.Less(t, i, 1000)
		require.Equal(t, "x", a.call(strconv.Itoa(i), "add", "x"))
	}
}
