package launch

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"yr/agent/launch/language"
	"yr/agent/launch/protect"
	"yr/pkg/retry"
	"yr/pkg/yr"
)

// Workers of a language.Ahead: processes that are started before anybody asks for them.

const (
	sparesOfAKind = 2
	maxSpares     = 4 // the oldest spare is evicted
	idleSpare     = 2 * time.Minute
	refillDelay   = 20 * time.Millisecond // lets the new worker start first
)

// spareKind is what interchangeable spares have in common.
type spareKind struct {
	language.Program
	dir     string
	account *account
	view    *protect.View
}

func (k *spareKind) key() string {
	return fmt.Sprintf("%q %q %q %q %p", k.Command, k.Env, k.dir, k.account.tenant, k.view)
}

// A spare waits for its order. The goroutine that removes it from Launcher.spares owns it.
type spare struct {
	key     string
	account *account
	cmd     *exec.Cmd
	orders  *os.File      // its standard input
	log     string        // path of its logs without .out and .err, until it becomes a worker
	taken   chan struct{} // closed when it leaves the list
}

// startAhead starts w from a spare, or from a new process, and then refills the spares.
func (l *Launcher) startAhead(lang language.Ahead, w *worker) {
	kind := &spareKind{dir: w.account.workingDir(&w.order), account: w.account, view: w.account.view.Load()}
	err := w.account.explain(kind.view.Do(func() (err error) {
		kind.Program, err = lang.Program(l.ctx, &w.spec, &w.order)
		return err
	}))
	var s *spare
	refill := sparesOfAKind
	if err == nil {
		if s = l.assignSpare(kind.key(), &w.order); s == nil {
			refill = 1 // this kind may never be asked for again
			if s, err = l.newSpare(kind); err == nil {
				_ = s.assign(&w.order, l.opt.StartTimeout) // if it has died, its exit says why
			}
		}
	}
	if s != nil {
		l.relinkLogs(w)
	}
	var pids []int
	l.mu.Lock()
	l.unnamed++ // until enter
	if s != nil {
		pids = []int{s.cmd.Process.Pid}
		delete(l.pids, pids[0])
		_ = s.cmd.Process.Release() // watch reaps it
	}
	l.mu.Unlock()
	l.enter([]*worker{w}, pids, err)
	if err == nil {
		for range refill {
			l.running.Go(func() { l.keepSpare(kind) })
		}
	}
}

// assignSpare gives the order to the oldest live spare of a kind. It returns nil if there is none.
func (l *Launcher) assignSpare(key string, o *language.Order) *spare {
	for {
		s := l.takeSpare(func(s *spare) bool { return s.key == key })
		if s == nil || s.isUsable() && s.assign(o, l.opt.StartTimeout) == nil {
			return s
		}
		l.stopSpare(s)
	}
}

// takeSpare removes the oldest matching spare; fits is called with l.mu held.
func (l *Launcher) takeSpare(fits func(*spare) bool) *spare {
	l.mu.Lock()
	defer l.mu.Unlock()
	i := slices.IndexFunc(l.spares, fits)
	if i < 0 {
		return nil
	}
	s := l.spares[i]
	l.spares = slices.Delete(l.spares, i, i+1)
	close(s.taken)
	return s
}

// keepSpare starts a spare unless there are enough, and stops it if it stays unused.
func (l *Launcher) keepSpare(kind *spareKind) {
	if !retry.Sleep(l.ctx, refillDelay) {
		return
	}
	s := l.addSpare(kind)
	if s == nil {
		return
	}
	l.stopSpare(l.takeSpare(func(*spare) bool { return len(l.spares) > maxSpares }))
	select {
	case <-s.taken:
	case <-time.After(idleSpare):
	case <-l.ctx.Done():
	}
	l.stopSpare(l.takeSpare(func(other *spare) bool { return other == s }))
}

func (l *Launcher) addSpare(kind *spareKind) *spare {
	l.refilling.Lock()
	defer l.refilling.Unlock()
	key, have := kind.key(), 0
	l.mu.Lock()
	for _, s := range l.spares {
		if s.key == key {
			have++
		}
	}
	l.mu.Unlock()
	if have >= sparesOfAKind {
		return nil
	}
	s, err := l.newSpare(kind)
	if err != nil {
		return nil // the next worker reports the same error to its callers
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.spares = append(l.spares, s)
	return s
}

func (l *Launcher) newSpare(kind *spareKind) (*spare, error) {
	theirs, ours, err := os.Pipe()
	if err != nil {
		return nil, yr.Wrap("start worker", yr.ResourceNotEnough, err)
	}
	defer theirs.Close()
	cmd := exec.Command(kind.Command[0], slices.Concat(kind.Hints, kind.Command[1:])...)
	cmd.Env, cmd.Dir, cmd.Stdin = language.FormatEnv(language.Overlay(kind.account.env, kind.Env)), kind.dir, theirs
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	s := &spare{key: kind.key(), account: kind.account, cmd: cmd, orders: ours, taken: make(chan struct{})}
	s.log = filepath.Join(cmp.Or(kind.account.folders.logs, l.opt.LogDir), ".spare-"+rand.Text())
	if out := openLog(s.log + ".out"); out != nil {
		defer out.Close()
		cmd.Stdout = out
	}
	if errs := openLog(s.log + ".err"); errs != nil {
		defer errs.Close()
		cmd.Stderr = errs
	}
	if err := kind.view.Start(cmd, func() error { return l.begin(cmd) }); err != nil {
		s.discard()
		return nil, yr.E("start worker", yr.UserCodeLoad, "%s: %s", kind.Command[0], reason(err))
	}
	preferForOOM(cmd.Process.Pid)
	return s, nil
}

// stopSpare kills and reaps a spare that has left the list; nil is ignored.
func (l *Launcher) stopSpare(s *spare) {
	if s == nil {
		return
	}
	killGroup(s.cmd.Process.Pid)
	_ = s.cmd.Wait()
	s.discard()
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.pids, s.cmd.Process.Pid)
}

// isUsable reports whether the spare is alive and its working directory has not been replaced.
func (s *spare) isUsable() bool {
	has, _ := os.Stat(filepath.Join("/proc", strconv.Itoa(s.cmd.Process.Pid), "cwd"))
	wants, _ := os.Stat(s.cmd.Dir)
	return os.SameFile(has, wants)
}

// assign turns the spare into a worker. Its logs are renamed, so the worker's logs include the startup output.
func (s *spare) assign(o *language.Order, limit time.Duration) error {
	defer s.orders.Close()
	_ = os.Rename(s.log+".out", o.Out)
	_ = os.Rename(s.log+".err", o.Err)
	_ = s.orders.SetWriteDeadline(time.Now().Add(limit))
	_, err := s.orders.WriteString(strings.Join(language.FormatEnv(variables(o)), "\x00") + "\x00")
	return err
}

func (s *spare) discard() {
	_ = s.orders.Close()
	_ = os.Remove(s.log + ".out")
	_ = os.Remove(s.log + ".err")
}
