package yr

import (
	"os"
	"sync/atomic"
	"unsafe"

	"golang.org/x/sys/unix"
)

// newProgressPage makes the shared memory from which the daemon learns, even after the worker's death, which tasks
// were started. There is no file under gVisor, which exports no memory.
func newProgressPage() (*os.File, *atomic.Uint64, error) {
	const size = 4096
	if os.Getenv("YR_CONTAINER_RUNTIME") == "runsc" {
		return nil, new(atomic.Uint64), nil
	}
	fd, err := unix.MemfdCreate("yr-progress", unix.MFD_CLOEXEC)
	if err != nil {
		return nil, nil, err
	}
	if err := unix.Ftruncate(fd, size); err != nil {
		return nil, nil, err
	}
	page, err := unix.Mmap(fd, 0, size, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	if err != nil {
		return nil, nil, err
	}
	return os.NewFile(uintptr(fd), "progress page"), (*atomic.Uint64)(unsafe.Pointer(&page[0])), nil
}
