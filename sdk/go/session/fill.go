package session

import (
	"cmp"
	"os"
	"runtime"
	"sync"
	"sync/atomic"

	"golang.org/x/sys/unix"

	"yr/pkg/yr"
)

// How values get into their rooms. Pages cost more than bytes: the kernel finds or makes
// each one for the core that writes, so several cores fill a large batch faster than one.

const (
	// coldWrite is from which size on pages that nobody has touched are written by a
	// system call, which costs a fraction of as many page faults.
	coldWrite = 16 << 10
	// fillShare is how many bytes are worth a goroutine.
	fillShare = 1 << 20
	// maxFillers use up what memory can take.
	maxFillers = 4
)

// FillAll writes each value into the room of the same index, on several cores if they are large.
func FillAll(rooms []Room, values [][]byte) error {
	size := 0
	for _, value := range values {
		size += len(value)
	}
	var (
		next   atomic.Int64
		failed [maxFillers]error
		others sync.WaitGroup
	)
	fill := func() error {
		for i := next.Add(1) - 1; i < int64(len(rooms)); i = next.Add(1) - 1 {
			if err := rooms[i].Fill(values[i]); err != nil {
				return err
			}
		}
		return nil
	}
	for k := 1; k < min(size/fillShare, len(rooms), maxFillers) && k < runtime.GOMAXPROCS(0); k++ {
		others.Go(func() { failed[k] = fill() })
	}
	failed[0] = fill()
	others.Wait()
	return cmp.Or(failed[:]...)
}

// Fill writes a value into its room: its parts, one behind the other.
func (r *Room) Fill(parts ...[]byte) error {
	at := uint64(0)
	for _, part := range parts {
		if !r.cold || r.place.Length < coldWrite {
			copy(r.Bytes()[at:], part)
		} else if err := r.slab.write(part, r.place.Offset+at); err != nil {
			return err
		}
		at += uint64(len(part))
	}
	return nil
}

// write fills pages that are not mapped yet. The kernel admits one writer to a file at a
// time; who would wait for it maps the pages instead.
func (s *slab) write(part []byte, at uint64) error {
	if s.writing.TryLock() {
		defer s.writing.Unlock()
	} else if s.populate(at, uint64(len(part))) {
		copy(s.bytes[at:], part)
		return nil
	}
	for len(part) > 0 {
		n, err := unix.Pwrite(s.fd, part, int64(at)) //nolint:gosec // inside a segment
		if err != nil && err != unix.EINTR {
			return yr.E(op, yr.StoreFull, "shared memory cannot be written: %v", err)
		}
		n = max(n, 0)
		part, at = part[n:], at+uint64(n)
	}
	return nil
}

// populate maps the pages of a range, which Linux can since 5.14. Asked for reading it maps
// sixteen at a time, and those of shared memory can be written all the same.
func (s *slab) populate(at, n uint64) bool {
	page := uint64(os.Getpagesize()) //nolint:gosec // positive
	return unix.Madvise(s.bytes[at-at%page:at+n], unix.MADV_POPULATE_READ) == nil
}
