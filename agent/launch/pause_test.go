package launch

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAPauseHaltsAWorkersChildrenToo(t *testing.T) {
	f := newFixture(t)
	id := f.start(`
import subprocess
child = subprocess.Popen(["sleep", "600"])
print(child.pid, flush=True)
child.wait()
`)
	child, err := strconv.Atoi(f.says(id))
	require.NoError(t, err)
	started, err := readStat(child)
	require.NoError(t, err)
	for _, paused := range []bool{true, false, true} {
		require.True(t, f.l.SetPaused(id, paused))
		for _, pid := range []int{started.parent, child} {
			eventually(t, "change of the state", func() bool {
				status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
				return strings.Contains(string(status), "(stopped)") == paused
			})
		}
	}
	f.l.Kill(id)
	require.Equal(t, "killed by SIGKILL", f.exit(id).Text)
	require.False(t, f.l.SetPaused(id, false))
}
