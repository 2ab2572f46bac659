package ownerfs

// File locks, which the server takes on the real files so that they also hold outside the mount.
//
// A lock of fcntl belongs to its lock owner, which is a process, or an open file with F_OFD_SETLK. The server opens the
// file once more for each owner, and takes the owner's locks on that open file description. The kernel then merges,
// splits and compares the ranges. A lock of flock belongs to the open file, so the library handles it.
//
// The kernel names no process for such locks, and finds no deadlock among them. So the server keeps the ranges too.

import (
	"context"
	"math"
	"strconv"
	"sync"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"
)

const lockPollInterval = 10 * time.Millisecond

var unlockAll = fuse.FileLock{Typ: unix.F_UNLCK, End: math.MaxInt64}

// lockTable has the locks of one file.
type lockTable struct {
	procFDs int        // the server's open /proc/self/fd, through which a renamed or deleted file can still be opened
	waits   *lockWaits // of the whole mount

	mu     sync.Mutex
	owners map[uint64]lockOwner // by the kernel's ID of the owner
}

type lockOwner struct {
	description *fs.LoopbackFile // holds the owner's locks until it is closed
	lastHandle  fs.FileHandle    // the open file of the owner's last request
	held        lockRanges
}

// Flush ends a process's locks on a file when the process closes any descriptor of that file.
func (o ownedFS) Flush(cancel <-chan struct{}, in *fuse.FlushIn) fuse.Status {
	flushed := o.RawFileSystem.Flush(cancel, in)
	unlocked := o.SetLk(cancel, &fuse.LkIn{InHeader: in.InHeader, Fh: in.Fh, Owner: in.LockOwner, Lk: unlockAll})
	if !flushed.Ok() {
		return flushed
	}
	return unlocked
}

// Setlk takes or releases a lock without waiting.
func (t *lockTable) Setlk(
	ctx context.Context, handle fs.FileHandle, id uint64, lock *fuse.FileLock, flags uint32,
) (errno syscall.Errno) {
	file := handle.(*fs.LoopbackFile)
	if flags&fuse.FUSE_LK_FLOCK != 0 {
		return file.Setlk(ctx, id, lock, flags)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	owner, known := t.owners[id]
	switch {
	case !known && lock.Typ == unix.F_UNLCK:
		return 0
	case !known:
		if owner.description, errno = t.reopen(file); errno != 0 {
			return errno
		}
	case *lock == unlockAll:
		delete(t.owners, id)
		return owner.description.Release(ctx)
	}
	if t.owners == nil {
		t.owners = map[uint64]lockOwner{}
	}
	if errno = owner.description.Setlk(ctx, id, lock, flags); errno == 0 {
		owner.held = owner.held.with(*lock)
	}
	owner.lastHandle = handle
	t.owners[id] = owner
	return errno
}

// Setlkw polls, so that a signal can interrupt the wait for a lock.
func (t *lockTable) Setlkw(
	ctx context.Context, handle fs.FileHandle, id uint64, lock *fuse.FileLock, flags uint32,
) syscall.Errno {
	wait := &lockWait{file: t, owner: id, lock: *lock}
	defer t.waits.remove(wait)
	for {
		if errno := t.Setlk(ctx, handle, id, lock, flags); errno != unix.EAGAIN {
			return errno
		}
		if flags&fuse.FUSE_LK_FLOCK == 0 && !t.waits.add(wait) {
			return unix.EDEADLK
		}
		select {
		case <-ctx.Done():
			return unix.EINTR
		case <-time.After(lockPollInterval):
		}
	}
}

// blockers returns the other owners whose locks conflict with a request.
func (t *lockTable) blockers(id uint64, lock fuse.FileLock) (ids []uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for other, owner := range t.owners {
		if other != id && owner.held.conflictWith(lock) {
			ids = append(ids, other)
		}
	}
	return ids
}

// reopen asks for the widest access first, because the owner may take either kind of lock through another open file.
// The kernel has already checked that the caller's own open file allows the lock.
func (t *lockTable) reopen(file *fs.LoopbackFile) (*fs.LoopbackFile, syscall.Errno) {
	original, _ := file.PassthroughFd()
	for _, access := range []int{unix.O_RDWR, unix.O_RDONLY, unix.O_WRONLY} {
		if fd, err := unix.Openat(t.procFDs, strconv.Itoa(original), access|unix.O_CLOEXEC, 0); err == nil {
			return fs.NewLoopbackFile(fd).(*fs.LoopbackFile), 0
		}
	}
	return nil, unix.ENOLCK // EACCES would mean that another process has the lock
}

// Getlk finds a conflicting lock of another owner.
func (t *lockTable) Getlk(
	ctx context.Context, handle fs.FileHandle, id uint64, lock *fuse.FileLock, flags uint32, out *fuse.FileLock,
) syscall.Errno {
	t.mu.Lock()
	defer t.mu.Unlock()
	file := handle.(*fs.LoopbackFile)
	if owner, known := t.owners[id]; known {
		file = owner.description
	}
	if errno := file.Getlk(ctx, id, lock, flags, out); errno != 0 {
		return errno
	}
	for other, owner := range t.owners {
		if pid, holds := owner.held.holderOf(*out); holds && other != id {
			out.Pid = pid // the kernel translates it into the caller's namespace
		}
	}
	return 0
}

// Release closes an open file, and ends its locks of F_OFD_SETLK. The kernel does not name their owner here, but every
// process that used the open file has been removed by Flush.
func (t *lockTable) Release(ctx context.Context, handle fs.FileHandle) syscall.Errno {
	t.mu.Lock()
	defer t.mu.Unlock()
	for id, owner := range t.owners {
		if owner.lastHandle == handle {
			delete(t.owners, id)
			_ = owner.description.Release(ctx) // nothing was written through it
		}
	}
	return handle.(*fs.LoopbackFile).Release(ctx)
}
