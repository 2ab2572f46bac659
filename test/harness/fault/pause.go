package fault

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"
)

// Pause stops a process, and returns once none of its threads runs. SIGSTOP alone returns while they still do.
func Pause(pid int) error {
	if err := syscall.Kill(pid, syscall.SIGSTOP); err != nil {
		return fmt.Errorf("pause process %d: %w", pid, err)
	}
	for deadline := time.Now().Add(time.Minute); time.Now().Before(deadline); time.Sleep(time.Millisecond) {
		threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stat", pid))
		if !slices.ContainsFunc(threads, isRunning) {
			return nil
		}
	}
	return fmt.Errorf("pause process %d: a thread still runs after a minute", pid)
}

// isRunning reports whether the thread of a stat file exists, and is neither stopped nor a zombie.
func isRunning(statFile string) bool {
	stat, _ := os.ReadFile(statFile)
	afterName := bytes.Fields(stat[bytes.LastIndexByte(stat, ')')+1:])
	return len(afterName) > 0 && !bytes.ContainsAny(afterName[0], "TtZX")
}
