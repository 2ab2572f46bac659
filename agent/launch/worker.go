package launch

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"syscall"

	"golang.org/x/sys/unix"

	"yr/agent/launch/cgroup"
	"yr/agent/launch/language"
	"yr/agent/launch/layer"
	"yr/pkg/kernel"
	"yr/pkg/session"
	"yr/pkg/yr"
)

// Exit says how a worker ended.
type Exit struct {
	Worker  yr.ID
	PID     int
	Code    int            // exit code, -1 if a signal ended it or Unknown
	Signal  syscall.Signal // 0 if it exited by itself
	Unknown bool           // an adopted worker: its status went to another process
	Text    string         // "exit code 3", "killed by SIGKILL"
	Detail  yr.Detail      // none if the status is unknown, or if the launcher ended the worker for exceeding a limit

	StartError error // why the worker cannot run on this node; valid only if it never connected
}

// A worker is a process that hosts user code, or will. Launcher.mu guards it;
// process is closed by the goroutine that watches it.
type worker struct {
	uploads  []string // the unpacked uploads that it uses
	spec     Spec
	account  *account // the node's own if it is contained or adopted
	order    language.Order
	template *template          // nil if it is a program of its own, adopted, or while what it needs is being made
	cancel   context.CancelFunc // of making that; nil: nothing is being made
	pid      int                // 0 until it is forked
	process  *kernel.Process
	killed   bool      // by us: no out-of-memory killer is suspected
	enrol    sync.Once // in the roll, before it has a process
	why      string    // it was killed, for its exit
	unpacked string    // the directory of its package, if it has one
	source   string    // the directory of it that pip installed from, if that is another
	again    bool      // a template died with its order unread

	recorded chan struct{} // closed when its run file is written, or will never be; nil if adopted

	limits  cgroup.Limits
	grouped chan struct{} // closed when it is in its cgroup, or will never be; nil if adopted

	groupMu      sync.Mutex // orders changes of the cgroup before its removal
	groupRemoved bool
	confinement  *Confinement // nil for a plain process
	layer        *layer.Layer // of the container
	packages     *os.File     // Confinement.Packages, locked
	stopServing  func()       // closes its container's sockets
	stopCopying  []func()     // for each pipe of its container's output

	addedMemory atomic.Int64 // the yr.Milli that it reserves beyond spec.Need; see SetMemory
	unseparated yr.Tenant    // its tenant, if it has the node's account; see unseparated.go
}

// open gets hold of the process: the descriptor stays true when the pid is used again.
func (w *worker) open() (err error) {
	w.process, err = kernel.OpenProcess(w.pid)
	return err
}

func (w *worker) release() { _ = w.process.Close() }

// kill ends the worker and all that it started. The pid cannot be another
// process's: we reap it, or (adopted) its descriptor tells that it has not ended.
func (w *worker) kill() {
	if w.template == nil && (w.process == nil || w.process.Ended()) {
		return
	}
	killGroup(w.pid)
}

// killGroup kills the process group pid, and the process itself in case it has not made its group yet.
func killGroup(pid int) {
	_ = unix.Kill(-pid, unix.SIGKILL)
	_ = unix.Kill(pid, unix.SIGKILL)
}

// enter makes the forked workers of a batch known: pids are those of the first
// ones, err is why the others have none.
func (l *Launcher) enter(batch []*worker, pids []int, err error) {
	began := make([]error, len(batch))
	l.mu.Lock()
	l.unnamed -= len(batch)
	for i, w := range batch {
		switch {
		case i >= len(pids):
			began[i] = err
		default:
			w.pid = pids[i]
			began[i] = w.open()
		}
		if began[i] != nil {
			delete(l.workers, w.spec.Worker)
			l.running.Go(func() { l.dirs.release(w.spec.Worker) })
			continue
		}
		l.admit(w)
		if w.killed || l.closed {
			w.kill()
		}
	}
	l.mu.Unlock()
	for i, w := range batch {
		l.announce(w, began[i])
	}
}

// announce tells how a start went, then watches what has started.
func (l *Launcher) announce(w *worker, err error) {
	if err == nil {
		if err := l.writeRunFile(w); err != nil {
			l.opt.Log.Warn().Err(err).Msg("a restarted daemon will not find this worker")
		}
		close(w.recorded)
		// After the run file, without which it would be taken for one that has ended.
		e := session.RollEntry{Worker: w.spec.Worker.String(), PID: w.pid, Class: w.spec.Class}
		if err := session.AddToRoll(l.opt.LogDir, string(w.spec.Job), e); err != nil {
			l.opt.Log.Warn().Err(err).Msg("drivers will not see what this worker prints")
		}
		l.opt.OnStarted(w.spec.Worker, w.pid, nil)
		l.running.Go(func() {
			l.enterGroup(w)
			l.watch(w)
		})
		return
	}
	close(w.recorded)
	close(w.grouped)
	l.removeRunFile(w.spec.Worker)
	if w.pid != 0 { // forked, but no descriptor left to watch it with; the sweep reaps it
		killGroup(w.pid)
		l.cleanUp(w)
		err = yr.E("watch worker", yr.ResourceNotEnough, "%v; raise the limit of open files (ulimit -n)", err)
	}
	l.opt.OnStarted(w.spec.Worker, 0, w.onNode(err))
}

// watch waits for the end of w, kills what it left behind in its group, and tells.
func (l *Launcher) watch(w *worker) {
	_ = w.process.Wait() // only this goroutine closes it
	l.mu.Lock()
	killed := w.killed || l.closed
	_ = unix.Kill(-w.pid, unix.SIGKILL) // its pid names this group until the next line reaps it
	exit := reap(w.pid)
	delete(l.workers, w.spec.Worker)
	delete(l.byPID, w.pid)
	w.release()
	l.mu.Unlock()

	w.finishOutput()
	exit.Worker = w.spec.Worker
	if moved := l.oom.moved(); moved && exit.Signal == unix.SIGKILL && !killed {
		exit.Text += " (possibly the kernel's out-of-memory killer)"
	}
	exit.StartError = w.importError(exit.Code)
	if w.order.QuoteOutput && !killed {
		exit.Text += lastOutput(&w.order)
	}
	why := w.why
	if why == "" && !killed {
		why = l.exceededLimit(w, &exit)
	}
	if why != "" {
		exit.Text, exit.Detail = why, yr.NoDetail
	}
	l.giveLastingAfter(w)
	l.removeRunFile(w.spec.Worker)
	l.opt.OnExit(exit)
	l.dirs.release(w.spec.Worker)
	l.cleanUp(w)
}

// reap collects the status of an ended process; it is unknown if pid is not our child.
func reap(pid int) Exit {
	var status unix.WaitStatus
	for {
		got, err := unix.Wait4(pid, &status, unix.WNOHANG, nil)
		if errors.Is(err, unix.EINTR) {
			continue
		}
		if err != nil || got != pid {
			return Exit{PID: pid, Code: -1, Unknown: true, Text: "ended (its status is not known: the daemon was restarted)"}
		}
		break
	}
	exit := Exit{PID: pid, Code: status.ExitStatus(), Text: exitText(syscall.WaitStatus(status)), Detail: yr.ProcessExited}
	if status.Signaled() {
		exit.Code, exit.Signal, exit.Detail = -1, status.Signal(), yr.ProcessKilled
	}
	return exit
}

func exitText(status syscall.WaitStatus) string {
	if status.Signaled() {
		return "killed by " + unix.SignalName(status.Signal())
	}
	return fmt.Sprintf("exit code %d", status.ExitStatus())
}
