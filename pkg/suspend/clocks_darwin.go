package suspend

import "golang.org/x/sys/unix"

const runningClock, stoppingClock = unix.CLOCK_MONOTONIC_RAW, unix.CLOCK_UPTIME_RAW
