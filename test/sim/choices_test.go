package sim

// What a seed of TestFaults chooses besides its faults.

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/edition"
	"yr/pkg/yr"
)

// shapes are the clusters that the seeds take in turn. One without masters has an outside etcd.
var shapes = []struct{ masters, agents int }{{0, 3}, {3, 2}, {1, 4}, {3, 2}, {1, 1}, {3, 2}, {1, 2}, {0, 5}}

// tenant is that of the load in most seeds.
const tenant yr.Tenant = "acme"

// choices has the newest edition and the default tenant if it is zero.
type choices struct {
	masters, agents int
	tls             bool
	largeClockSteps bool      // wall clocks jump by hours instead of seconds
	recommended     bool      // large values have a second holder, and subscriptions are persistent
	noEdition       bool      // neither the cluster nor its programs name one
	tenant          yr.Tenant // of programs, their workers and the HTTP requests of the load; empty: the administrator's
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
	c.noEdition = r.intN(5) == 0
	if r.intN(8) > 0 && c.masters > 0 { // only masters issue tokens
		c.tenant = tenant
	}
	return c
}

func (c choices) edition() edition.Edition {
	if c.noEdition {
		return ""
	}
	return edition.Newest
}

func withoutEdition(s *simulation) { s.chosen.noEdition = true }

func asTenant(s *simulation) { s.chosen.tenant = tenant }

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
		for i, on := range []bool{c.tls, c.largeClockSteps && c.masters > 0, c.recommended, c.noEdition, c.tenant != ""} {
			seen[side{i, on}] = true
		}
	}
	require.Len(t, seen, 10)
}
