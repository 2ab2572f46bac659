//go:build long

package sim

import (
	"os"
	"os/exec"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/store"
	"yr/test/harness/known"
)

// The simulation runs directly, because TestFaults would add this seed to those that must pass.
func TestADurableKeyExpiresInTimeAfterAPowerLoss(t *testing.T) {
	const seed, runs = "266956888249042", 4 // a seed does not fix the order of goroutines
	known.Fault(t, "durable-key-expires-late", func(expected require.TestingT) {
		for range runs {
			process := exec.Command(os.Args[0], "-test.run=^TestFaults$/^seed="+seed+"$")
			process.Env = append(os.Environ(), "YR_SEED="+seed, "YR_SEEDS=1", dirVariable+"="+t.TempDir(),
				"GOMAXPROCS=1", "GOGC=400", store.PoisonVariable+"=1")
			_, _ = process.StdinPipe() // it ends with this process
			output, _ := process.CombinedOutput()
			require.NotContains(expected, string(output), "after the end of its time to live")
		}
	})
}
