package launch

import (
	"cmp"
	"fmt"
	"time"

	"golang.org/x/sys/unix"

	"yr/agent/launch/cgroup"
	"yr/pkg/retry"
	"yr/pkg/yr"
)

// The cgroup of each worker: its limits, and the end of all that the worker has started.

const (
	// leftoverGrace is how long a plain worker's processes in other sessions may outlive it. The guards of jobs and
	// sandboxes clean up in that time.
	leftoverGrace = 5 * time.Second
	leftoverPoll  = 50 * time.Millisecond
)

// limitsOf returns the limits of a worker that asks for want.
func (l *Launcher) limitsOf(spec *Spec, want *RuntimeEnv) cgroup.Limits {
	cpu, memory := int64(spec.Need[yr.CPU].Float()), int64(spec.Need[yr.Memory].Float())
	limits := cgroup.Limits{Weight: cpu, CPU: int64(want.CPULimit), MemoryMB: int64(want.MemoryLimit), Processes: l.opt.Limits.MaxProcesses}
	if l.opt.Limits.EnforceReservations {
		limits.CPU, limits.MemoryMB = cmp.Or(limits.CPU, cpu), cmp.Or(limits.MemoryMB, memory)
	}
	return limits
}

func (w *worker) isLimited() bool { return w.limits.CPU > 0 || w.limits.MemoryMB > 0 }

// enterGroup moves a new plain worker into its cgroup. A worker whose limits cannot be set is killed.
func (l *Launcher) enterGroup(w *worker) {
	defer close(w.grouped)
	if l.opt.Cgroups == nil || w.confinement != nil {
		return
	}
	limits := w.limits
	limits.Unweighted = w.spec.DeferWeight && !w.isLimited()
	switch err := l.applyLimits(w, limits); {
	case err == nil:
	case w.isLimited():
		l.mu.Lock()
		defer l.mu.Unlock()
		w.why, w.killed = fmt.Sprintf("its limits could not be set: %v", err), true
		w.kill()
	default:
		l.opt.Log.Warn().Err(err).Stringer("worker", w.spec.Worker).Msg("a worker runs without a cgroup")
	}
}

func (l *Launcher) applyLimits(w *worker, limits cgroup.Limits) error {
	w.groupMu.Lock()
	defer w.groupMu.Unlock()
	if w.groupRemoved {
		return nil
	}
	group := l.opt.Cgroups.Group(w.spec.Worker.String())
	group.Narrow(limits)
	if err := group.Create(limits); err != nil {
		return err
	}
	return group.Add(w.pid)
}

// SetMemory changes the reservation by which a worker is judged when memory is short. It refuses a worker with limits.
func (l *Launcher) SetMemory(id yr.ID, memory yr.Milli) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	w := l.workers[id]
	if w == nil || w.pid == 0 || w.confinement != nil || w.isLimited() {
		return false
	}
	w.addedMemory.Store(int64(memory - w.spec.Need[yr.Memory]))
	return true
}

// reservedMemory is in MB.
func (w *worker) reservedMemory() float64 {
	return (w.spec.Need[yr.Memory] + yr.Milli(w.addedMemory.Load())).Float()
}

// ApplyWeight gives a worker that was started with DeferWeight the CPU weight of its reservation. It does not wait.
func (l *Launcher) ApplyWeight(id yr.ID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	w := l.workers[id]
	if w == nil || w.pid == 0 || l.closed || l.opt.Cgroups == nil || w.confinement != nil || w.isLimited() {
		return
	}
	l.running.Go(func() {
		if err := l.applyLimits(w, w.limits); err != nil {
			l.opt.Log.Warn().Err(err).Stringer("worker", id).Msg("a worker runs without its CPU weight")
		}
	})
}

// AwaitLimits returns when the CPU and memory limits of a starting worker apply. A worker without such limits gets its
// work at once, because the kernel can take longer to move a process than the launcher takes to start it.
func (l *Launcher) AwaitLimits(id yr.ID) {
	l.mu.Lock()
	w := l.workers[id]
	waits := w != nil && w.grouped != nil && w.isLimited()
	l.mu.Unlock()
	if waits {
		select {
		case <-w.grouped:
		case <-l.ctx.Done():
		}
	}
}

// HasMemoryLimit reports whether a process belongs to a worker with a memory limit.
func (l *Launcher) HasMemoryLimit(pid int) bool {
	if l.opt.Cgroups == nil {
		return false
	}
	id, _ := yr.ParseID(l.opt.Cgroups.WorkerOf(pid)) // no worker has the zero ID
	l.mu.Lock()
	defer l.mu.Unlock()
	w := l.workers[id]
	return w != nil && w.limits.MemoryMB > 0
}

// exceededLimit returns the text for the exit of a worker that has ended at one of its limits, or "".
func (l *Launcher) exceededLimit(w *worker, exit *Exit) string {
	if l.opt.Cgroups == nil {
		return ""
	}
	maybeKilled := exit.Signal == unix.SIGKILL || exit.Unknown || w.confinement != nil
	switch group := l.opt.Cgroups.Group(w.spec.Worker.String()); {
	case maybeKilled && w.limits.MemoryMB > 0 && group.OOMKilled():
		return fmt.Sprintf("it ran out of memory at its limit of %d MB; raise mem_limit, or use less", w.limits.MemoryMB)
	case exit.Code != 0 && group.HitProcessLimit():
		return fmt.Sprintf("%s, after it reached its limit of %d processes and threads (values.limits.max_processes)", exit.Text, w.limits.Processes)
	}
	return ""
}

// cleanUp removes the cgroup and the container of a worker that has ended or did not start.
func (l *Launcher) cleanUp(w *worker) {
	if l.opt.Cgroups == nil {
		return
	}
	w.groupMu.Lock()
	w.groupRemoved = true
	w.groupMu.Unlock()
	group := l.opt.Cgroups.Group(w.spec.Worker.String())
	for deadline := time.Now().Add(leftoverGrace); w.confinement == nil && len(group.Processes()) > 0 && time.Now().Before(deadline); {
		if !retry.Sleep(l.ctx, leftoverPoll) {
			break
		}
	}
	if err := group.Remove(); err != nil {
		l.opt.Log.Warn().Err(err).Msg("the cgroup of a worker could not be removed")
	}
	if w.confinement != nil {
		l.removeContainer(w)
	}
}

// removeLeftovers cleans up after the workers that have ended while no daemon ran.
func (l *Launcher) removeLeftovers() {
	if l.opt.Cgroups == nil {
		return
	}
	leftovers := map[string]*Confinement{}
	for _, name := range l.opt.Cgroups.Workers() {
		leftovers[name] = nil
	}
	for _, name := range l.containerNames() {
		leftovers[name] = &Confinement{}
	}
	for name, confinement := range leftovers {
		id, invalid := yr.ParseID(name)
		if f, err := readRunFile(l.runPath(id)); invalid == nil && (err != nil || !f.alive()) {
			l.running.Go(func() { l.cleanUp(&worker{spec: Spec{Worker: id}, confinement: confinement}) })
		}
	}
}
