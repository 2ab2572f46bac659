package command

// The deadline of a service that runs once. sdk/python/yr/_workloads/services/watchdog.py is its plain counterpart.

import (
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

const deadlineInterval = 100 * time.Millisecond

type deadline struct {
	at       atomic.Pointer[float64] // a value of clock
	watching sync.Once
}

// clock returns seconds that also pass while the machine is suspended.
func clock() float64 {
	var now unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_BOOTTIME, &now) // cannot fail with this clock
	return time.Duration(now.Nano()).Seconds()
}

// move sets the time at which the container ends.
func (d *deadline) move(args arguments) error {
	var at float64
	if err := args.decode(&at); err != nil {
		return err
	}
	d.at.Store(&at)
	d.exitIfPassed()
	d.watching.Do(func() {
		go func() {
			for range time.Tick(deadlineInterval) {
				d.exitIfPassed()
			}
		}()
	})
	return nil
}

func (d *deadline) exitIfPassed() {
	if clock() < *d.at.Load() {
		return
	}
	_ = syscall.Kill(-1, syscall.SIGKILL)
	time.AfterFunc(deadlineInterval, func() { os.Exit(1) }) // a daemon that hangs reads no output
	_, _ = os.Stderr.WriteString("the command is killed, because it runs once and its node has not renewed its lock\n")
	os.Exit(1)
}
