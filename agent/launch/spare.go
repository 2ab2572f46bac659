package launch

import (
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
	"yr/pkg/retry"
	"yr/pkg/yr"
)

// Workers of a language.Ahead: processes that are started before anybody asks for them.

const (
	sparesOfAKind = 2
	maxSpares     = 4 // the oldest makes room
	idleSpare     = 2 * time.Minute
	refillDelay   = 20 * time.Millisecond // the worker that took one has the cores first
)

// spareKind is what interchangeable spares have in common.
type spareKind struct {
	language.Program
	dir string
}

func (k *spareKind) key() string { return fmt.Sprintf("%q %q %q", k.Command, k.Env, k.dir) }

// A spare waits for its order. It belongs to whoever takes it out of Launcher.spares.
type spare struct {
	key    string
	cmd    *exec.Cmd
	orders *os.File      // its standard input
	log    string        // name of its output without .out and .err, until that is a worker's
	taken  chan struct{} // closed when it leaves the list
}

// startAhead makes a spare the worker w, or a new process if there is none, and then replaces it.
func (l *Launcher) startAhead(speaks language.Ahead, w *worker) {
	program, err := speaks.Program(l.ctx, &w.spec, &w.order)
	kind := &spareKind{program, workingDir(&w.order)}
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

// assignSpare gives the order to the oldest spare of a kind that still lives; nil: there is none.
func (l *Launcher) assignSpare(key string, o *language.Order) *spare {
	for {
		s := l.takeSpare(func(s *spare) bool { return s.key == key })
		if s == nil || s.inPlace() && s.assign(o, l.opt.StartTimeout) == nil {
			return s
		}
		l.endSpare(s)
	}
}

// takeSpare removes the oldest that fits; fits is called with l.mu held.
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

// keepSpare starts one unless there are enough, and ends it if nobody takes it.
func (l *Launcher) keepSpare(kind *spareKind) {
	if !retry.Sleep(l.ctx, refillDelay) {
		return
	}
	s := l.addSpare(kind)
	if s == nil {
		return
	}
	l.endSpare(l.takeSpare(func(*spare) bool { return len(l.spares) > maxSpares }))
	select {
	case <-s.taken:
	case <-time.After(idleSpare):
	case <-l.ctx.Done():
	}
	l.endSpare(l.takeSpare(func(other *spare) bool { return other == s }))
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
		return nil // the next worker meets the same error, and has callers to tell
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
	cmd.Env, cmd.Dir, cmd.Stdin = language.FormatEnv(language.Overlay(l.env, kind.Env)), kind.dir, theirs
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	s := &spare{key: kind.key(), cmd: cmd, orders: ours, log: filepath.Join(l.opt.LogDir, ".spare-"+rand.Text()), taken: make(chan struct{})}
	if out := openLog(s.log + ".out"); out != nil {
		defer out.Close()
		cmd.Stdout = out
	}
	if errs := openLog(s.log + ".err"); errs != nil {
		defer errs.Close()
		cmd.Stderr = errs
	}
	if err := l.begin(cmd); err != nil {
		s.discard()
		return nil, yr.E("start worker", yr.UserCodeLoad, "%s: %s", kind.Command[0], reason(err))
	}
	preferForOOM(cmd.Process.Pid)
	return s, nil
}

// endSpare kills and reaps one that was taken; nil is ignored.
func (l *Launcher) endSpare(s *spare) {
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

// inPlace reports whether it lives, in a directory that was not removed and made anew meanwhile.
func (s *spare) inPlace() bool {
	has, _ := os.Stat(filepath.Join("/proc", strconv.Itoa(s.cmd.Process.Pid), "cwd"))
	wants, _ := os.Stat(s.cmd.Dir)
	return os.SameFile(has, wants)
}

// assign makes it a worker. Its output is renamed, so the worker's log has what it said while it started.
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
