package drain_test

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/agent/drain"
	"yr/pkg/yr"
)

func TestObjectsAreAskedForUntilTheyAreTaken(t *testing.T) {
	huge, small, pending := drain.Object{ID: yr.NewID(), Size: 1 << 30}, drain.Object{ID: yr.NewID(), Size: 1}, drain.Object{ID: yr.NewID(), Pending: true}
	held := slices.Values([]drain.Object{huge, small, pending})
	var o drain.Objects

	require.Equal(t, []yr.ID{small.ID}, o.Next(held), "a huge one holds up no others")
	require.Empty(t, o.Next(held), "one question at a time")
	o.Answered([]yr.ID{small.ID}, "")
	require.Equal(t, []yr.ID{huge.ID}, o.Next(held))
	o.Answered(nil, "no room")
	require.Equal(t, "no room", o.Reason)
	require.Equal(t, []drain.Object{huge, pending}, slices.Collect(o.Left(held)))

	o.Lent(small.ID)
	require.Equal(t, []yr.ID{small.ID}, o.Next(held), "who borrows it again has no copy any more")
}

func TestCallsGetAsLongAsTheyWereHeldBack(t *testing.T) {
	var a drain.Attempts
	now := time.Now()
	require.True(t, a.Due(now))
	for range 100 {
		held := a.Patience()
		a.Fail(now, "busy")
		require.GreaterOrEqual(t, a.Patience(), held)
		require.False(t, a.Due(now.Add(held-1)))
	}
	require.Equal(t, 30*time.Second, a.Patience())
	a.Postpone(now, "no room")
	require.True(t, a.Due(now.Add(time.Second)))
}
