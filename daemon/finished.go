package daemon

import (
	"context"
	"os"

	"golang.org/x/sys/unix"

	"yr/agent/calls"
	"yr/store"
)

const finishedCallsFile = "finished-calls"

// mapFinishedCalls returns the memory in which the agent marks finished calls. The parent keeps it through a crash.
func (d *Daemon) mapFinishedCalls() (memory []byte, err error) {
	file, kept := d.child.File(finishedCallsFile)
	if !kept {
		if file, err = store.NewMemfd(finishedCallsFile, calls.FinishedSize); err != nil {
			return nil, err
		}
		err = d.child.Keep(finishedCallsFile, file)
	}
	defer func() { _ = file.Close() }()
	if err != nil {
		return nil, err
	}
	memory, err = unix.Mmap(int(file.Fd()), 0, calls.FinishedSize, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	if err != nil {
		return nil, os.NewSyscallError("mmap", err)
	}
	d.closers = append(d.closers, closer{finishedCallsFile, func(context.Context) error { return unix.Munmap(memory) }})
	return memory, nil
}
