package launch

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/agent/launch/language"
	"yr/pkg/yr"
)

// waiter cannot fork, like Java. Its program says its runtime as it starts, then what it is told.
type waiter struct{}

func (waiter) Name() string                                { return "waiter" }
func (waiter) Open(language.Host)                          {}
func (waiter) Order(*language.Spec, *language.Order) error { return nil }

func (waiter) Program(_ context.Context, spec *language.Spec, _ *language.Order) (language.Program, error) {
	if spec.Runtime == "missing" {
		return language.Program{Command: []string{"/no/machine"}}, nil
	}
	return language.Program{Command: []string{"/bin/sh", "-c", `echo $0; exec sed -nz 's/^YR_WORKER_ID=//p; $q7'`, spec.Runtime}}, nil
}

func withWaiter(o *Options) { o.Languages = append(o.Languages, waiter{}) }

// runWaiter runs a worker to its end and returns its pid.
func (f *fixture) runWaiter(runtime, dir string) int {
	id := f.start("", func(s *Spec) { s.Language, s.Runtime, s.Dir = "waiter", runtime, dir })
	exit := f.exit(id)
	require.Equal(f.t, 7, exit.Code)
	require.Equal(f.t, fmt.Sprintf("%s\n%s\x00", runtime, id), f.output(id, ".out"))
	return exit.PID
}

// awaitSpares waits until the spares have these runtimes, and returns the oldest.
func (f *fixture) awaitSpares(runtimes ...string) (oldest *spare) {
	require.Eventually(f.t, func() bool {
		f.l.mu.Lock()
		defer f.l.mu.Unlock()
		if !slices.EqualFunc(f.l.spares, runtimes, func(s *spare, runtime string) bool { return s.cmd.Args[3] == runtime }) {
			return false
		}
		oldest = f.l.spares[0]
		return true
	}, patience, time.Millisecond)
	return oldest
}

func TestASpareBecomesTheNextWorkerOfItsKind(t *testing.T) {
	f := newFixture(t, withWaiter)
	f.l.Warm("", "waiter", "", nil)
	require.Empty(t, children(t))
	f.runWaiter("a", "")
	pid := f.awaitSpares("a").cmd.Process.Pid
	f.runWaiter("b", "")
	f.awaitSpares("a", "b")
	require.Equal(t, pid, f.runWaiter("a", ""))
	f.awaitSpares("b", "a", "a")
}

func TestTheOldestSpareMakesRoom(t *testing.T) {
	f := newFixture(t, withWaiter)
	var kinds []string
	for k := range maxSpares + 2 {
		kinds = append(kinds, strconv.Itoa(k))
		f.runWaiter(kinds[k], "")
		f.awaitSpares(kinds[max(0, len(kinds)-maxSpares):]...)
	}
}

func TestASpareThatIsOfNoUseIsPassedOver(t *testing.T) {
	f := newFixture(t, withWaiter)
	dir := filepath.Join(t.TempDir(), "work")
	require.NoError(t, os.Mkdir(dir, 0o700))
	f.runWaiter("a", dir)

	dead := f.awaitSpares("a")
	killGroup(dead.cmd.Process.Pid)
	require.Eventually(t, func() bool { return !dead.isUsable() }, patience, time.Millisecond)
	f.runWaiter("a", dir)

	homeless := f.awaitSpares("a").cmd.Process.Pid
	require.NoError(t, os.Remove(dir))
	require.NoError(t, os.Mkdir(dir, 0o700))
	require.NotEqual(t, homeless, f.runWaiter("a", dir))

	err := f.refusal(f.start("", func(s *Spec) { s.Language, s.Runtime = "waiter", "missing" }))
	require.Equal(t, yr.UserCodeLoad, yr.CodeOf(err))
	require.ErrorContains(t, err, "/no/machine")
}
