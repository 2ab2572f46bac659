package store

// What a daemon finds in its spill directory after a restart. Objects live on as
// long as somebody refers to them, and those who do come back one by one: what they
// name is claimed by Find, the rest goes at EndRecovery.

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"yr/pkg/yr"
)

// foundBlob is a blob that nobody has claimed yet.
type foundBlob struct {
	spot   Spot
	inside []yr.ID
}

// Find claims a blob that was spilled before a restart.
func (d *Disk) Find(id yr.ID) (spot Spot, inside []yr.ID, ok bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	b, ok := d.found[id]
	delete(d.found, id)
	return b.spot, b.inside, ok
}

// Found reports whether Find would return the object.
func (d *Disk) Found(id yr.ID) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	_, ok := d.found[id]
	return ok
}

// Unclaimed returns the bytes of the blobs that Find would return.
func (d *Disk) Unclaimed() (size uint64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, b := range d.found {
		size += b.spot.Length
	}
	return size
}

// EndRecovery deletes what nobody claimed.
func (d *Disk) EndRecovery() {
	d.mu.Lock()
	left := d.found
	d.found = nil
	d.mu.Unlock()
	for _, b := range left {
		d.Delete(b.spot)
	}
}

// scan walks every file of the directory.
func (d *Disk) scan() error {
	entries, err := os.ReadDir(d.opt.Dir)
	if err != nil {
		return err
	}
	var stale []Spot
	for _, e := range entries {
		number, ok := fileNumber(e.Name())
		if !ok {
			continue
		}
		duplicates, err := d.scanFile(number)
		if err != nil {
			return err
		}
		stale = append(stale, duplicates...)
	}
	for _, spot := range stale {
		d.Delete(spot)
	}
	return nil
}

// fileNumber reads the name of a spill file; other files are none of ours.
func fileNumber(name string) (uint32, bool) {
	hex, ok := strings.CutPrefix(name, spillPrefix)
	number, err := strconv.ParseUint(hex, 16, 32)
	return uint32(number), ok && err == nil && number > 0 && fmt.Sprintf("%08x", number) == hex
}

// scanFile finds the whole records of a file, and returns the earlier spots of objects that it has found again.
// A slot with any other content is free: it was being written when the daemon ended, or it is damaged.
func (d *Disk) scanFile(number uint32) (duplicates []Spot, _ error) {
	f, err := os.Open(d.path(number))
	if err != nil {
		return nil, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	_ = unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_RANDOM) // only the heads are needed
	size := uint64(info.Size())                           //nolint:gosec // never negative
	file := d.addFile(number, max(size, 1))
	if file.class() != ownFile {
		file.slotSize = file.class().size()
	}
	file.inUse++
	defer d.releaseFile(file)
	for index, start := uint64(0), uint64(0); start < min(size, gib); index, start = index+1, start+file.slotSize {
		file.slots = append(file.slots, slotHole)
		d.occupy(file, index)
		r, err := readRecord(f, start)
		if err != nil || r.state != recordWhole || r.span() > min(file.slotSize, size-start) {
			d.freeSlot(file, index)
			continue
		}
		if before, twice := d.found[r.id]; twice {
			duplicates = append(duplicates, before.spot)
		}
		d.found[r.id] = foundBlob{d.commit(file, index, &r), r.inside}
	}
	return duplicates, nil
}

// readRecord reads the head of a record.
func readRecord(file io.ReaderAt, start uint64) (record, error) {
	head := make([]byte, recordFixed)
	if _, err := file.ReadAt(head, int64(start)); err != nil { //nolint:gosec // below 2^63
		return record{}, err
	}
	n, err := decodeInside(head)
	if err != nil {
		return record{}, err
	}
	head = make([]byte, recordFixed+n*yr.IDLen)
	if _, err := file.ReadAt(head, int64(start)); err != nil && !errors.Is(err, io.EOF) { //nolint:gosec // as above
		return record{}, err
	}
	return decodeRecord(head)
}
