package store

// Segments in files on the spill disk, the last resort when memory cannot be freed. Processes map them like any other
// segment, and the kernel writes their pages back when it needs the memory. They count against the disk and not against
// the capacity, and they are destroyed with their last blob.

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"

	"yr/pkg/share"
	"yr/pkg/yr"
)

// inFileSuffix takes the place of a purpose in the name of such a segment.
const inFileSuffix = "file"

// File is space on the disk that is to become a segment. LeaseFile, ReserveFile or Close ends it.
type File struct {
	s *Store
	g *segment // has no number yet
}

// UseDisk lets segments be files on a disk. shares counts the tenants' bytes there, and may be nil.
func (s *Store) UseDisk(d *Disk, shares *share.Meter) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.disk, s.diskShares = d, shares
	for _, g := range s.segments {
		s.countOnDisk(g, 1)
	}
}

func (s *Store) countOnDisk(g *segment, sign int64) {
	if g.inFile && s.disk != nil {
		s.disk.countSegment(sign * int64(g.size))      //nolint:gosec // below 2^47
		s.diskShares.Add(g.tenant, sign*int64(g.size)) //nolint:gosec // likewise
	}
}

// NewFile makes a file in which size bytes fit. It waits for the disk, so it must not be called under the agent's lock.
func (s *Store) NewFile(tenant yr.Tenant, size uint64) (*File, error) {
	g := &segment{size: roundUp(max(size, MinSlab), 64*kib), tenant: tenant, inFile: true}
	op := "make a file for " + bytes(size) + " of shared memory"
	if s.disk == nil {
		return nil, yr.E(op, yr.DiskFull, "this node does not spill")
	}
	err := s.diskShares.Admit(tenant, int64(g.size)) //nolint:gosec // below 2^47
	if err != nil {
		return nil, yr.Wrap(op, yr.DiskFull, err)
	}
	if g.file, err = s.disk.createSegment(op, g.size); err != nil {
		return nil, err
	}
	s.diskShares.Add(tenant, int64(g.size)) //nolint:gosec // as above
	return &File{s, g}, nil
}

// Close gives the space of an unused file back.
func (f *File) Close() {
	f.s.countOnDisk(f.g, -1)
	_ = f.g.file.Close()
}

// LeaseFile is Lease of a file. A file cannot be sealed against truncation, so the daemon never maps one that is leased.
func (s *Store) LeaseFile(f *File, id yr.ID) (Lease, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		f.Close()
		return Lease{}, yr.E("lease", yr.Finalized, "the store is closed")
	}
	s.addFile(f, s.holder(id))
	return f.g.lease(), nil
}

// ReserveFile is Reserve in a file.
func (s *Store) ReserveFile(f *File, size uint64) (*Reservation, error) {
	isAdded := false
	r, err := s.reserve(Payer{}, size, func(Payer, uint64) (*segment, uint64, error) {
		s.addFile(f, s.own)
		s.shareWithSmallBlobs(f.g, size)
		isAdded = true
		return f.g, 0, nil
	})
	if !isAdded {
		f.Close()
	}
	return r, err
}

func (s *Store) addFile(f *File, lessee *holder) {
	f.g.number, f.g.generation = s.nextName()
	s.add(f.g)
	s.let(f.g, lessee)
}

// createSegment makes a file without a name. Its blocks are allocated, so that no write to its mapping can fail.
func (d *Disk) createSegment(op string, size uint64) (*os.File, error) {
	if err := d.takeRoom(op, size); err != nil {
		return nil, err
	}
	f, err := os.CreateTemp(d.opt.Dir, "segment-")
	if err == nil {
		// For the mode, see seal.
		err = errors.Join(os.Remove(f.Name()), f.Chmod(0o400), unix.Fallocate(int(f.Fd()), 0, 0, int64(size))) //nolint:gosec // below 2^47
	}
	if err != nil {
		_ = f.Close()                // it may be nil
		d.countSegment(-int64(size)) //nolint:gosec // as above
		return nil, diskError(op, err)
	}
	return f, nil
}

// takeRoom counts the bytes of a segment, if they fit. Freed slots give their blocks back for it.
func (d *Disk) takeRoom(op string, size uint64) error {
	if err := d.measure(); err != nil {
		return yr.Wrap(op, yr.DiskFailed, err)
	}
	for {
		d.mu.Lock()
		err := d.checkRoom(op, d.stats.Used, size, false)
		if err == nil {
			d.stats.Used += size
			d.segments += size
		}
		d.mu.Unlock()
		if err == nil || !d.sweepOne() {
			return err
		}
	}
}

func (d *Disk) countSegment(bytes int64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.stats.Used += uint64(bytes) //nolint:gosec // two's complement: a negative number subtracts
	d.segments += uint64(bytes)   //nolint:gosec // likewise
}

// OccupiedBy is Occupied for one tenant. Unlike the meter, it leaves out the empty parts of slabs, and includes files.
func (s *Store) OccupiedBy(tenant yr.Tenant) uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	used, _ := s.meter.Use(tenant)
	billed, live := s.segmentsOf(tenant)
	return less(uint64(max(0, used))+live, billed)
}
