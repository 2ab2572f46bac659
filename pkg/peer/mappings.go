package peer

import (
	"os"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// maxMappings bounds the mapped files. Further ones are read with system calls.
const maxMappings = 1024

// mappings keeps the segments of shared memory mapped that this node has recently sent from. Hashing in place costs
// half as much as reading a copy, but only once the pages are mapped, and the store uses its segments again and again.
// A mapping keeps no memory alive, because the store punches a segment before it closes it.
type mappings struct {
	mu      sync.Mutex
	byInode map[uint64]*mapping
}

type mapping struct {
	bytes  []byte
	users  int
	usedAt time.Time
}

// acquire returns the bytes of a whole file until release. They are nil if the file is not mapped.
func (m *mappings) acquire(f *os.File) (bytes []byte, release func()) {
	var stat unix.Stat_t
	seals, err := unix.FcntlInt(f.Fd(), unix.F_GET_SEALS, 0)
	mayFault := err != nil || seals&unix.F_SEAL_SHRINK == 0 // a disk error or a truncation would be a SIGBUS
	if mayFault || unix.Fstat(int(f.Fd()), &stat) != nil {
		return nil, func() {}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	known := m.byInode[stat.Ino]
	if known == nil && len(m.byInode) < maxMappings {
		if mapped, err := unix.Mmap(int(f.Fd()), 0, int(stat.Size), unix.PROT_READ, unix.MAP_SHARED); err == nil {
			known = &mapping{bytes: mapped}
			m.byInode[stat.Ino] = known
		}
	}
	if known == nil {
		return nil, func() {}
	}
	known.users++
	return known.bytes, func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		known.users--
		known.usedAt = time.Now()
	}
}

// expire unmaps the files that have been unused for at least the given time.
func (m *mappings) expire(idle time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for inode, known := range m.byInode {
		if known.users == 0 && time.Since(known.usedAt) >= idle {
			_ = unix.Munmap(known.bytes)
			delete(m.byInode, inode)
		}
	}
}
