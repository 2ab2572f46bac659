package socket

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestWhichMissesKeepAReaderFromSpinningAgain(t *testing.T) {
	const slow, lostCore = SpinDuration + late/2, SpinDuration + 20*late
	for name, c := range map[string]struct {
		waited      time.Duration
		missEvery   int
		least, most int // spins in 10 000 waits
	}{
		"one slow response in ten":   {slow, 10, 5000, 10_000},
		"every second response slow": {slow, 2, 1, 200},
		"one lost core in ten":       {lostCore, 10, 1, 200},
	} {
		t.Run(name, func(t *testing.T) {
			var s Spinner
			for range 10 {
				s.TimeOut(c.waited)
			}
			spins := 0
			for range 10_000 {
				if !s.ShouldSpin() {
					continue
				}
				spins++
				if spins%c.missEvery == 0 {
					s.TimeOut(c.waited)
				} else {
					s.Hit()
				}
			}
			require.GreaterOrEqual(t, spins, c.least)
			require.LessOrEqual(t, spins, c.most)
		})
	}
}
