package ownerfs

// The server's copy of what each owner has locked and waits for.

import (
	"slices"
	"sync"

	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"
)

// lockRanges is one owner's locks on one file, merged and split as the kernel does it. An End is inclusive, and is at
// most math.MaxInt64.
type lockRanges []fuse.FileLock

// with returns the ranges after a request that takes or releases a lock has succeeded.
func (r lockRanges) with(lock fuse.FileLock) (after lockRanges) {
	merged := lock
	for _, held := range r {
		switch {
		case held.Typ == lock.Typ && held.Start <= lock.End+1 && lock.Start <= held.End+1:
			merged.Start, merged.End = min(merged.Start, held.Start), max(merged.End, held.End)
		case !overlap(held, lock):
			after = append(after, held)
		default:
			if held.Start < lock.Start {
				after = append(after, fuse.FileLock{Start: held.Start, End: lock.Start - 1, Typ: held.Typ, Pid: held.Pid})
			}
			if held.End > lock.End {
				after = append(after, fuse.FileLock{Start: lock.End + 1, End: held.End, Typ: held.Typ, Pid: held.Pid})
			}
		}
	}
	if lock.Typ == unix.F_UNLCK {
		return after
	}
	return append(after, merged)
}

func overlap(a, b fuse.FileLock) bool { return a.Start <= b.End && b.Start <= a.End }

func (r lockRanges) conflictWith(lock fuse.FileLock) bool {
	return slices.ContainsFunc(r, func(held fuse.FileLock) bool {
		return overlap(held, lock) && (held.Typ == unix.F_WRLCK || lock.Typ == unix.F_WRLCK)
	})
}

// holderOf returns the process that has taken a lock which the kernel has reported, if that lock is one of the ranges.
func (r lockRanges) holderOf(lock fuse.FileLock) (pid uint32, found bool) {
	for _, held := range r {
		if held.Typ == lock.Typ && held.Start == lock.Start && held.End == lock.End {
			return held.Pid, true
		}
	}
	return 0, false
}

// lockWait is a request of F_SETLKW that has found its range locked.
type lockWait struct {
	file  *lockTable
	owner uint64
	lock  fuse.FileLock
}

// lockWaits is the waiting requests of all files. A request is removed before it gets its response, so no waiting
// thread can release a lock while mu is held.
type lockWaits struct {
	mu      sync.Mutex // is taken before that of a lockTable
	byOwner map[uint64][]*lockWait
}

// add records that a request waits, or still waits. It returns false instead if that would be a deadlock.
func (w *lockWaits) add(wait *lockWait) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.removeLocked(wait)
	if w.dependsOn(wait, wait.owner, map[uint64]bool{}) {
		return false
	}
	if w.byOwner == nil {
		w.byOwner = map[uint64][]*lockWait{}
	}
	w.byOwner[wait.owner] = append(w.byOwner[wait.owner], wait)
	return true
}

// dependsOn reports whether a request waits for an owner, directly or through other waiting owners.
func (w *lockWaits) dependsOn(wait *lockWait, owner uint64, visited map[uint64]bool) bool {
	for _, blocker := range wait.file.blockers(wait.owner, wait.lock) {
		if blocker == owner {
			return true
		}
		if visited[blocker] {
			continue
		}
		visited[blocker] = true
		for _, next := range w.byOwner[blocker] {
			if w.dependsOn(next, owner, visited) {
				return true
			}
		}
	}
	return false
}

func (w *lockWaits) remove(wait *lockWait) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.removeLocked(wait)
}

func (w *lockWaits) removeLocked(wait *lockWait) {
	others := slices.DeleteFunc(w.byOwner[wait.owner], func(other *lockWait) bool { return other == wait })
	if len(others) == 0 {
		delete(w.byOwner, wait.owner)
	} else {
		w.byOwner[wait.owner] = others
	}
}
