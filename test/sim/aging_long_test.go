//go:build long

package sim

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/durable"
	sdk "yr/sdk/go/yr"
	"yr/test/harness/known"
)

func TestAYearLeavesNothingBehind(t *testing.T) {
	const knownGrowth = 0.2 // more is another fault
	young, old := compareAges(t, 10, 365, knownGrowth)
	known.Fault(t, "slot-map-grows", func(t require.TestingT) {
		require.LessOrEqual(t, old, young+slotMap.noise, "bytes of the stored slot map")
	})
}

// Each leak happens eight times, which is the number of days between the two censuses of the short test.
func TestACensusFindsPlantedLeaks(t *testing.T) {
	simulate(t, "go test -tags long ./test/sim -run "+t.Name(), func(t *testing.T) {
		c := startAging(t)
		before := c.censusOn(2)
		records := observedRecords{c.founder.current().run.records, c.simulation}
		for i := range 8 {
			name := fmt.Sprint("leak-", i)
			_, err := durable.Put(t.Context(), records, "new/kind/"+name, make([]byte, 20))
			check(err)
			go func() {
				for sleep(t.Context(), renewalTime/2) {
					_, _, _ = records.Get(t.Context(), "new/kind/"+name)
				}
			}()
			for part := range 5 { // the list of log files examines each one
				check(os.WriteFile(filepath.Join(c.logDir(), fmt.Sprint(name, "-", part, ".log")), []byte("x"), 0o600))
			}
			program := c.agent.startProgram(c.agent.current().parent) // it never exits, and its stream is not deleted
			check(program.use(t.Context(), func(ctx context.Context, client *sdk.Client) error {
				c.useStream(ctx, client.Data(), name, false)
				return nil
			}))
		}
		grown := c.censusOn(3).grownSince(before)
		for _, want := range []figure{
			{keyCount, "records new/kind"}, {keyBytes, "records new/kind"}, {keyCount, "registry"},
			{fileCount, "data-N/streams"}, {descriptors, "connections"}, {goroutines, "yr/sdk/go/session."},
			{heapBytes, "yr/agent/session."}, {idleRequests, "records new/kind"}, {listWork, "/yr/v1/logfiles"},
		} {
			matches := func(f figure) bool { return f.measure == want.measure && strings.HasPrefix(f.kind, want.kind) }
			if !slices.ContainsFunc(grown, matches) {
				c.violationf("the leak of %s, %s is not among %v", want.name, want.kind, grown)
			}
		}
		c.printf("%d figures have grown", len(grown))
	})
}
