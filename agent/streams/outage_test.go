package streams_test

import (
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/agent/streams"
	"yr/pkg/wire"
	"yr/pkg/yr"
)

// announce gives the running nodes a slot map in which the given nodes are unreachable.
func (l *lab) announce(unreachable ...*node) {
	var members []yr.SlotNode
	for _, name := range slices.Sorted(maps.Keys(l.nodes)) {
		m := yr.SlotNode{ID: name, Tag: l.nodes[name].tag, Timeouts: yr.NodeTimeouts{Dead: time.Hour}}
		if slices.Contains(unreachable, l.nodes[name]) {
			m.State = yr.NodeUnreachable
		}
		members = append(members, m)
	}
	for _, m := range members {
		if n := l.nodes[m.ID]; !n.still {
			n.SetMembers(members)
		}
	}
}

func (s *session) flush(number uint32, position uint64) uint64 {
	q := wire.Wait{Number: number, What: wire.WaitTaken, Position: position, Timeout: 1000}
	return s.say(func(corr uint64) []byte { return wire.AppendStreamWait(nil, corr, q) })
}

func (s *session) ack(number uint32, id uint64) {
	s.say(func(uint64) []byte { return wire.AppendStreamNumbers(nil, wire.StreamAck, 0, number, id) })
}

func reader(number uint32, persistent bool) wire.Endpoint {
	return wire.Endpoint{Number: number, Consumer: true, Stream: []byte("s"), Name: []byte("reader"), Persistent: persistent}
}

func TestAnOutageOfTheHomeLosesNothingAndBlocksNoRequest(t *testing.T) {
	l, nodes := newLabWithRecords(t)
	home, far := nodes[0].session(), nodes[1].session()
	require.NoError(t, home.produce(1, "s", false))
	require.NoError(t, far.produce(1, "s", false))
	require.NoError(t, far.subscribe(2, "s"))
	home.send(1, 0, "before")

	home.n.still = true
	far.send(1, 0, "during")
	third := reader(3, false)
	opening := far.say(func(corr uint64) []byte { return wire.AppendStreamOpen(nil, corr, &third) })
	flush, receive := far.flush(1, 10), far.receive(2, time.Second)
	l.pass(3 * time.Second)
	require.ErrorIs(t, far.done(flush), yr.Unavailable)
	require.Empty(t, far.elements(receive))

	l.announce(home.n)
	receive = far.receive(2, time.Second)
	closing := far.say(func(corr uint64) []byte { return wire.AppendStreamClose(nil, corr, 1, false) })
	l.pass(time.Second)
	for _, err := range []error{far.done(opening), far.done(receive), far.done(closing), far.produce(4, "s", false), far.deleteStream()} {
		require.ErrorIs(t, err, yr.Unavailable)
		require.ErrorContains(t, err, "yr give-up a")
	}

	l.goOn(home.n)
	l.announce()
	l.settle()
	require.Equal(t, []string{"before", "during"}, far.elements(far.receive(2, time.Second)))
	require.Empty(t, far.lost)
	require.Equal(t, 1, home.n.Consumers(streamKey("s")), "the consumer whose opening has failed is closed")
	require.Equal(t, 1, home.n.Producers(streamKey("s")))
}

func TestAConsumerOnAnUnreachableNodeIsReplacedIfItsSubscriptionStays(t *testing.T) {
	for _, persistent := range []bool{false, true} {
		l, nodes := newLabWithRecords(t)
		home, far := nodes[0].session(), nodes[1].session()
		require.NoError(t, home.produce(1, "s", false))
		require.NoError(t, far.open(reader(1, persistent)))
		far.n.still = true
		l.announce(far.n)
		home.send(1, 0, "x")
		err := home.open(reader(2, persistent))
		l.goOn(far.n)
		l.settle()
		if persistent {
			require.Equal(t, []string{"x"}, home.elements(home.receive(2, 0)))
			require.ErrorIs(t, far.lost[1], yr.StreamWorkerLost)
		} else {
			require.ErrorIs(t, err, yr.Unavailable)
			require.Equal(t, []string{"x"}, far.elements(far.receive(1, 0)))
		}
	}
}

func TestAnOutageDuringAMoveBlocksNoRequestAndKeepsAPersistentSubscription(t *testing.T) {
	l, nodes := newLabWithRecords(t)
	home, far := nodes[0].session(), nodes[1].session()
	require.NoError(t, home.produce(1, "s", false))
	require.NoError(t, far.open(reader(1, true)))
	home.send(1, 0, "x")
	require.NoError(t, home.close(1))

	target := streams.Target{Peer: home.n.link(nodes[2]).peer, Tag: nodes[2].tag}
	target.Peer.Moves(true)
	home.n.link(far.n).peer.Moves(true)
	nodes[2].still = true // so the consumer stays paused
	home.n.Drain(true)
	home.n.MoveTo([]streams.Target{target})
	l.settle()
	home.n.still = true
	l.announce(home.n)
	receive := far.receive(1, time.Second)
	l.pass(time.Second)
	require.ErrorIs(t, far.done(receive), yr.Unavailable)

	l.goOn(home.n)
	l.goOn(nodes[2])
	l.announce()
	require.NoError(t, far.close(1))
	require.True(t, nodes[2].Has(streamKey("s")))
	require.NoError(t, far.open(reader(2, true)))
	require.Equal(t, []string{"x"}, far.elements(far.receive(2, 0)))
}

func TestOpeningAndClosingEndWithoutAVerdict(t *testing.T) {
	l, nodes := newLabWithRecords(t)
	home, far := nodes[0].session(), nodes[1].session()
	require.NoError(t, home.open(replicatedWriter(1)))
	require.NoError(t, far.open(replicatedWriter(1)))
	home.n.still = true
	far.send(1, 0, "x")
	requests := []uint64{far.say(func(corr uint64) []byte { return wire.AppendStreamClose(nil, corr, 1, false) })}
	for _, e := range []wire.Endpoint{replicatedWriter(2), reader(3, false)} {
		requests = append(requests, far.say(func(corr uint64) []byte { return wire.AppendStreamOpen(nil, corr, &e) }))
	}
	l.run(30)
	for _, corr := range requests {
		require.ErrorIs(t, far.done(corr), yr.Unavailable)
	}
	l.goOn(home.n)
	require.NoError(t, home.open(reader(2, false)))
	require.Equal(t, []string{"x"}, home.elements(home.receive(2, time.Second)))
	require.Equal(t, 1, home.n.Producers(streamKey("s")))
}
