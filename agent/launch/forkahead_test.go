package launch

import (
	"fmt"
	"os"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

func isSpare(pid int) bool {
	name, _ := os.ReadFile(fmt.Sprintf("/proc/%d/comm", pid))
	return string(name) == "yr-spare\n"
}

// awaitSpare starts workers until the template, which preloads modules first, has forked a spare.
func (f *fixture) awaitSpare() (spare int) {
	find := func() bool {
		for _, pid := range children(f.t) {
			if isSpare(pid) && alive(pid) {
				spare = pid
			}
		}
		return spare != 0
	}
	eventually(f.t, "a spare", func() bool {
		f.exit(f.start("import time; time.sleep(0.2)")) // the template preloads only while it is idle
		return find()
	})
	return spare
}

func TestTheNextWorkerIsTheTemplatesSpare(t *testing.T) {
	f := newFixture(t)
	spare := f.awaitSpare()
	id := f.start("import os; print(os.getpid(), os.getsid(0), flush=True); os._exit(7)")
	require.Equal(t, spare, f.pid(id))
	require.Equal(t, "exit code 7", f.exit(id).Text)
	require.Equal(t, fmt.Sprintln(spare, spare), f.output(id, ".out"))
}

func TestASpareThatWasKilledFailsNoOrder(t *testing.T) {
	f := newFixture(t)
	spare := f.awaitSpare()
	require.NoError(t, unix.Kill(spare, unix.SIGKILL))
	eventually(t, "the end of the spare", func() bool { return !alive(spare) })
	require.Equal(t, "exit code 0", f.exit(f.start("pass")).Text)
}

func TestASpareEndsWithItsTemplate(t *testing.T) {
	f := newFixture(t)
	spare := f.awaitSpare()
	require.NoError(t, unix.Kill(leaders(t)[0], unix.SIGKILL))
	eventually(t, "the end of the spare", func() bool { return !alive(spare) })
}
