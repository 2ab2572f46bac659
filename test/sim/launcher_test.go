package sim

import (
	"cmp"
	"context"
	"sync/atomic"
	"time"

	"yr/agent/launch"
	"yr/pkg/packages"
	"yr/pkg/yr"
)

// launcher starts simulated workers for one daemon. It implements daemon.Launcher.
type launcher struct {
	child
	node    *node
	options launch.Options
}

var lastPID atomic.Int32

func (l *launcher) Start(spec launch.Spec) {
	if l.daemon.ended() {
		go l.options.OnStarted(spec.Worker, 0, yr.E("start worker", yr.Finalized, "the daemon has ended"))
		return
	}
	socket, err := l.options.SocketOf(spec.Tenant)
	check(err)
	w := &worker{
		process: l.parent.spawn(l.parent.ctx), node: l.node, spec: spec, pid: int(lastPID.Add(1)),
		socket: cmp.Or(socket, l.options.Socket),
	}
	l.parent.mu.Lock()
	l.parent.workers[spec.Worker] = w
	l.parent.mu.Unlock()
	go func() {
		sleep(l.daemon.ctx, time.Millisecond)
		err := l.unpack(w)
		_ = l.daemon.awaitRunning() // a dead daemon is told too, so that it closes quickly
		if err != nil {
			l.failStart(w, err)
			return
		}
		l.options.OnStarted(spec.Worker, w.pid, nil)
		go w.run()
		l.watch(w)
	}()
}

// failStart reports a worker whose process has never run.
func (l *launcher) failStart(w *worker, cause error) {
	l.parent.mu.Lock()
	delete(l.parent.workers, w.spec.Worker)
	l.parent.mu.Unlock()
	w.end()
	l.node.cluster.tracef("a worker of %s has not started: %v", w.spec.Class, cause)
	l.options.OnStarted(w.spec.Worker, 0, cause)
}

// unpack makes the node's copy of a worker's package. Only a full disk or an outage of the records may prevent that.
func (l *launcher) unpack(w *worker) error {
	env, err := launch.ParseRuntimeEnv(w.spec.RuntimeEnv)
	check(err)
	if !packages.IsStored(env.WorkingDir) {
		return nil
	}
	began := time.Now()
	dir, err := l.options.Unpack(l.daemon.ctx, w.spec.Tenant, env.WorkingDir, packages.Owner{Job: env.CopyFor})
	if yr.CodeOf(err) == yr.DiskFull && l.node.disk.nearlyFull.Load()+l.node.disk.full.Load() > 0 {
		return err
	}
	if yr.CodeOf(err) == yr.Communication && l.node.cluster.anyDisturbedSince(began) {
		return err
	}
	if err != nil && !l.daemon.ended() {
		l.node.cluster.violationf("a worker of %s has no code: %v", w.spec.Class, err)
	}
	l.parent.mu.Lock()
	defer l.parent.mu.Unlock()
	w.unpacked = dir
	return nil
}

func (l *launcher) Unpacked() (dirs []string) {
	l.parent.mu.Lock()
	defer l.parent.mu.Unlock()
	for _, w := range l.parent.workers {
		dirs = append(dirs, w.unpacked)
	}
	return dirs
}

// watch reports the end of a worker. To a dead daemon all workers have ended.
func (l *launcher) watch(w *worker) {
	select {
	case <-w.ctx.Done():
	case <-l.daemon.ctx.Done():
	}
	if l.daemon.awaitRunning() == nil {
		l.parent.mu.Lock()
		delete(l.parent.workers, w.spec.Worker)
		l.parent.mu.Unlock()
	}
	l.options.OnExit(launch.Exit{Worker: w.spec.Worker, PID: w.pid, Code: 1, Text: "exit code 1"})
}

func (l *launcher) find(id yr.ID) *worker {
	l.parent.mu.Lock()
	defer l.parent.mu.Unlock()
	return l.parent.workers[id]
}

func (l *launcher) Kill(id yr.ID) {
	go func() {
		if w := l.find(id); w != nil && l.daemon.awaitRunning() == nil {
			w.end()
			w.setPaused(false) // or the daemon would not see the end of the connection
		}
	}()
}

func (l *launcher) SetPaused(id yr.ID, paused bool) bool {
	w := l.find(id)
	if w != nil && !l.daemon.ended() {
		w.setPaused(paused)
	}
	return w != nil
}

// AwaitRunFile does not wait, because the parent knows a worker before it runs.
func (l *launcher) AwaitRunFile(yr.ID) {}

func (l *launcher) Survivors() (all []launch.Survivor) {
	l.parent.mu.Lock()
	defer l.parent.mu.Unlock()
	for id, w := range l.parent.workers {
		if !w.ended() {
			all = append(all, launch.Survivor{Worker: id, PID: w.pid, Job: w.spec.Job, Note: w.spec.Note})
		}
	}
	return all
}

func (l *launcher) Adopt(id yr.ID, _ int) error {
	go l.watch(l.find(id))
	return nil
}

func (*launcher) Open(context.Context) error                                      { return nil }
func (*launcher) Close(context.Context) error                                     { return nil }
func (*launcher) Warm(yr.Tenant, string, string, map[string]string)               {}
func (*launcher) ApplyWeight(yr.ID)                                               {}
func (*launcher) Knows(string) error                                              { return nil }
func (*launcher) Match(context.Context, yr.Tenant, string, string, string) string { return "" }
func (*launcher) MemoryUsed() map[string]float64                                  { return nil }
