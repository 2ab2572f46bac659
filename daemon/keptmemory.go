package daemon

import (
	"context"
	"os"

	"golang.org/x/sys/unix"

	"yr/store"
)

// mapKeptMemory returns memory that is zero at first, and that the parent keeps through a crash of the daemon.
func (d *Daemon) mapKeptMemory(name string, size int) (memory []byte, err error) {
	file, kept := d.child.File(name)
	if !kept {
		if file, err = store.NewMemfd(name, uint64(size)); err != nil { //nolint:gosec // a positive constant
			return nil, err
		}
		err = d.child.Keep(name, file)
	}
	defer func() { _ = file.Close() }()
	if err != nil {
		return nil, err
	}
	memory, err = unix.Mmap(int(file.Fd()), 0, size, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	if err != nil {
		return nil, os.NewSyscallError("mmap", err)
	}
	d.closers = append(d.closers, closer{name, func(context.Context) error { return unix.Munmap(memory) }})
	return memory, nil
}
