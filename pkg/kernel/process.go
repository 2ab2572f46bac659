package kernel

// Waiting for the end of a process, which need not be a child.

import (
	"bytes"
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// Process refers to one process, even after another has got its PID. It is safe for concurrent use.
type Process struct {
	file   *os.File // a pidfd, or before Linux 5.3 the open file /proc/PID/stat
	polled bool     // file is no pidfd
}

// OpenProcess fails with ESRCH if no process has the PID.
func OpenProcess(pid int) (*Process, error) {
	fd, err := unix.PidfdOpen(pid, 0)
	if isRefused(err) {
		return openPolled(pid)
	}
	if err != nil {
		return nil, os.NewSyscallError("pidfd_open", err)
	}
	_ = unix.SetNonblock(fd, true) // the descriptor is valid; PIDFD_NONBLOCK would need Linux 5.10
	return &Process{file: os.NewFile(uintptr(fd), "pidfd")}, nil
}

func openPolled(pid int) (*Process, error) {
	file, err := os.Open(fmt.Sprintf("/proc/%d/stat", pid))
	if err == nil {
		return &Process{file: file, polled: true}, nil
	}
	if errors.Is(unix.Kill(pid, 0), unix.ESRCH) { // a missing file is no proof, because /proc can hide processes
		return nil, unix.ESRCH
	}
	return nil, err
}

// ProcessFromFile takes over a descriptor that File returned, possibly in another process.
func ProcessFromFile(file *os.File) *Process {
	var fs unix.Statfs_t
	if raw, err := file.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { _ = unix.Fstatfs(int(fd), &fs) })
	}
	return &Process{file: file, polled: fs.Type == unix.PROC_SUPER_MAGIC}
}

// File returns the descriptor, which p still owns.
func (p *Process) File() *os.File { return p.file }

// Ended reports whether all threads of the process have exited. It is false after Close.
func (p *Process) Ended() (ended bool) {
	if p.polled {
		ended, _ = p.readState()
	} else if raw, err := p.file.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { ended = isReadable(fd) })
	}
	return ended
}

// Wait blocks until the process has ended, and does not reap it. It fails if Close comes first.
func (p *Process) Wait() error {
	if p.polled {
		return exits.wait(p)
	}
	raw, err := p.file.SyscallConn()
	if err != nil {
		return err
	}
	return raw.Read(isReadable)
}

// Close releases the descriptor and interrupts Wait. The process is not affected.
func (p *Process) Close() error {
	err := p.file.Close()
	if p.polled {
		exits.finish(p)
	}
	return err
}

func isReadable(pidfd uintptr) bool {
	poll := []unix.PollFd{{Fd: int32(pidfd), Events: unix.POLLIN}} //nolint:gosec // a descriptor
	for {
		n, err := unix.Poll(poll, 0)
		if !errors.Is(err, unix.EINTR) {
			return n > 0
		}
	}
}

// readState reads from /proc whether the process has ended. A main thread can be a zombie while other threads run.
func (p *Process) readState() (ended, closed bool) {
	const state, threads = 0, 17 // fields after the command's name, which can contain any character
	var buffer [512]byte
	n, err := p.file.ReadAt(buffer[:], 0)
	fields := bytes.Fields(buffer[bytes.LastIndexByte(buffer[:n], ')')+1 : n])
	zombie := len(fields) > threads && string(fields[state]) == "Z" && string(fields[threads]) == "1"
	return zombie || errors.Is(err, unix.ESRCH), errors.Is(err, os.ErrClosed)
}
