package kernel

import (
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// CPUTime returns how long all threads of a process have run, to the nanosecond. It needs no access to the process.
// The time stands still while the process is stopped, frozen or a zombie.
func CPUTime(pid int) (time.Duration, error) {
	const schedulerClock = 2
	clock := int32(^pid<<3 | schedulerClock) //nolint:gosec // as clock_getcpuclockid(3) does; a PID has 22 bits
	var used unix.Timespec
	if err := unix.ClockGettime(clock, &used); err != nil {
		return 0, os.NewSyscallError("clock_gettime", err)
	}
	return time.Duration(used.Nano()), nil
}
