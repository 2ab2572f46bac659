package peers_test

import (
	"testing"

	"github.com/rs/zerolog"
	"github.com/stretchr/testify/require"

	"yr/agent/internal/ownertest"
	"yr/agent/loop"
	"yr/agent/peers"
	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

func TestARestartedPeerIsResyncedOrLost(t *testing.T) {
	for name, row := range map[string]struct {
		recovering bool
		frames     []wire.Type
		state      int
	}{
		"it recovers":      {true, []wire.Type{wire.Greet, wire.JobKept, wire.Reunited, wire.Ping}, 7},
		"it starts afresh": {false, []wire.Type{wire.Greet}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			l, link := loop.New(loop.Options{Log: zerolog.Nop()}), &ownertest.Cluster{}
			defer l.Close()
			sent := func() (types []wire.Type) {
				for _, f := range link.Take(wire.Greet, wire.Kill, wire.JobKept, wire.Reunited, wire.Ping) {
					types = append(types, f.Type)
				}
				return types
			}
			var state peers.State[int]
			table := peers.New(l, peers.Options{
				Cluster: link, Linked: func(yr.Node, peers.Link) {}, Suspended: func(*peers.Peer) {},
				Resync: func(p *peers.Peer, _, _ bool) { p.SendEmpty(wire.JobKept, 0) },
				Lost:   func(loss *peers.Loss) { require.Equal(t, 7, *state.Before(loss)) },
			})
			state = peers.NewState(table, func(*peers.Peer) *int { return new(int) })
			p := table.Connect("far")
			*state.Of(p) = 7
			var failure error
			p.Request(wire.Kill, &wirepb.Kill{}, &wirepb.Status{}, func(err error) { failure = err })
			require.Empty(t, sent())
			table.Connected("far", 1, true, &wirepb.Greet{})
			require.Equal(t, []wire.Type{wire.Greet, wire.Kill}, sent(), "the handshake comes first")

			table.Connected("far", 2, true, &wirepb.Greet{})
			require.Equal(t, yr.Communication, yr.CodeOf(failure))
			p.SendEmpty(wire.Ping, 0)
			require.NoError(t, table.HandleGreet(p, &wirepb.Greet{Tag: "far", Recovering: row.recovering}))
			require.Equal(t, row.frames, sent())
			require.Equal(t, row.state, *state.Of(p))
			require.False(t, table.Remove("far", 1), "the death of an earlier incarnation changes nothing")
		})
	}
}
