package launch

import (
	"errors"

	"golang.org/x/sys/unix"

	"yr/pkg/yr"
)

// SetPaused halts a worker and the processes that it has started, or lets them continue. It reports whether it could.
func (l *Launcher) SetPaused(id yr.ID, paused bool) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	w := l.workers[id]
	if w == nil || w.pid == 0 || w.process.Ended() {
		return false
	}
	signal := unix.SIGCONT
	if paused {
		signal = unix.SIGSTOP
	}
	send := func(pid int) bool {
		err := unix.Kill(pid, signal)
		return err == nil || errors.Is(err, unix.ESRCH)
	}
	if !send(w.pid) || !send(-w.pid) {
		return false
	}
	if l.opt.Cgroups == nil {
		return true
	}
	// The cgroup also has the processes of other sessions, each of which may fork before it gets its signal.
	group, signaled := l.opt.Cgroups.Group(id.String()), map[int]bool{}
	for before := -1; len(signaled) > before; {
		before = len(signaled)
		for _, pid := range group.Processes() {
			if !signaled[pid] && !send(pid) {
				return false
			}
			signaled[pid] = true
		}
		if !paused { // processes that continue may fork without end
			break
		}
	}
	return true
}
