package command

// The command's shell, and all processes below it. As process 1, this program adopts and can signal every one of them.

import (
	"errors"
	"fmt"
	"io"
	"os"
	"sync"
	"syscall"
	"time"
)

// drainTimeout bounds the wait for killed processes. A process that has become another user cannot be killed.
const drainTimeout = 3 * time.Second

type process struct {
	status  syscall.WaitStatus // of the shell; set before exited is closed
	exited  chan struct{}
	allGone chan struct{} // closed when no process is left and the output is complete
}

// startShell runs a command. captured gets its error output, and with both also its standard output.
func startShell(command, dir string, captured io.Writer, both bool) (*process, error) {
	null, err := os.Open(os.DevNull)
	if err != nil {
		return nil, err
	}
	defer null.Close()
	read, write, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer write.Close()
	_ = write.Chmod(0o666) // for servers that open /dev/stderr as another user
	files := []*os.File{null, os.Stdout, write}
	if both {
		files[1] = write
	}
	attributes := &os.ProcAttr{Dir: dir, Files: files, Sys: &syscall.SysProcAttr{Setsid: true}}
	shell, err := os.StartProcess("/bin/sh", []string{"/bin/sh", "-c", command}, attributes)
	if err != nil {
		_ = read.Close()
		return nil, fmt.Errorf("the command could not be started: %w; its image must have /bin/sh", err)
	}
	p := &process{exited: make(chan struct{}), allGone: make(chan struct{})}
	go func() {
		var copying sync.WaitGroup
		copying.Go(func() { _, _ = io.Copy(captured, read) })
		p.reap(shell.Pid)
		copying.Wait()
		close(p.allGone)
	}()
	return p, nil
}

func (p *process) reap(shell int) {
	for {
		var status syscall.WaitStatus
		pid, err := syscall.Wait4(-1, &status, 0, nil)
		if errors.Is(err, syscall.ECHILD) {
			return
		}
		if pid == shell {
			p.status, shell = status, 0 // the pid may be used again
			close(p.exited)
		}
	}
}

// end ends all processes. With a grace period, they get SIGTERM first.
func (p *process) end(grace time.Duration) {
	if grace > 0 {
		_ = syscall.Kill(-1, syscall.SIGTERM)
		closedWithin(p.allGone, grace)
	}
	_ = syscall.Kill(-1, syscall.SIGKILL)
	closedWithin(p.allGone, drainTimeout)
}

// exitCode is what a shell would report, once end has returned.
func (p *process) exitCode() int {
	const signaled = 128
	switch {
	case !closedWithin(p.exited, drainTimeout):
		return signaled + int(syscall.SIGKILL)
	case p.status.Signaled():
		return signaled + int(p.status.Signal())
	}
	return p.status.ExitStatus()
}

func closedWithin(c <-chan struct{}, limit time.Duration) bool {
	select {
	case <-c:
		return true
	case <-time.After(limit):
		return false
	}
}

// tail passes output on to the worker's log, and keeps its end.
type tail struct {
	log   io.Writer
	limit int

	mu      sync.Mutex
	kept    []byte
	dropped int64 // the offset of kept in the output
}

func (t *tail) Write(text []byte) (int, error) {
	_, _ = t.log.Write(text)
	t.mu.Lock()
	defer t.mu.Unlock()
	t.kept = append(t.kept, text...)
	t.drop(int64(len(t.kept) - t.limit))
	return len(text), nil
}

func (t *tail) drop(count int64) {
	count = min(max(count, 0), int64(len(t.kept)))
	t.kept, t.dropped = t.kept[count:], t.dropped+count
}

// from forgets the output before an offset, and returns the rest with its offset.
func (t *tail) from(at int64) ([]byte, int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.drop(at - t.dropped)
	return t.kept, t.dropped
}
