package streams_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/wire"
	"yr/pkg/yr"
)

func TestElementsReachConsumersOnEveryNode(t *testing.T) {
	_, nodes := newLab(t, "a", "b", "c")
	home, other, third := nodes[0].session(), nodes[1].session(), nodes[2].session()
	require.NoError(t, home.subscribe(1, "s"))
	require.NoError(t, third.subscribe(1, "s"))
	require.NoError(t, other.produce(1, "s", false))
	other.send(1, 0, "one", "two")
	require.Equal(t, []string{"one", "two"}, home.elements(home.receive(1, 0)))
	require.Equal(t, []string{"one", "two"}, third.elements(third.receive(1, 0)))
	require.True(t, nodes[0].Has(streamKey("s")), "it lives where it was opened first")
	require.False(t, nodes[1].Has(streamKey("s")))
}

func TestClosingAConsumerEndsWhoWaitsForItsElements(t *testing.T) {
	for _, where := range []string{"at home", "on another node"} {
		t.Run(where, func(t *testing.T) {
			_, nodes := newLab(t, "a", "b")
			require.NoError(t, nodes[0].session().produce(1, "s", false))
			s := nodes[0].session()
			if where != "at home" {
				s = nodes[1].session()
			}
			require.NoError(t, s.subscribe(1, "s"))
			waiting := s.receive(1, time.Hour)
			require.Empty(t, s.answers[waiting])
			require.NoError(t, s.close(1))
			require.Equal(t, yr.StreamClosed, yr.CodeOf(s.done(waiting)))
		})
	}
}

func TestElementsForWhichThereIsNoMemoryWait(t *testing.T) {
	l, nodes := newLab(t, "a", "b")
	p, c := nodes[0].session(), nodes[1].session()
	require.NoError(t, p.produce(1, "s", false))
	require.NoError(t, c.subscribe(1, "s"))
	room := nodes[1].room
	nodes[1].room = 0
	first := c.receive(1, time.Hour)
	p.send(1, 0, "x")
	require.Empty(t, c.answers[first])
	nodes[1].room = room
	l.pass(time.Second)
	require.Equal(t, []string{"x"}, c.elements(first))

	nodes[1].room = 0
	second := c.receive(1, time.Hour)
	p.send(1, 5, "y")
	require.NoError(t, c.close(1))
	nodes[1].room = room
	l.pass(time.Second)
	require.Equal(t, yr.StreamClosed, yr.CodeOf(c.done(second)))
	require.Empty(t, nodes[1].memory, "nobody would give back what comes after the end")
}

func TestAStreamOfALostNodeBeginsAnew(t *testing.T) {
	l, nodes := newLab(t, "a", "b", "c")
	require.NoError(t, nodes[0].session().produce(1, "s", false))
	s := nodes[1].session()
	require.NoError(t, s.subscribe(1, "s"))
	waiting := s.receive(1, time.Hour)
	l.lose(nodes[0])
	require.Error(t, s.done(waiting))
	require.Equal(t, yr.StreamWorkerLost, yr.CodeOf(s.lost[1]))
	require.NoError(t, s.close(1))
	require.NoError(t, nodes[2].session().produce(1, "s", false))
	require.True(t, nodes[2].Has(streamKey("s")))
	require.NoError(t, s.subscribe(2, "s"))
	require.Equal(t, 1, nodes[2].Consumers(streamKey("s")))
}

func TestADeletedStreamMayLiveElsewhere(t *testing.T) {
	_, nodes := newLab(t, "a", "b")
	a, b := nodes[0].session(), nodes[1].session()
	ask := func(s *session, what uint8) error {
		return s.done(s.say(func(corr uint64) []byte { return wire.AppendStreamAsk(nil, corr, what, []byte("s"), nil) }))
	}
	require.NoError(t, a.subscribe(1, "s"))
	require.Equal(t, yr.StreamInUse, yr.CodeOf(ask(b, wire.AskDelete)))
	require.NoError(t, a.close(1))
	require.NoError(t, ask(b, wire.AskDelete))
	require.Equal(t, yr.ObjectNotFound, yr.CodeOf(ask(a, wire.AskDelete)))
	require.NoError(t, b.produce(1, "s", false))
	require.True(t, nodes[1].Has(streamKey("s")))
	require.NoError(t, a.subscribe(2, "s"), "its former home finds it")
}

func TestASessionThatLeavesClosesWhatItHad(t *testing.T) {
	_, nodes := newLab(t, "a", "b")
	a, b := nodes[0].session(), nodes[1].session()
	require.NoError(t, a.produce(1, "s", false))
	require.NoError(t, b.produce(1, "s", false))
	require.NoError(t, b.subscribe(2, "s"))
	require.Equal(t, 2, nodes[0].Producers(streamKey("s")))
	b.client.Close()
	nodes[0].l.settle()
	require.Equal(t, 1, nodes[0].Producers(streamKey("s")))
	require.Zero(t, nodes[0].Consumers(streamKey("s")))
}

func TestAFailedClaimDoesNotEndAStreamThatMovesToItsNode(t *testing.T) {
	l, nodes := newLab(t, "a", "b")
	a, b := nodes[0], nodes[1]
	require.NoError(t, a.session().produce(1, "s", false))
	l.giveUp(b)
	require.Error(t, b.session().subscribe(1, "s"))
	_, _, err := b.Import(streamKey("s"), a.Export(streamKey("s"), nil))
	require.NoError(t, err)
	l.goOn(b)
	l.pass(5 * time.Second)
	require.True(t, b.Has(streamKey("s")))
}
