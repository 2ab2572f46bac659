package workers

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"
	"github.com/stretchr/testify/require"

	"yr/agent/loop"
)

func TestRelayedTasksFetchTheirArgumentsInTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := loop.New(loop.Options{Log: zerolog.Nop(), BeforeUnlock: func() {}})
		defer l.Close()
		q, started := relayFetches{loop: l, limit: func() uint64 { return 100 }}, ""
		var ends []func()
		l.Do(func() {
			for _, task := range "aaabbcd" { // one argument for each character
				q.add(task, 60, func(done func()) { started, ends = started+string(task), append(ends, done) })
			}
		})
		l.Do(ends[0])
		l.Do(ends[1])
		require.Equal(t, "aaa", started, "a task gets all its arguments, even beyond the limit")
		l.Do(ends[2])
		require.Equal(t, "aaabb", started)

		time.Sleep(fetchTurn)
		l.Do(func() { q.tick(true) })
		require.Equal(t, "aaabb", started, "no task competes with one that waits for memory")
		time.Sleep(fetchTurn)
		l.Do(ends[3])
		l.Do(func() { q.tick(false) })
		require.Equal(t, "aaabb", started, "nor with one that makes progress")
		time.Sleep(fetchTurn)
		l.Do(func() { q.tick(false) })
		require.Equal(t, "aaabbcd", started, "a stalled transfer does not hold up other tasks for long")
		for _, end := range ends[4:] {
			l.Do(end)
		}
		require.Zero(t, q.bytes)
	})
}
