package streams_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/wire"
	"yr/pkg/yr"
	"yr/stream"
)

// removals is a journal that only counts its removed streams.
type removals int

func (*removals) Append(stream.Key, stream.Record) {}
func (*removals) Note(stream.Key, []byte, uint64)  {}
func (r *removals) Remove(stream.Key)              { *r++ }

// withHomeDown returns a lab in which the durable stream "s" has an open producer on a node that was declared dead.
func withHomeDown(t *testing.T) (l *lab, home, other *session, removed *removals) {
	l, nodes := newLab(t, "a", "b")
	removed = new(removals)
	nodes[0].Keep(removed)
	nodes[1].Keep(new(removals))
	home, other = nodes[0].session(), nodes[1].session()
	require.NoError(t, home.produce(1, "s", true))
	l.lose(nodes[0])
	return l, home, other, removed
}

func (s *session) deleteStream() error {
	return s.done(s.say(func(corr uint64) []byte { return wire.AppendStreamAsk(nil, corr, wire.AskDelete, []byte("s"), nil) }))
}

func TestADurableStreamOfALostNodeCanBeDeleted(t *testing.T) {
	for _, recreated := range []bool{true, false} {
		t.Run(fmt.Sprint("created again: ", recreated), func(t *testing.T) {
			l, home, other, removed := withHomeDown(t)
			err := other.produce(1, "s", true)
			require.ErrorIs(t, err, yr.StreamWorkerLost)
			require.ErrorContains(t, err, `yr stream delete --tenant t "s"`)
			require.NoError(t, other.deleteStream())
			require.ErrorIs(t, other.deleteStream(), yr.ObjectNotFound)
			if recreated {
				require.NoError(t, other.produce(1, "s", true))
			}

			l.goOn(home.n)
			require.NoError(t, home.produce(2, "s", true))
			require.ErrorContains(t, home.lost[1], "it was deleted")
			require.NoError(t, home.lost[2])
			require.Equal(t, !recreated, home.n.Has(streamKey("s")))

			l.lose(home.n)
			l.goOn(home.n)
			l.settle()
			require.EqualValues(t, 1, *removed, "the tombstone does not apply to the new stream")
			l.pass(time.Hour)
			require.Len(t, l.names, 1, "no tombstone is left")
		})
	}
}

func TestAStreamThatABackupDoesNotNameIsKept(t *testing.T) {
	l, home, _, removed := withHomeDown(t)
	clear(l.names)
	l.goOn(home.n)
	l.settle()
	require.True(t, home.n.Has(streamKey("s")))
	require.Zero(t, *removed)
}

func TestANodeReturnsDuringTheDeletionOfItsStream(t *testing.T) {
	for step, returned := 1, true; returned; step++ {
		l, home, other, removed := withHomeDown(t)
		requests := 0
		returned = false
		l.meanwhile = func(*node) {
			requests++
			if requests == step {
				returned = true
				l.goOn(home.n)
				l.settle()
			}
		}
		deleted := other.deleteStream() == nil
		l.meanwhile = nil
		l.goOn(home.n)
		require.NoError(t, other.produce(1, "s", true))
		require.Equal(t, deleted, *removed == 1, "at request %d", step)
		require.Equal(t, deleted, other.n.Has(streamKey("s")), "at request %d", step)
		require.Equal(t, !deleted, home.n.Has(streamKey("s")), "at request %d", step)
	}
}

func TestANodeIsLostDuringTheDeletionOfItsStream(t *testing.T) {
	l, home, other, _ := withHomeDown(t)
	l.goOn(home.n)
	home.n.still = true
	var results []error
	other.n.Remove(streamKey("s"), func(err error) { results = append(results, err) })
	l.settle()
	require.Empty(t, results)
	l.lose(home.n)
	require.Equal(t, []error{nil}, results)
}
