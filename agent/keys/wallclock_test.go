package keys_test

// Steps of the wall clock, which the monotonic clock does not follow.

import (
	"testing"
	"time"
	"unsafe"

	"github.com/stretchr/testify/require"

	"yr/pkg/yr"
)

func withMonotonicReading(t time.Time) time.Time {
	now := time.Now()
	return now.Add(t.Sub(now))
}

// stepWallClock returns what time.Now would after such a step. The package time has no function for that.
func stepWallClock(t time.Time, by time.Duration) time.Time {
	stepped := t.Add(by)
	(*struct{ _, monotonic time.Duration })(unsafe.Pointer(&stepped)).monotonic -= by
	return stepped
}

func TestASimulatedStepChangesOnlyTheWallClock(t *testing.T) {
	before := withMonotonicReading(time.Unix(1000, 0))
	after := stepWallClock(before, time.Hour)
	require.Zero(t, after.Sub(before))
	require.EqualValues(t, 4600, after.Unix())
}

func TestALeaseEndsAlthoughItsHoldersClockIsSetBack(t *testing.T) {
	w := withDefaultTimeouts(t, 1, 3)
	holders, reader := w.holdersOf("k"), w.others("k")[0]
	if reader == holders[1] {
		reader = w.others("k")[1]
	}
	w.write(holders[0], "k", "old", yr.Causal)
	for range 3 {
		require.Equal(t, "old", w.read(reader, "k"))
	}
	reader.wallStep = -2 * time.Hour
	holders[0].link(reader).cut = w.now.Add(1200 * time.Millisecond) // the recall arrives after the lease has ended
	w.write(holders[0], "k", "new", yr.Causal)
	w.run(time.Second)
	require.Equal(t, "new", w.read(reader, "k"))
}
