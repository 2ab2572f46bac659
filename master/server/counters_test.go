package server_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/cluster"
)

func TestNoNodeJoinsAfterTheLastVersionOfTheSlotMap(t *testing.T) {
	inWorld(t, 2, func(t *testing.T, w *world) {
		_, err := w.kv.Commit(t.Context(), nil, []cluster.Write{{Key: "/yr/!/leader", Value: []byte(`{"v":1,"epoch":1048575}`)}})
		require.NoError(t, err)
		w.election.set("m1")
		pass(time.Second)
		require.ErrorContains(t, w.node("a").Open(t.Context()), "used up the versions of its slot map")
	})
}

func TestOnlyMachinesOfPoolsLoseTheirCountWhileAnOlderLeaderMayReturn(t *testing.T) {
	inWorld(t, 2, func(t *testing.T, w *world) {
		const prefix = "/yr/!/incarnations/"
		longAbsent := []byte(`{"v":1,"n":4,"absent":"1990-01-01T00:00:00Z"}`)
		_, err := w.kv.Commit(t.Context(), nil, []cluster.Write{
			{Key: prefix + "worker-1", Value: longAbsent}, {Key: prefix + "yr-gpu-0123abcd-abcdefgh", Value: longAbsent},
		})
		require.NoError(t, err)
		w.election.set("m1")
		pass(time.Second)
		left, _, err := w.kv.List(t.Context(), prefix, "", cluster.MaxPage)
		require.NoError(t, err)
		require.Len(t, left, 1)
		require.Equal(t, prefix+"worker-1", left[0].Key)
	})
}
