package kernel

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

type opener func(pid int) (*Process, error)

func withAndWithoutPidfd(t *testing.T, test func(*testing.T, opener)) {
	t.Run("default", func(t *testing.T) { test(t, OpenProcess) })
	t.Run("polled", func(t *testing.T) { test(t, openPolled) })
}

// start runs a command whose input stays open.
func start(t *testing.T, open opener, name string, args ...string) (*exec.Cmd, *Process) {
	cmd := exec.Command(name, args...)
	_, err := cmd.StdinPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	t.Cleanup(func() { _, _ = cmd.Process.Kill(), cmd.Wait() })
	p, err := open(cmd.Process.Pid)
	require.NoError(t, err)
	t.Cleanup(func() { _ = p.Close() })
	return cmd, p
}

func waitInBackground(p *Process) <-chan error {
	result := make(chan error, 1)
	go func() { result <- p.Wait() }()
	return result
}

func TestWaitSeesTheEndAndLeavesTheStatus(t *testing.T) {
	withAndWithoutPidfd(t, func(t *testing.T, open opener) {
		misleading := filepath.Join(t.TempDir(), "a) Z (b")
		require.NoError(t, os.Symlink("/bin/sh", misleading))
		cmd, p := start(t, open, misleading)
		p = ProcessFromFile(p.File())
		first, second := waitInBackground(p), waitInBackground(p)
		require.False(t, p.Ended())

		require.NoError(t, cmd.Process.Kill())
		require.NoError(t, <-first)
		require.NoError(t, <-second)
		require.True(t, p.Ended(), "as a zombie")
		require.EqualError(t, cmd.Wait(), "signal: killed")
		require.NoError(t, p.Wait(), "after it was reaped")
		_, err := open(cmd.Process.Pid)
		require.ErrorIs(t, err, unix.ESRCH)
	})
}

func TestCloseInterruptsWait(t *testing.T) {
	withAndWithoutPidfd(t, func(t *testing.T, open opener) {
		_, p := start(t, open, "cat")
		result := waitInBackground(p)
		require.NoError(t, p.Close())
		require.Error(t, <-result)
		require.Error(t, p.Wait())
		require.Empty(t, exits.awaited)
	})
}

func TestAProcessOutlivesItsMainThread(t *testing.T) {
	const program = "import ctypes, threading; threading.Thread(target=input).start(); ctypes.CDLL(None).pthread_exit(0)"
	withAndWithoutPidfd(t, func(t *testing.T, open opener) {
		cmd, p := start(t, open, "python3", "-c", program)
		require.Eventually(t, func() bool {
			stat, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", cmd.Process.Pid))
			return strings.Contains(string(stat), ") Z ")
		}, time.Minute, 5*time.Millisecond)
		require.False(t, p.Ended())
		require.NoError(t, cmd.Process.Kill())
		require.NoError(t, p.Wait())
	})
}

func TestMountsAreFoundWithAndWithoutStatx(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.Symlink("/proc", dir+"/link"))
	mounts := map[string]bool{"/": true, "/proc/": true, dir + "/link": true, "/proc/self": false, dir: false, dir + "/no": false}
	for path, want := range mounts {
		require.Equal(t, want, IsMount(path), path)
		require.Equal(t, want, isMountByID(path), path)
	}
}
