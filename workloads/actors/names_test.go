package actors

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestANameIsInUseWhileAnythingIsStoredUnderIt(t *testing.T) {
	later := message("x", "add", "1")
	later.Due = time.Now().Add(time.Hour)
	for name, row := range map[string]struct {
		leave         func(*node)
		system, topic bool
	}{
		"nothing":           {leave: func(*node) {}},
		"a state":           {leave: func(n *node) { n.call("x", "add", "1") }, system: true},
		"a delayed message": {leave: func(n *node) { n.storeMessage(later) }, system: true},
		"a delayed topic":   {leave: func(n *node) { n.storeMessage(Message{Topic: "rumors", Due: later.Due}) }, topic: true},
	} {
		t.Run(name, func(t *testing.T) {
			n := newCluster(t).node("a").hosts()
			used, err := n.SystemInUse(t.Context(), "s")
			require.NoError(t, err)
			require.True(t, used, "it is registered")
			row.leave(n)
			require.NoError(t, n.store.purge(typesPrefix, n.store.write))

			used, err = n.SystemInUse(t.Context(), "s")
			require.NoError(t, err)
			require.Equal(t, row.system, used)
			used, err = n.TopicInUse(t.Context(), "rumors")
			require.NoError(t, err)
			require.Equal(t, row.topic, used)
		})
	}
}
