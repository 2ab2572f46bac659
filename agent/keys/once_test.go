package keys

import (
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/wire"
)

func TestAReplicaRemembersTheWritesOfADaemonThatRestartedWithAnEarlierClock(t *testing.T) {
	remembered, writer := once{}, &peer{}
	remembered.of(writer.tag).settled = 2000
	remembered.note(writer.tag, effect{order: 1000})
	require.True(t, remembered.did(&asked{HomeAsk: wire.HomeAsk{Order: 1000}, from: writer}, 0))
}
