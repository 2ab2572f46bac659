package sim

// What a seed of TestFaults chooses besides its faults.

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// shapes are the clusters that the seeds take in turn. One without masters has an outside etcd.
var shapes = []struct{ masters, agents int }{{0, 3}, {3, 2}, {1, 4}, {3, 2}, {1, 1}, {3, 2}, {1, 2}, {0, 5}}

type choices struct {
	masters, agents int
	tls             bool
	largeClockSteps bool // wall clocks jump by hours instead of seconds
	recommended     bool // large values have a second holder, and subscriptions are persistent
}

// choicesOf uses its own random numbers, so that a further choice does not change the faults of any seed.
func choicesOf(seed uint64) choices {
	r, shape := newRandom(seed, 1000), shapes[seed%uint64(len(shapes))]
	c := choices{masters: shape.masters, agents: shape.agents}
	c.tls = r.intN(2) == 0 && c.masters > 0 // the workers of dscli have no TLS
	c.largeClockSteps = r.intN(2) == 0
	c.recommended = r.intN(2) == 0
	if r.intN(4) == 0 && c.masters == 3 {
		c.masters, c.agents = 5, 0
	}
	return c
}

func (c choices) apply(s *simulation) { s.chosen = c }

func (c choices) maxClockStep() time.Duration {
	if c.largeClockSteps {
		return 6 * time.Hour
	}
	return time.Minute
}

func TestTheFixedSeedsHaveBothSidesOfEachChoice(t *testing.T) {
	type side struct {
		choice int
		on     bool
	}
	seen := map[side]bool{}
	for seed := range uint64(fixedSeeds) {
		c := choicesOf(seed + 1)
		for i, on := range []bool{c.tls, c.largeClockSteps && c.masters > 0, c.recommended} {
			seen[side{i, on}] = true
		}
	}
	require.Len(t, seen, 6)
}
