package guest

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"sync"
	"syscall"
	"time"

	"github.com/creack/pty"
	"golang.org/x/sys/unix"
)

// Child processes, with pipes or a terminal.

const (
	signaled  = 128 // plus a signal's number is the exit code, as in a shell
	lastReads = 64  // of a stream after the exit, since background processes may print forever
)

// children reaps all processes of the sandbox, as process 1 must.
type children struct {
	mu      sync.Mutex
	running map[int]*process
}

type process struct {
	pid      int
	mark     uint64 // see descendants.go
	input    *os.File
	outputs  []*os.File
	terminal bool
	exited   chan struct{} // closed when code is set
	done     chan struct{} // closed when the output has been passed on too
	code     int
}

func (c *children) reap() {
	c.running = map[int]*process{}
	ended := make(chan os.Signal, 1)
	signal.Notify(ended, unix.SIGCHLD)
	go func() {
		for range ended {
			for c.reapOne() {
				continue
			}
		}
	}()
}

func (c *children) reapOne() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	var status unix.WaitStatus
	pid, _ := unix.Wait4(-1, &status, unix.WNOHANG, nil)
	if p := c.running[pid]; p != nil {
		delete(c.running, pid)
		p.code = status.ExitStatus()
		if status.Signaled() {
			p.code = signaled + int(status.Signal())
		}
		close(p.exited)
	}
	return pid > 0
}

// start runs a.Argv in a session of its own.
func (c *children) start(a *arguments, stdout, stderr io.Writer) (*process, error) {
	if len(a.Argv) == 0 {
		return nil, errors.New("there is no command to run")
	}
	if info, err := os.Stat(cmp.Or(a.Cwd, "/")); err != nil || !info.IsDir() {
		return nil, fmt.Errorf("the working directory %s does not exist in the sandbox; create it first", a.Cwd)
	}
	p := &process{mark: newMark(), terminal: a.Terminal != "", exited: make(chan struct{}), done: make(chan struct{})}
	cmd := exec.Command(a.Argv[0], a.Argv[1:]...)
	cmd.Dir, cmd.Env, cmd.SysProcAttr = a.Cwd, os.Environ(), &syscall.SysProcAttr{Setsid: true, Setctty: p.terminal}
	for name, value := range a.Envs {
		cmd.Env = append(cmd.Env, name+"="+value)
	}
	if p.terminal {
		cmd.Env = append(cmd.Env, "TERM="+a.Terminal)
	}
	theirs, err := p.openStreams()
	defer closeFiles(theirs[:]...)
	c.mu.Lock()
	defer c.mu.Unlock()
	if err == nil {
		p.resize(a.Rows, a.Columns)
		cmd.Stdin, cmd.Stdout, cmd.Stderr = theirs[0], theirs[1], theirs[2]
		if a.NoStdin && !p.terminal { // programs such as rg would search an empty pipe instead of the directory
			cmd.Stdin = nil
		}
		cmd.SysProcAttr.Credential = imageUser
		for _, stream := range theirs {
			giveToUser(stream) // so that /dev/stdout can be opened
		}
		markChildren(p.mark)
		err = cmd.Start()
	}
	if errors.Is(err, unix.EAGAIN) {
		err = &codedError{"RESOURCE_EXHAUSTED", "the sandbox has reached its limit of processes; kill some of its commands"}
	}
	if err != nil {
		closeFiles(append(p.outputs, p.input)...)
		return nil, err
	}
	p.pid, c.running[cmd.Process.Pid] = cmd.Process.Pid, p
	_ = cmd.Process.Release()
	_ = os.WriteFile(fmt.Sprintf("/proc/%d/oom_score_adj", p.pid), []byte("1000"), 0) // so that the guest is killed last
	go p.forward(stdout, stderr)
	return p, nil
}

// openStreams returns the child's standard streams.
func (p *process) openStreams() (theirs [3]*os.File, err error) {
	if !p.terminal {
		var errs [3]error
		p.outputs = make([]*os.File, 2)
		theirs[0], p.input, errs[0] = os.Pipe()
		p.outputs[0], theirs[1], errs[1] = os.Pipe()
		p.outputs[1], theirs[2], errs[2] = os.Pipe()
		return theirs, cmp.Or(errs[:]...)
	}
	master, terminal, err := pty.Open()
	if err != nil {
		return theirs, err
	}
	defer master.Close()
	fd, err := unix.FcntlInt(master.Fd(), unix.F_DUPFD_CLOEXEC, 0) // master blocks, and so has no deadlines
	if err == nil {
		err = unix.SetNonblock(fd, true)
		p.input = os.NewFile(uintptr(fd), "terminal")
		p.outputs = []*os.File{p.input}
	}
	return [3]*os.File{terminal, terminal, terminal}, err
}

func closeFiles(files ...*os.File) {
	for _, f := range files {
		_ = f.Close()
	}
}

// forward copies what the process prints until it exits. Later output of its background processes is discarded.
func (p *process) forward(to ...io.Writer) {
	var copying sync.WaitGroup
	for i, from := range p.outputs {
		copying.Go(func() {
			_, _ = io.Copy(to[i], from)
			control(from, func(fd int) {
				data := make([]byte, 16<<10)
				for range lastReads {
					n, _ := unix.Read(fd, data)
					if n <= 0 {
						break
					}
					_, _ = to[i].Write(data[:n])
				}
			})
		})
	}
	<-p.exited
	for _, from := range p.outputs {
		_ = from.SetReadDeadline(time.Now())
	}
	copying.Wait()
	close(p.done)
	_ = p.input.Close()
	for _, from := range p.outputs {
		go func() {
			defer from.Close()
			_ = from.SetReadDeadline(time.Time{})
			_, _ = io.Copy(io.Discard, from)
		}()
	}
}

func control(f *os.File, use func(fd int)) {
	if raw, err := f.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { use(int(fd)) })
	}
}

func (p *process) resize(rows, columns uint16) {
	if p.terminal && rows > 0 {
		control(p.input, func(fd int) { _ = unix.IoctlSetWinsize(fd, unix.TIOCSWINSZ, &unix.Winsize{Row: rows, Col: columns}) })
	}
}

func (p *process) closeInput() {
	if p.terminal {
		_, _ = p.input.WriteString("\x04")
	} else {
		_ = p.input.Close()
	}
}

// kill ends the process's group, which may outlive the process.
func (p *process) kill() { _ = unix.Kill(-p.pid, unix.SIGKILL) }

// await reports whether a channel is closed within the timeout.
func await(done <-chan struct{}, timeout time.Duration) bool {
	if timeout > 0 {
		select {
		case <-done:
		case <-time.After(timeout):
		}
	}
	select {
	case <-done:
		return true
	default:
		return false
	}
}
