package launch

// Containers and workers' logs grow without asking, so they are watched while the disk is low on space.

import (
	"fmt"
	"time"

	"yr/pkg/config"
	"yr/pkg/retry"
	"yr/pkg/space"
	"yr/pkg/yr"
)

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

// watchContainerDisks ends the containers that keep writing to a low disk, until the launcher closes.
func (l *Launcher) watchContainerDisks() {
	disk := l.opt.Space.For(l.opt.Containers.Dir)
	if disk.FilesLimit() == 0 {
		return
	}
	initial := map[*worker]int64{} // the size of each container when the disk became low
	for {
		containers := l.runningContainers()
		if len(containers) > 0 {
			disk.Measure()
		}
		if !disk.Low() {
			clear(initial)
			containers = nil
		}
		begun := time.Now()
		for _, w := range containers {
			size := space.SizeOf(l.ctx, l.containerDir(w))
			if _, known := initial[w]; !known {
				initial[w] = size
			}
			if size > initial[w]+maxGrowth {
				why := fmt.Sprintf("its container has %s of files and kept writing, while %s",
					yr.FormatBytes(size), space.Describe(disk.Status()))
				l.opt.Log.Warn().Stringer("worker", w.spec.Worker).Str("why", why).Msg("a worker was ended")
				l.killBecause(w.spec.Worker, why)
			}
		}
		if !retry.Sleep(l.ctx, max(space.WatchInterval, time.Since(begun))) {
			return
		}
	}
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
