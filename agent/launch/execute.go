package launch

import (
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"syscall"

	"yr/agent/launch/language"
	"yr/pkg/yr"
)

// Workers that are programs of their own, for languages without a template.

// What such a program finds in its environment: with these it says HELLO as the worker.
const (
	socketVariable = "YR_AGENT_SOCKET"
	workerVariable = "YR_WORKER_ID"
	tokenVariable  = "YR_WORKER_TOKEN" //nolint:gosec // its name
)

// oomScore is the highest there is, so that workers are killed first when memory runs out.
// The daemon's own can be 999: the kubelet gives that to a Burstable pod with a small request.
const oomScore = "1000"

// execute starts the program that is the worker w. It takes the packages that w keeps in use.
func (l *Launcher) execute(w *worker, packages *os.File) {
	cmd := w.account.command(&w.order)
	if packages != nil {
		defer packages.Close()
		cmd.ExtraFiles = []*os.File{packages}
	}
	if out := openLog(w.order.Out); out != nil {
		defer out.Close()
		cmd.Stdout = out
	}
	if errs := openLog(w.order.Err); errs != nil {
		defer errs.Close()
		cmd.Stderr = errs
	}
	l.mu.Lock()
	l.unnamed++ // until enter, the sweep leaves every dead child alone
	l.mu.Unlock()
	if err := w.account.view.Load().Start(cmd, cmd.Start); err != nil {
		err = yr.E("start worker", yr.UserCodeLoad, "%s: %s", w.order.Command[0], reason(err))
		l.enter([]*worker{w}, nil, w.account.explain(err))
		return
	}
	pid := cmd.Process.Pid
	_ = cmd.Process.Release() // watch reaps it
	preferForOOM(pid)
	l.enter([]*worker{w}, []int{pid}, nil)
}

// command is how a program is started that is told o.
func (a *account) command(o *language.Order) *exec.Cmd {
	cmd := exec.Command(o.Command[0], o.Command[1:]...)
	cmd.Env = language.FormatEnv(language.Overlay(a.env, variables(o)))
	cmd.Dir = a.workingDir(o)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // a group of its own: it is killed with all its children
	return cmd
}

// variables are what a program is told beside those that it inherits.
func variables(o *language.Order) map[string]string {
	return language.Overlay(o.Env, map[string]string{socketVariable: o.Socket, workerVariable: o.Worker, tokenVariable: o.Token})
}

func (a *account) workingDir(o *language.Order) string {
	if a.hasFolder(o.Dir) {
		return o.Dir
	}
	return o.FallbackDir
}

func preferForOOM(pid int) {
	_ = os.WriteFile(filepath.Join("/proc", strconv.Itoa(pid), "oom_score_adj"), []byte(oomScore), 0)
}

// openLog opens a worker's log. A full disk must not keep work from running: nil is the null device.
func openLog(path string) *os.File {
	f, err := os.OpenFile(path, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return nil
	}
	return f
}
