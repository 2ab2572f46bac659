package clustertime_test

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/clustertime"
)

var start = time.Unix(1_800_000_000, 0)

// Uncorrected, the drift would add up to ten seconds. Every tenth response arrives three seconds late.
func TestAFollowerStaysWithItsLeaderDespiteDriftAndDelays(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	for _, rate := range []float64{0.9995, 1.0005} {
		var follower clustertime.Clock
		local := func(d time.Duration) time.Time { return start.Add(time.Hour + time.Duration(float64(d)*rate)) }
		for i, sent := 1, time.Duration(0); sent < 6*time.Hour; i++ {
			read := sent + time.Duration(random.IntN(2000))*time.Microsecond
			received := read + time.Duration(random.IntN(2000))*time.Microsecond
			if i%10 == 0 {
				received += 3 * time.Second
			}
			follower.Follow(start.Add(read).UnixMicro(), local(sent), local(received))
			require.WithinDuration(t, start.Add(received), follower.At(local(received)), 5*time.Millisecond)
			sent = received + time.Second
		}
	}
}

func TestUnderAnOldLeaderTheTimeIsTheWallClock(t *testing.T) {
	c := clustertime.Clock{Wall: func() time.Time { return start }}
	c.Follow(0, time.Now(), time.Now())
	require.Equal(t, start, c.Now())
	require.Zero(t, c.Micros(time.Now()))
}

func TestASuspensionCountsAlsoDuringAHeartbeat(t *testing.T) {
	const night = 8 * time.Hour
	resumed := start.Add(time.Second)
	c := clustertime.Clock{Suspended: func(at time.Time) time.Duration {
		if at.Before(resumed) {
			return time.Minute
		}
		return time.Minute + night
	}}
	c.Lead(clustertime.Checkpoint{}, start)
	c.Follow(c.Micros(start), start, resumed)
	require.WithinDuration(t, resumed.Add(night), c.At(resumed), time.Millisecond)
}

func TestASuspensionDuringAStopCountsUnlessTheCheckpointIsOlder(t *testing.T) {
	now := clustertime.Uptime{Boot: "same", Elapsed: 2 * time.Hour, SinceBoot: 30 * time.Hour}
	for sinceBoot, stop := range map[time.Duration]time.Duration{21 * time.Hour: 9 * time.Hour, 0: time.Hour} {
		c := clustertime.Clock{Uptime: func() clustertime.Uptime { return now }}
		then := clustertime.Uptime{Boot: "same", Elapsed: time.Hour, SinceBoot: sinceBoot}
		c.Lead(clustertime.Checkpoint{Micros: start.UnixMicro(), Uptime: then}, start)
		require.WithinDuration(t, start.Add(stop), c.At(start), 0)
	}
}
