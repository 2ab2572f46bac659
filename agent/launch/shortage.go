package launch

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"yr/agent/launch/memory"
)

// Measures the workers' memory, and kills a worker when the node is low on memory.

const (
	rescanInterval = 250 * time.Millisecond // while memory is low and no worker exceeds its reservation
	reclaimTimeout = 2 * time.Second        // the longest wait for a killed worker to free its memory
	warnInterval   = time.Minute            // between two warnings of a shortage that no worker has caused
)

// MemoryUsed measures the workers that run, in MB. It takes about a millisecond for each.
func (l *Launcher) MemoryUsed() map[string]float64 {
	workers, families := l.families()
	used := make(map[string]float64, len(workers))
	for pid, w := range workers {
		used[w.spec.Worker.String()] = float64(families[pid].Used()*10/memory.MB) / 10
	}
	return used
}

func (l *Launcher) families() (map[int]*worker, map[int]memory.Family) {
	l.mu.Lock()
	workers := maps.Clone(l.byPID)
	l.mu.Unlock()
	return workers, memory.Families(slices.Collect(maps.Keys(workers)))
}

// watchMemory polls the node's memory while there are workers, and measures the workers only when it is low.
func (l *Launcher) watchMemory() {
	var pace memory.Pace
	for {
		l.mu.Lock()
		none := len(l.byPID) == 0
		l.mu.Unlock()
		var again <-chan time.Time
		var first <-chan struct{}
		if none {
			first = l.entered
		} else {
			again = time.After(l.checkMemory(&pace))
		}
		select {
		case <-l.ctx.Done():
			return
		case <-first:
		case <-again:
		}
	}
}

// admit registers a running worker. l.mu is held.
func (l *Launcher) admit(w *worker) {
	l.byPID[w.pid] = w
	if w.confinement != nil && !l.closed {
		l.containerWatch.Do(func() { l.running.Go(l.watchContainerDisks) })
	}
	select {
	case l.entered <- struct{}{}:
	default:
	}
}

// checkMemory kills a worker if necessary, and returns the time until the next check.
func (l *Launcher) checkMemory(pace *memory.Pace) time.Duration {
	if node := l.opt.Memory(); !node.Short() {
		return pace.Next(node)
	}
	workers, families := l.families()
	var suspects []memory.Worker
	for pid, w := range workers {
		s := memory.Worker{PID: pid, Used: families[pid].Resident(), Reserved: uint64(w.reservedMemory() * memory.MB)}
		if s.Over() > 0 {
			s.Used = families[pid].Used()
			suspects = append(suspects, s)
		}
	}
	node := l.opt.Memory() // it may have changed during the measurement
	chosen, ok := memory.Choose(node, suspects)
	if !ok {
		if node.Short() && time.Since(l.warnedOfShortage) >= warnInterval {
			l.warnedOfShortage = time.Now()
			l.opt.Log.Warn().Uint64("free_mb", node.Free/memory.MB).Uint64("total_mb", node.Total/memory.MB).
				Msg("memory is short although no worker exceeds its reservation, so the kernel may kill a process; shared memory counts too, so lower values.memory_num")
		}
		return rescanInterval
	}
	l.killForMemory(workers[chosen.PID], families[chosen.PID], memory.Why(node, chosen))
	return 0
}

// killForMemory returns when the memory is back, so that no second worker ends for the same shortage.
func (l *Launcher) killForMemory(w *worker, family memory.Family, why string) {
	l.mu.Lock()
	runs := l.byPID[w.pid] == w
	if runs {
		w.why, w.killed = why, true
		w.kill()
		// It may have left the group. The others may be there to tidy up, as the guard of a job is.
		largest := slices.MaxFunc(family, func(a, b memory.Process) int { return cmp.Compare(a.Resident, b.Resident) })
		_ = unix.Kill(largest.PID, unix.SIGKILL)
	}
	l.mu.Unlock()
	if !runs {
		return
	}
	l.opt.Log.Warn().Stringer("worker", w.spec.Worker).Str("why", why).Msg("a worker was ended")
	for end := time.Now().Add(reclaimTimeout); l.opt.Memory().Short() && !family.Gone() && time.Now().Before(end); {
		time.Sleep(5 * time.Millisecond)
	}
}
