package suspend

import (
	"time"

	"golang.org/x/sys/unix"
)

// askKernel subtracts the clock that stops during a suspension from the clock that goes on.
func askKernel() time.Duration {
	var running, stopping unix.Timespec
	if unix.ClockGettime(runningClock, &running) != nil || unix.ClockGettime(stoppingClock, &stopping) != nil {
		return 0
	}
	return time.Duration(running.Nano() - stopping.Nano())
}
