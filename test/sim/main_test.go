package sim

// Each simulation runs in a process of its own. Libraries keep channels and timers in global pools, which one bubble
// of synctest must not pass to the next; and a daemon's panic or deadlock should be reported with its seed.

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"runtime/pprof"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	disks "yr/pkg/disk"
	"yr/store"
)

const (
	dirVariable     = "YR_SIM_DIR"     // is set in the simulation's process
	profileVariable = "YR_SIM_PROFILE" // names a file for its CPU profile

	// stallTimeout is real time. Virtual time stands still while a goroutine waits for a mutex or spins.
	stallTimeout      = 2 * time.Minute
	maxVirtualSeconds = 900
)

// extraVirtualSeconds raises maxVirtualSeconds for a long simulation.
var extraVirtualSeconds atomic.Int64

// atEnd runs after the test's function. A process has at most one cluster, which sets it.
var atEnd = func() {}

// simulate runs f on virtual time. again is the command that repeats the test. It returns the last line that f printed.
func simulate(t *testing.T, again string, f func(t *testing.T), variables ...string) string {
	if dir := os.Getenv(dirVariable); dir != "" {
		runBubble(t, dir, f)
	}
	t.Parallel()
	dir, err := os.MkdirTemp(scratchDir(), "yr-sim-") //nolint:usetesting // it must be in memory
	require.NoError(t, err)
	inUse := removeAfterUse(t, dir)
	process := exec.Command(os.Args[0], "-test.run=^"+strings.ReplaceAll(t.Name(), "/", "$/^")+"$")
	// With one thread, no time is lost in waking others, and runs of one seed differ less.
	process.Env = append(os.Environ(), dirVariable+"="+dir, "GOMAXPROCS=1", "GOGC=400", store.PoisonVariable+"=1")
	process.Env = append(process.Env, variables...)
	process.ExtraFiles = []*os.File{inUse}
	_, err = process.StdinPipe() // it ends with this process
	require.NoError(t, err)
	output, err := process.CombinedOutput()
	if err == nil {
		t.Log(lastLine(string(output)))
		return lastLine(string(output))
	}
	logs, _ := os.MkdirTemp("", "yr-sim-logs-") //nolint:usetesting // it is kept after a failure
	require.NoError(t, os.CopyFS(logs, os.DirFS(filepath.Join(dir, "logs"))))
	t.Fatalf("%v\n%s\nlogs: %s\nagain: %s", err, output, logs, again)
	return ""
}

// removeAfterUse starts a process that removes dir when every process has closed the returned pipe. So the directory is
// also removed if the test times out or is killed.
func removeAfterUse(t *testing.T, dir string) (inUse *os.File) {
	closed, inUse, err := os.Pipe()
	require.NoError(t, err)
	defer closed.Close()
	remover := exec.Command("sh", "-c", `read -r _; rm -rf -- "$0"`, dir)
	remover.Stdin = closed
	remover.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // a signal to the test's process group spares it
	require.NoError(t, remover.Start())
	t.Cleanup(func() { require.NoError(t, errors.Join(inUse.Close(), remover.Wait())) })
	return inUse
}

// scratchDir prefers a file system in memory, where a sync takes no real time.
func scratchDir() string {
	if free, err := disks.Free("/dev/shm"); err == nil && free > 1<<30 {
		return "/dev/shm"
	}
	return os.TempDir()
}

func lastLine(text string) string {
	text = strings.TrimSpace(text)
	return text[strings.LastIndexByte(text, '\n')+1:]
}

// runBubble ends the process.
func runBubble(t *testing.T, dir string, f func(t *testing.T)) {
	if path := os.Getenv(profileVariable); path != "" {
		file, err := os.Create(path)
		require.NoError(t, err)
		require.NoError(t, pprof.StartCPUProfile(file))
	}
	syscall.Umask(0o077) // copies of a node's private directories stay private
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin)
		os.Exit(1) // the test's process is gone
	}()
	var seconds atomic.Int64 // virtual
	go func() {
		for last := int64(-1); seconds.Load() != last; time.Sleep(stallTimeout) {
			last = seconds.Load()
		}
		fmt.Printf("virtual time has stood still for %v; look for sync.Mutex.Lock in stacks.txt\n", stallTimeout)
		exitWithStacks(filepath.Join(dir, "logs"))
	}()
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC))) // certificates are not yet valid in 2000
		go func() {
			for range time.Tick(time.Second) {
				if seconds.Add(1) > maxVirtualSeconds+extraVirtualSeconds.Load() {
					fmt.Println("VIOLATION: the simulation does not end")
					exitWithStacks(filepath.Join(dir, "logs"))
				}
			}
		}()
		f(t)
		atEnd()
		pprof.StopCPUProfile()
		os.Exit(0) // with the race detector, the status is 66 if there was a race
	})
}

func exitWithStacks(dir string) {
	stacks := make([]byte, 64<<20)
	_ = os.WriteFile(filepath.Join(dir, "stacks.txt"), stacks[:runtime.Stack(stacks, true)], 0o600)
	pprof.StopCPUProfile()
	os.Exit(1)
}
