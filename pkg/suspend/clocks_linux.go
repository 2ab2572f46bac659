package suspend

import "golang.org/x/sys/unix"

const runningClock, stoppingClock = unix.CLOCK_BOOTTIME, unix.CLOCK_MONOTONIC
