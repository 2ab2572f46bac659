package session

import (
	"context"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

// spareTime is how long memory that nobody uses stays mapped, or leased, for the next one.
const spareTime = 2 * time.Second

// segmentID names a piece of shared memory in one of its uses.
type segmentID struct{ number, generation uint32 }

// Segment is a piece of shared memory of the node, mapped into this process. It
// stays mapped while somebody uses it, and a little longer.
type Segment struct {
	maps  *segments
	id    segmentID
	bytes []byte
	fd    int // of a slab, for writing pages that are not mapped; else -1

	isCopy bool   // the bytes are on the heap: the node is on another machine, or see Options.CopiesFiles
	start  uint64 // the offset of bytes in the segment

	uses  int // slab, rooms and views; segments.mu guards it
	since time.Time

	hasElements atomic.Bool // of a stream
}

// Look maps the segment in which a place lies. The caller releases it. ErrBroken means that the daemon was
// restarted meanwhile.
func (s *Session) Look(ctx context.Context, p yr.Place) (*Segment, error) {
	if g := s.arena.holding(segmentID{p.Segment, p.Generation}); g != nil {
		return g, nil
	}
	return s.maps.acquire(ctx, p)
}

// At is what lies at a place of the segment. It is good until Release, and others may read it too.
func (g *Segment) At(p yr.Place) []byte {
	return g.bytes[p.Offset-g.start:][:p.Length:p.Length]
}

// Release lets go of the segment once.
func (g *Segment) Release() { g.maps.release(g) }

// segments are the mapped ones that others write. Views of what lies in slabs of
// this session use the slab's mapping.
type segments struct {
	s         *Session
	acquiring sync.Mutex // taken before mu, so that a segment is mapped once however many ask for it
	mu        sync.Mutex
	mapped    map[segmentID]*Segment
}

func newSegments(s *Session) *segments {
	return &segments{s: s, mapped: make(map[segmentID]*Segment)}
}

// acquire returns the segment in which a place lies, mapping it if need be. Whoever
// gets it calls release.
func (m *segments) acquire(ctx context.Context, p yr.Place) (*Segment, error) {
	if m.s.IsRemote() {
		return m.s.download(ctx, p)
	}
	id := segmentID{p.Segment, p.Generation}
	m.acquiring.Lock()
	defer m.acquiring.Unlock()
	m.mu.Lock()
	defer m.mu.Unlock()
	g := m.mapped[id]
	if g == nil {
		var err error
		m.mu.Unlock() // a restarted daemon answers only after the session has resumed, which needs the lock
		g, err = m.s.openToRead(ctx, p)
		m.mu.Lock()
		if err != nil || g.isCopy {
			return g, err
		}
		m.mapped[id] = g
	}
	if p.Offset+p.Length > uint64(len(g.bytes)) || p.Offset+p.Length < p.Offset {
		return nil, yr.E(op, yr.FrameMalformed, "a value lies outside its segment of %d bytes", len(g.bytes))
	}
	g.uses++
	return g, nil
}

func (m *segments) use(g *Segment) {
	m.mu.Lock()
	g.uses++
	m.mu.Unlock()
}

// unused reports whether only the slab itself keeps a segment mapped.
func (m *segments) unused(g *Segment) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return g.uses == 1
}

func (m *segments) release(g *Segment) {
	m.mu.Lock()
	if g.uses--; g.uses == 0 {
		g.since = time.Now()
		if m.mapped[g.id] != g && !g.isCopy {
			g.unmap()
		}
	}
	m.mu.Unlock()
}

// trim unmaps what was not used for a while; with everything, all that is not in use.
func (m *segments) trim(everything bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for id, g := range m.mapped {
		if g.uses == 0 && (everything || time.Since(g.since) > spareTime) {
			delete(m.mapped, id)
			g.unmap()
		}
	}
}

func (g *Segment) unmap() {
	_ = unix.Munmap(g.bytes)
	if g.fd >= 0 {
		_ = unix.Close(g.fd)
	}
	g.bytes = nil
}

// openToRead maps the segment of a place, or copies the place if the session must not map it.
func (s *Session) openToRead(ctx context.Context, p yr.Place) (*Segment, error) {
	id := segmentID{p.Segment, p.Generation}
	fd, err := s.descriptor(ctx, s.Life(), id, false)
	if err != nil {
		return nil, err
	}
	if !s.options.CopiesFiles || cannotShrink(fd) {
		return s.mapDescriptor(fd, id, false)
	}
	file := os.NewFile(uintptr(fd), "segment")
	defer file.Close()
	g := &Segment{maps: s.maps, bytes: make([]byte, p.Length), start: p.Offset, isCopy: true, uses: 1}
	if _, err := file.ReadAt(g.bytes, int64(p.Offset)); err != nil { //nolint:gosec // below 2^63
		return nil, yr.E(op, yr.DiskFailed, "the file of a value cannot be read, or its writer has truncated it: %v", err)
	}
	return g, nil
}

// mapSegment maps a slab for its lessee, who may write to it.
func (s *Session) mapSegment(ctx context.Context, life uint64, id segmentID) (*Segment, error) {
	fd, err := s.descriptor(ctx, life, id, true)
	if err != nil {
		return nil, err
	}
	return s.mapDescriptor(fd, id, true)
}

func (s *Session) descriptor(ctx context.Context, life uint64, id segmentID, writable bool) (int, error) {
	fd, err := s.options.Node.Map(ctx, &wirepb.MapRequest{
		ResumeToken: s.Welcome().GetResumeToken(), Segment: id.number, Generation: id.generation, Writable: writable,
	})
	if err != nil && s.Sync(ctx) == nil && s.Life() != life {
		err = ErrBroken
	}
	return fd, err
}

// mapDescriptor takes ownership of fd.
func (s *Session) mapDescriptor(fd int, id segmentID, writable bool) (*Segment, error) {
	g := &Segment{maps: s.maps, id: id, fd: -1}
	protection := unix.PROT_READ
	if writable {
		protection |= unix.PROT_WRITE
	}
	var st unix.Stat_t
	err := unix.Fstat(fd, &st)
	if err == nil {
		g.bytes, err = unix.Mmap(fd, 0, int(st.Size), protection, unix.MAP_SHARED)
	}
	if err != nil {
		_ = unix.Close(fd)
		return nil, yr.E(op, yr.StoreFull, "shared memory cannot be mapped: %v", err)
	}
	if writable {
		g.fd = fd
	} else {
		_ = unix.Close(fd)
	}
	return g, nil
}
