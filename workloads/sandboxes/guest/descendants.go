package guest

// The processes that a command has started. A sandbox cannot make cgroups, and a process can leave its group, its
// parent and its environment. So each command gets a mark that all its descendants inherit: a value of the soft limit
// RLIMIT_RSS, which neither Linux nor gVisor enforces.

import (
	"bytes"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

const (
	firstMark = 1 << 50
	markUnit  = 1 << 10 // that of `ulimit -m`
	killTime  = 5 * time.Second
)

var marks atomic.Uint64

func newMark() uint64 { return firstMark + marks.Add(markUnit) }

// markChildren gives a mark to the processes that the guest starts from now on.
func markChildren(mark uint64) {
	_ = unix.Setrlimit(unix.RLIMIT_RSS, &unix.Rlimit{Cur: mark, Max: unix.RLIM_INFINITY}) // groups and parents remain
}

type processStatus struct {
	pid, parent int
	mark        uint64
	ticks       uint64 // of CPU time, with that of ended children
}

// otherProcesses lists the sandbox's living processes, without the guest.
func otherProcesses() (list []processStatus) {
	entries, _ := os.ReadDir("/proc")
	for _, e := range entries {
		pid, _ := strconv.Atoi(e.Name())
		if pid <= 1 {
			continue
		}
		line, _ := os.ReadFile("/proc/" + e.Name() + "/stat")
		fields := strings.Fields(string(line[bytes.LastIndexByte(line, ')')+1:]))
		field := func(number int) uint64 { // as proc(5) counts
			value, _ := strconv.ParseUint(fields[number-3], 10, 64)
			return value
		}
		if len(fields) < 23 || fields[0] == "Z" && field(20) <= 1 {
			continue
		}
		parent, _ := strconv.Atoi(fields[1])
		list = append(list, processStatus{pid, parent, field(25), field(14) + field(15) + field(16) + field(17)})
	}
	return list
}

// killAll ends a process and everything that it has started since it got its mark.
func (p *process) killAll() {
	doomed := map[int]bool{}
	for deadline := time.Now().Add(killTime); time.Now().Before(deadline); time.Sleep(time.Millisecond) {
		found := false
		for _, other := range otherProcesses() {
			unmarked := other.mark < firstMark || other.mark == unix.RLIM_INFINITY // sudo resets limits
			if other.mark == p.mark || unmarked && doomed[other.parent] {
				doomed[other.pid], found = true, true
				_ = unix.Kill(other.pid, unix.SIGKILL)
			}
		}
		p.kill()
		if !found {
			return
		}
	}
}
