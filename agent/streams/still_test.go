package streams_test

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/wire"
	"yr/pkg/yr"
	"yr/test/harness/seeds"
)

// Nodes that stand still for so long that they are given up, and go on as if nothing had been.

func (s *session) delete(name string) error {
	return s.done(s.say(func(corr uint64) []byte { return wire.AppendStreamAsk(nil, corr, wire.AskDelete, []byte(name), nil) }))
}

// stoodStill is a node whose program has a stream with an element, and which was given up.
func stoodStill(t *testing.T) (l *lab, was *node, program, other *session) {
	l, nodes := newLab(t, "a", "b")
	was, program, other = nodes[0], nodes[0].session(), nodes[1].session()
	require.NoError(t, program.subscribe(1, "s"))
	require.NoError(t, program.produce(2, "s", false))
	program.send(2, 0, "old")
	was.still = true
	l.lose(was)
	return l, was, program, other
}

func TestAStreamIsLostWhenOthersHadItsName(t *testing.T) {
	for _, test := range []struct {
		name    string
		deleted bool
	}{{"and have it", false}, {"and have deleted it", true}} {
		t.Run(test.name, func(t *testing.T) {
			l, was, program, other := stoodStill(t)
			got := program.receive(1, 0) // on its way when the node stood still
			require.NoError(t, other.produce(1, "s", false))
			if test.deleted {
				require.NoError(t, other.close(1))
				require.NoError(t, other.delete("s"))
			}
			l.goOn(was)
			l.settle()
			for _, end := range []uint32{1, 2} {
				require.Equal(t, yr.StreamWorkerLost, yr.CodeOf(program.lost[end]), "endpoint %d: %v", end, program.lost[end])
			}
			require.False(t, was.Has(streamKey("s")))
			require.Equal(t, []string{"old"}, program.elements(got), "what a consumer was given stays until it closes")
			require.NoError(t, program.close(1))
			require.NoError(t, program.close(2))
			l.pass(time.Minute)
			require.Empty(t, was.memory)

			require.NoError(t, program.subscribe(3, "s"))
			require.Equal(t, test.deleted, was.Has(streamKey("s")), "it lives where it was opened first")
		})
	}
}

func TestAStreamGoesOnWhenNobodyHadItsName(t *testing.T) {
	l, was, program, other := stoodStill(t)
	l.goOn(was)
	l.settle()
	require.Empty(t, program.lost)
	require.Equal(t, []string{"old"}, program.elements(program.receive(1, 0)))
	require.NoError(t, other.produce(1, "s", false))
	other.send(1, 0, "new")
	require.Equal(t, []string{"new"}, program.elements(program.receive(1, 0)))
}

// TestAStreamHasOneHome lets programs open, close and delete streams while nodes stand
// still, also while they ask the registry, are given up, and go on.
func TestAStreamHasOneHome(t *testing.T) { seeds.Run(t, 160, oneHome) }

func oneHome(t *testing.T, seed uint64) {
	random := rand.New(rand.NewPCG(seed, 1))
	l, nodes := newLab(t, "a", "b", "c")
	names := []string{"s", "t"}
	sessions := []*session{nodes[0].session(), nodes[1].session(), nodes[2].session()}
	fault := func(n *node) {
		switch {
		case !n.still:
			n.still = true
		case !l.gone[n.name] && random.IntN(2) == 0:
			l.giveUp(n)
		default:
			l.goOn(n)
		}
	}
	busy := false
	l.meanwhile = func(asking *node) {
		if busy {
			return // one at a time
		}
		busy = true
		for range random.IntN(8) {
			if random.IntN(8) == 0 {
				fault(nodes[random.IntN(3)])
			}
			asking.still = true
			l.step(random.IntN(3))
		}
		l.goOn(asking)
		busy = false
	}
	for number := range uint32(60) {
		i := random.IntN(3)
		s, name := sessions[i], names[random.IntN(2)]
		switch what := random.IntN(8); {
		case what < 3:
			fault(nodes[i])
		case nodes[i].still:
		case what == 3:
			s.say(func(corr uint64) []byte { return wire.AppendStreamAsk(nil, corr, wire.AskDelete, []byte(name), nil) })
		case what == 4:
			s.say(func(corr uint64) []byte { return wire.AppendStreamClose(nil, corr, random.Uint32N(number+1), false) })
		default:
			e := wire.Endpoint{Number: number + 1, Stream: []byte(name), Page: 4096, Max: 1 << 20}
			if what == 5 {
				e = wire.Endpoint{Number: number + 1, Consumer: true, Stream: []byte(name), Name: fmt.Append(nil, number)}
			}
			s.say(func(corr uint64) []byte { return wire.AppendStreamOpen(nil, corr, &e) })
		}
		for range random.IntN(6) {
			l.step(random.IntN(3))
		}
	}
	l.meanwhile = nil
	for _, n := range nodes {
		l.goOn(n)
	}
	l.settle()
	for range 3 {
		l.pass(2 * time.Second)
	}
	for _, name := range names {
		for i, s := range sessions {
			require.NoError(t, s.subscribe(1000+uint32(i), name), "node %s, when all is well again", nodes[i].name)
		}
		var homes []yr.Node
		for _, n := range nodes {
			if n.Has(streamKey(name)) {
				homes = append(homes, n.name)
			}
		}
		require.Len(t, homes, 1, "homes of %s", name)
		for i, s := range sessions {
			require.NoError(t, s.close(1000+uint32(i)))
		}
	}
}
