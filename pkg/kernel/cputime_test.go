package kernel_test

import (
	"os/exec"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/kernel"
)

func TestCPUTimeIsThatOfAnotherProcess(t *testing.T) {
	busy := exec.CommandContext(t.Context(), "sh", "-c", "while :; do :; done")
	require.NoError(t, busy.Start())
	first, err := kernel.CPUTime(busy.Process.Pid)
	require.NoError(t, err)
	require.Eventually(t, func() bool {
		later, err := kernel.CPUTime(busy.Process.Pid)
		return err == nil && later > first
	}, time.Minute, time.Millisecond)

	require.NoError(t, busy.Process.Kill())
	require.Error(t, busy.Wait())
	_, err = kernel.CPUTime(busy.Process.Pid)
	require.Error(t, err)
}
