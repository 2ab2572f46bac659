package launch

// Containers and workers' logs grow without asking, so they are watched while the disk is low on space.

import "yr/pkg/config"

const (
	// maxGrowth is how much a container may still write once the disk is low.
	maxGrowth = 8 << 20
	// The limits of logs on a low disk: for each file of a running worker, and for all ended workers together.
	lowLogBytes, lowEndedLogBytes = 1 << 20, 16 << 20
)

// logLimits returns the limits that apply now.
func (l *Launcher) logLimits() config.WorkerLogs {
	limits := l.opt.Logs
	if l.opt.Space.Low() && l.opt.Space.For(l.opt.LogDir) != nil {
		limits.FileBytes, limits.Files, limits.MaxBytes = lowLogBytes, 1, lowEndedLogBytes
		limits.CleanEvery = min(limits.CleanEvery, readGrace)
	}
	return limits
}

func (l *Launcher) runningContainers() (containers []*worker) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, w := range l.byPID {
		if w.confinement != nil {
			containers = append(containers, w)
		}
	}
	return containers
}
