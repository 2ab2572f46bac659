package engine

import (
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/durable"
)

func TestARepeatedRefusalSaysWhatItsConditionsSaw(t *testing.T) {
	behaviour(t, func(t *testing.T, s durable.Store, _ *testClock) {
		apply(t, s, durable.Txn{Do: []durable.Write{put("taken", "by another")}})
		claim := durable.Txn{If: []durable.Condition{{Key: "taken"}}, Do: []durable.Write{put("taken", "by us")}}
		first := apply(t, s, claim)
		require.False(t, first.OK)
		if client, ok := s.(*Client); ok {
			client.sequence.Store(client.sequence.Load() - 1) // the answer was lost, and the request is sent again
		}
		require.Equal(t, first.Current, apply(t, s, claim).Current)
	})
}
