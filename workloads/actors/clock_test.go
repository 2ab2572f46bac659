package actors

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const month = 30 * 24 * time.Hour

func TestATimerThatAWrongClockHasStoredGoesOn(t *testing.T) {
	l := newCluster(t)
	a := l.node("a").hosts(func(t *Type) { t.Timers = map[string]time.Duration{"tick": MinPeriod} })
	ahead := storedMessage{Message: message("x", "tick", ""), Every: MinPeriod}
	ahead.Due = time.Now().Add(month)
	a.call("x", "get", "")
	require.NoError(t, a.store.write(a.store.sealMessage(a.stored(messagesPrefix)[0].Key, ahead)))
	before := a.view("x").Revision
	l.until("further ticks", func() bool { return a.view("x").Revision > before+3 })
	require.WithinDuration(t, time.Now(), timestampOf(a.stored(messagesPrefix)[0]), time.Hour)
}

func TestAMessageThatFailedUnderAWrongClockIsTriedAgain(t *testing.T) {
	l := newCluster(t)
	a := l.node("a").hosts()
	failed := storedMessage{Message: message("x", "save", "1"), Failed: failure{Attempts: 1, Time: time.Now().Add(month)}}
	require.NoError(t, a.store.write(a.store.sealInBatch(failed, "batch", 0)))
	l.until("its delivery", func() bool { return len(a.stored(messagesPrefix)) == 0 })
}

func TestAJumpOfTheClockReordersTimers(t *testing.T) {
	p := newCluster(t).node("a").outbox
	timer := &outboxEntry{key: key(messagesPrefix, id("x")) + "timer/tick", due: time.Now().Add(month), period: time.Hour}
	delayed := &outboxEntry{key: key(messagesPrefix, id("x")) + "batch/0000", due: time.Now().Add(month / 2)}
	p.mu.Lock()
	p.add(timer)
	p.add(delayed)
	p.mu.Unlock()
	p.clockJumped()
	p.mu.Lock()
	defer p.mu.Unlock()
	require.Same(t, timer, timer.queue.entries[0])
	require.WithinDuration(t, time.Now().Add(time.Hour), timer.due, time.Minute)
	require.WithinDuration(t, time.Now().Add(month/2), delayed.due, time.Minute, "a delayed message keeps its time")
}
