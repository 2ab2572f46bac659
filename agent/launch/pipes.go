package launch

// The output of a contained worker goes through named pipes. Programs open /dev/stdout again by name, and would truncate
// a log file. The container holds both ends of each pipe, so its output waits there while the daemon restarts.

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"yr/pkg/userns"
)

// maxPipeBytes is the most that a pipe can hold, by the kernel's default limit.
const maxPipeBytes = 1 << 20

var outputStreams = [2]string{"out", "err"}

// openOutput returns the standard output and error of a new container. A sandbox's commands have pipes of their own.
func (l *Launcher) openOutput(w *worker) (stdout, stderr *os.File, err error) {
	if w.confinement.Sandbox && !userns.Rootless() { // the runtime gives these files to the container's user
		return openLog(w.order.Out), openLog(w.order.Err), nil
	}
	stdout, err = makePipe(filepath.Join(l.containerDir(w), outputStreams[0]))
	if err == nil {
		stderr, err = makePipe(filepath.Join(l.containerDir(w), outputStreams[1]))
	}
	if err == nil {
		err = l.copyOutput(w)
	}
	return stdout, stderr, err
}

func makePipe(path string) (*os.File, error) {
	// The runtime gives the pipe to the container's user, and a restarted daemon must still open it. Its directory is private.
	if err := errors.Join(unix.Mkfifo(path, 0), unix.Chmod(path, 0o666)); err != nil {
		return nil, err
	}
	fd, err := unix.Open(path, unix.O_RDWR|unix.O_CLOEXEC, 0) // os.OpenFile would make it non-blocking
	if err != nil {
		return nil, err
	}
	return os.NewFile(uintptr(fd), path), nil
}

// copyOutput appends the pipes of a new or adopted container to its logs, until finishOutput.
func (l *Launcher) copyOutput(w *worker) error {
	for _, stream := range outputStreams {
		pipe, err := os.OpenFile(filepath.Join(l.containerDir(w), stream), os.O_RDWR, 0)
		if errors.Is(err, fs.ErrNotExist) { // the container writes to its logs itself
			continue
		}
		if err != nil {
			return err
		}
		w.stopCopying = append(w.stopCopying, copyPipe(pipe, openLog(l.logPath(w.spec.Worker)+"."+stream)))
	}
	return nil
}

// finishOutput returns when the logs have all that an ended container has written.
func (w *worker) finishOutput() {
	for _, stop := range w.stopCopying {
		stop()
	}
	w.stopCopying = nil
}

// copyPipe takes both files. It drops what a full disk refuses, so that the container does not block.
func copyPipe(pipe, log *os.File) (stop func()) {
	buffer := make([]byte, 16<<10)
	var copying sync.WaitGroup
	copying.Go(func() {
		for n, err := pipe.Read(buffer); err == nil; n, err = pipe.Read(buffer) {
			_, _ = log.Write(buffer[:n])
		}
	})
	return func() {
		defer pipe.Close()
		defer log.Close()
		_ = pipe.SetReadDeadline(time.Now())
		copying.Wait()
		raw, _ := pipe.SyscallConn() // fails only for a nil file
		_ = raw.Control(func(fd uintptr) {
			for range maxPipeBytes / len(buffer) {
				n, _ := unix.Read(int(fd), buffer)
				if n <= 0 {
					return
				}
				_, _ = log.Write(buffer[:n])
			}
		})
	}
}
