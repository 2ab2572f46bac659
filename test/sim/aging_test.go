package sim

// An old cluster is as small and as cheap as a young one. DESIGN.md explains the comparison.

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const (
	// longestRetention is that of the audit log, and a margin.
	longestRetention = 100 * day
	// retentionsInARow is how often that time passes before a census. One retention can begin when another ends: a task
	// keeps a version, which keeps a package. These waits also outlast the daemons' timers of ten minutes.
	retentionsInARow = 9
)

func TestDaysLeaveNothingBehind(t *testing.T) { compareAges(t, 4, 12, keyBytes.share) }

// compareAges fails if the slot map grows by more than slotMapShare, or any other figure by more than its measure allows.
// It returns both sizes of the slot map.
func compareAges(t *testing.T, youngDays, oldDays int, slotMapShare float64) (youngMap, oldMap float64) {
	const sizes = "the slot map has gone from %g to %g bytes"
	summary := simulate(t, "go test -tags long ./test/sim -run "+t.Name(), func(t *testing.T) {
		c := startAging(t)
		young, old := c.censusOn(youngDays), c.censusOn(oldDays)
		var leaks []string
		for _, f := range old.grownSince(young) {
			if f == slotMap && old[f] <= young[f]*(1+slotMapShare)+f.noise {
				continue
			}
			leaks = append(leaks, fmt.Sprintf("%s, %s: from %.0f to %.0f", f.name, f.kind, young[f], old[f]))
		}
		if len(leaks) > 0 {
			c.violationf("these have grown from day %d to day %d:\n%s", youngDays, oldDays, strings.Join(leaks, "\n"))
		}
		c.printf("none of %d figures has grown too much from day %d to day %d; "+sizes,
			len(old), youngDays, oldDays, young[slotMap], old[slotMap])
	})
	_, summary, _ = strings.Cut(summary, "; ")
	_, err := fmt.Sscanf(summary, sizes, &youngMap, &oldMap)
	require.NoError(t, err)
	return youngMap, oldMap
}

// wildcards fills in the paths of lists.
var wildcards = strings.NewReplacer(
	"applications/{name}", "applications/"+application,
	"triggers/{name}/dead-letters?", "triggers/in/dead-letters?application="+application+"&",
	"{system}/{name}", application+".Cart/regular",
	"{system}", application+".Cart",
	"functions/{name}", "functions/0@"+application+"@web",
	"{urn}", "sn:cn:yrk:default:function:0@"+application+"@web:latest",
	"{context}", "none",
)

// censusOn works until a day. It measures the lists while the history is there, and the rest after all retentions.
func (c *agingCluster) censusOn(date int) census {
	for c.today < date {
		c.live()
	}
	extraVirtualSeconds.Add(maxVirtualSeconds)
	time.Sleep(renewalTime + time.Second) // the day's idle workers end, which would otherwise be in some of the lists
	counts := census{}
	for _, route := range c.listRoutes() {
		path := wildcards.Replace(route)
		if strings.Contains(path, "{") {
			c.violationf("the list %s needs an entry in wildcards", route)
		}
		counts.countList(c.simulation, path)
	}
	for range retentionsInARow {
		c.skip(longestRetention)
		time.Sleep(renewalTime + time.Second)
	}
	counts.countIdleWork(c.simulation)
	counts.countKeys(c.simulation)
	counts.countFiles(c.simulation)
	counts.countDescriptors(c.simulation)
	counts.countGoroutines()
	counts.countHeap()
	for _, f := range counts.figures() {
		c.tracef("census of day %d: %s, %s: %.0f", date, f.name, f.kind, counts[f])
	}
	c.checkLiveSet()
	return counts
}
