package command

// The graceful stop of a service's command. sdk/python/yr/_workloads/services/stop.py has the same rules and their reasons.

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"
	"time"
)

var shells = []string{"sh", "ash", "dash", "bash", "ksh", "zsh", "busybox"}

// stopMainFirst sends SIGTERM to the main processes, and to each other process once its parent has ended. It reports
// whether all have ended within the grace period.
func (p *process) stopMainFirst(grace time.Duration) bool {
	signaled := map[int]bool{}
	for deadline := time.Now().Add(grace); time.Now().Before(deadline); {
		for _, pid := range mainProcesses(parentsByPID(), len(signaled) == 0) {
			if !signaled[pid] {
				signaled[pid] = true
				_ = syscall.Kill(pid, syscall.SIGTERM) // it may have ended
			}
		}
		if closedWithin(p.allGone, probeInterval) {
			return true
		}
	}
	return false
}

// mainProcesses returns the processes without a parent, and with belowShells also those that have only shells above them.
func mainProcesses(parents map[int]int, belowShells bool) (found []int) {
	for pid, above := range parents {
		for belowShells && parents[above] != 0 && isShell(above) {
			above = parents[above]
		}
		if parents[above] == 0 {
			found = append(found, pid)
		}
	}
	return found
}

func isShell(pid int) bool {
	program, _ := os.Readlink(fmt.Sprintf("/proc/%d/exe", pid))
	return slices.Contains(shells, filepath.Base(program))
}

// parentsByPID describes the living processes of the container, except this one.
func parentsByPID() map[int]int {
	parents := map[int]int{}
	files, _ := filepath.Glob("/proc/[0-9]*/stat")
	for _, file := range files {
		stat, _ := os.ReadFile(file)
		pid, _ := strconv.Atoi(filepath.Base(filepath.Dir(file)))
		fields := bytes.Fields(stat[bytes.LastIndexByte(stat, ')')+1:])
		if len(fields) > 1 && string(fields[0]) != "Z" && pid != os.Getpid() {
			parents[pid], _ = strconv.Atoi(string(fields[1]))
		}
	}
	return parents
}
