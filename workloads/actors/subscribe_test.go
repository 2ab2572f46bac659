package actors

import (
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/yr"
)

func TestNewTimersAndTopicsReachTheActorsThatExist(t *testing.T) {
	const count = pageSize + 10
	l := newCluster(t)
	a := l.node("a").hosts()
	for i := range count { // heads alone, like those of actors that are out of memory
		require.NoError(t, a.Spawn(t.Context(), id(strconv.Itoa(i)), ""))
	}
	a.call("active", "add", "1")
	extended := *a.catalog.Load().typeOf(id("active"), "", "")
	extended.Timers, extended.Topics = map[string]time.Duration{"add": time.Hour}, map[string][]string{"news": {"add"}}
	subscribed := func(prefix string) (n int) {
		for page, err := range a.store.pages(prefix, "") {
			require.NoError(t, err)
			n += len(page.Records)
		}
		return n
	}
	setLimit := func(messages int) {
		a.outbox.mu.Lock()
		defer a.outbox.mu.Unlock()
		a.outbox.limit = messages
	}

	setLimit(0)
	err := a.Register([]*Type{&extended}, nil)
	require.ErrorIs(t, err, yr.StoreFull)
	require.ErrorContains(t, err, "register it again")
	setLimit(MaxStoredMessages)
	require.NoError(t, a.Register([]*Type{&extended}, nil))
	require.Equal(t, count+1, subscribed(messagesPrefix))
	require.Equal(t, count+1, subscribed(subscribers("news")))
	require.Empty(t, a.view("0").Node, "no actor is activated")

	c, err := a.refresh()
	require.NoError(t, err)
	require.False(t, extended.needsBackfill(c.types[extended.id()]), "the next registration reads no actor")
}

func TestABackfillDoesNotSubscribeADeletedActor(t *testing.T) {
	a := newCluster(t).node("a").hosts()
	a.call("x", "add", "1")
	listed := a.stored(key(headsPrefix, id("x")))[0]
	require.NoError(t, a.Delete(t.Context(), id("x")))
	extended := *a.catalog.Load().typeOf(id("x"), "", "")
	extended.Timers = map[string]time.Duration{"add": time.Hour}
	require.NoError(t, a.backfillActor(listed, &extended))
	require.Empty(t, a.stored(messagesPrefix))
}
