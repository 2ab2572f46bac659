package server_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/master/client"
)

func TestANodeIsGivenUpAtTheMomentWhenItBecomesUnreachable(t *testing.T) {
	inWorld(t, 1, func(t *testing.T, w *world) {
		lost := w.join("lost", func(o *client.Options) { o.Machine.Timeouts.Dead = time.Hour })
		a := w.join("a")
		pass(3 * time.Second)
		require.NoError(t, lost.Close(t.Context()))
		pass(3 * time.Second)

		givenUp := make(chan error)
		meanwhile := func() { // the registry has the outage, and the leader's table does not have it yet
			w.afterCommit.Store(nil)
			go func() { givenUp <- a.GiveUp(t.Context(), "lost") }()
			time.Sleep(100 * time.Millisecond)
		}
		w.afterCommit.Store(&meanwhile)
		require.NoError(t, <-givenUp)
		pass(time.Second)
		require.Equal(t, []string{"lost 1", "lost 1"}, w.mourned(), "it was unreachable, and then dead")
	})
}
