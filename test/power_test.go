//go:build long

package test

import (
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/test/harness"
	"yr/test/harness/fault"
)

// A lone master loses its power at a random moment of its first start, of a later start, and of its work.
// Its first start is on an empty directory, from a backup, or moves a directory there.
func TestLongLoneMasterLosesPower(t *testing.T) {
	t.Parallel()
	seed, rounds := fault.Seed(), 6
	if harness.Soak() {
		rounds = 150
	}
	t.Logf("YR_SEED=%d", seed)
	random := rand.New(rand.NewPCG(seed, 0))

	earlier, began := harness.New(t), time.Now()
	earlier.MustStart("-s", `values.node_id="one"`)
	startTakes := time.Since(began)
	earlier.Run(`yr.init(); yr.kv_write("earlier", b"kept", write_mode=yr.WriteMode.WRITE_THROUGH_L2_CACHE)`)
	earlier.MustYr("cordon", "one")
	backup, token := filepath.Join(t.TempDir(), "backup"), earlier.Frontend().Token()
	earlier.MustYr("backup", backup)
	earlier.PowerOff() // a node that stops in order leaves its cordon behind

	for round := range rounds {
		origin := []string{"empty", "backup", "moved"}[round%3]
		moments := []float64{random.Float64(), random.Float64(), random.Float64()}
		t.Run(fmt.Sprint(round, " ", origin), func(t *testing.T) {
			drive, err := fault.NewDrive(filepath.Join(t.TempDir(), "drive"))
			if err != nil {
				t.Skip("needs root, mkfs.ext4 and a loop device: ", err)
			}
			t.Cleanup(func() { require.NoError(t, drive.Remove()) })
			c, data := harness.New(t), filepath.Join(drive.Dir, "data")
			start := []string{"start", "--master", "--state-dir", data, "--token", token, "-s", `values.node_id="one"`}
			failDuring := func(p *harness.Program, moment float64) {
				p.Pause(int(1.5 * moment * float64(startTakes.Milliseconds())))
				c.PowerOff()
				require.NoError(t, drive.Cycle())
			}
			switch origin {
			case "backup":
				c.MustYr("restore", backup, "-s", "values.data_dir="+quoted(data))
			case "moved":
				unpack(t, "cp", "-a", earlier.Session.DataDir, c.Prefix)
			}
			for _, moment := range moments[:2] {
				failDuring(c.Command(append([]string{harness.Binary(t), "--log-dir-prefix", c.Prefix}, start...)...), moment)
			}
			c.MustYr(start...)
			c.Attach()
			if origin != "empty" {
				require.Contains(t, c.MustYr("nodes"), "cordoned")
				require.Contains(t, c.MustYr("ds", "get", "earlier"), "kept")
			}

			writer := c.Python(`
yr.init()
for n in range(100_000):
    yr.kv_write("n", str(n).encode().ljust(n % 2 * 300_000), write_mode=yr.WriteMode.WRITE_THROUGH_L2_CACHE)
    say(n)
`)
			writer.Says("1")
			c.MustYr(map[bool]string{true: "cordon", false: "uncordon"}[origin == "empty"], "one")
			failDuring(writer, moments[2]*moments[2])
			c.MustYr(start...)
			c.Attach()
			require.Equal(t, origin == "empty", strings.Contains(c.MustYr("nodes"), "cordoned"))
			c.Run(`
yr.init()
found, acknowledged = int(yr.kv_read("n", timeout=20)), int(sys.argv[1]) - 1
assert found in (acknowledged, acknowledged + 1), (found, acknowledged)
`, fmt.Sprint(strings.Count(writer.Wait().Out, "\n")))
			c.MustYr("uncordon", "one")
			c.Run(`yr.init(); assert yr.get(yr.invoke(lambda: 7).invoke()) == 7`)
		})
	}
}
