package session

import (
	"cmp"
	"runtime"
	"sync"
	"sync/atomic"

	"golang.org/x/sys/unix"

	"yr/pkg/yr"
)

// Copies values into shared memory. Page faults cost more than the copy, and the kernel handles each fault on the writing core, so several
// cores fill a large batch faster than one.

const (
	// coldWrite is the minimum size at which untouched pages are written by a system call, which is much cheaper than page faults.
	coldWrite = 16 << 10
	// bytesPerFiller is the minimum number of bytes for each goroutine.
	bytesPerFiller = 1 << 20
	// maxFillers goroutines saturate the memory bandwidth.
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
	for k := 1; k < min(size/bytesPerFiller, len(rooms), maxFillers) && k < runtime.GOMAXPROCS(0); k++ {
		others.Go(func() { failed[k] = fill() })
	}
	failed[0] = fill()
	others.Wait()
	return cmp.Or(failed[:]...)
}

// IsWarm reports whether writing to Bytes is the fastest way to fill r: its pages are mapped, and on this machine.
func (r *Room) IsWarm() bool { return !r.slab.isCopy && !r.cold }

// Fill writes the concatenated parts of a value into r. A further call continues the value.
func (r *Room) Fill(parts ...[]byte) error {
	for _, part := range parts {
		at := r.filled
		if r.slab.isCopy {
			if err := r.upload(r.ctx, part, at); err != nil {
				return err
			}
		} else if !r.cold || r.place.Length < coldWrite {
			copy(r.Bytes()[at:], part)
		} else if err := r.slab.write(part, r.place.Offset+at); err != nil {
			return err
		}
		r.filled += uint64(len(part))
	}
	return nil
}

// write fills pages that are not mapped yet. The kernel admits one writer to a file at a time, so a goroutine that would have to wait maps
// the pages instead.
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
