package drain_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/agent/drain"
)

func TestCallsGetAsLongAsTheyWereHeldBack(t *testing.T) {
	var a drain.Attempts
	now := time.Now()
	require.True(t, a.Due(now))
	for range 100 {
		held := a.MaxPause()
		a.Fail(now, "busy")
		require.GreaterOrEqual(t, a.MaxPause(), held)
		require.False(t, a.Due(now.Add(held-1)))
	}
	require.Equal(t, 30*time.Second, a.MaxPause())
	a.Postpone(now, "no room")
	require.True(t, a.Due(now.Add(time.Second)))
}
