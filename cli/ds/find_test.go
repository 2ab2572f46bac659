package ds

import (
	"os/exec"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAWorkerInAnotherNetworkNamespaceIsNotFound(t *testing.T) {
	address := t.TempDir() // any text that no other process has
	start := func(namespaces uintptr) int {
		cmd := exec.CommandContext(t.Context(), "sh")
		cmd.Args = []string{Worker.Name, "-c", "echo; read line", "--" + Worker.Address + "=" + address}
		cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: namespaces}
		_, err := cmd.StdinPipe()
		require.NoError(t, err)
		out, err := cmd.StdoutPipe()
		require.NoError(t, err)
		if err := cmd.Start(); err != nil {
			t.Skip("namespaces are not available: ", err)
		}
		t.Cleanup(func() { _ = cmd.Wait() })
		_, err = out.Read(make([]byte, 1))
		require.NoError(t, err)
		return cmd.Process.Pid
	}
	start(syscall.CLONE_NEWUSER | syscall.CLONE_NEWNET)
	pid := start(0)
	found, err := Worker.one(address)
	require.NoError(t, err)
	require.Equal(t, pid, found.pid)
}
