package store

// Reading small blobs from the page cache without waiting. That takes less time than handing the read to a goroutine.

import (
	"hash/crc32"
	"os"

	"golang.org/x/sys/unix"
)

const (
	// maxTryBytes is the size of the largest blob that TryGet reads.
	maxTryBytes = 128 * kib
	// maxOpenFiles bounds the descriptors that are kept for TryGet.
	maxOpenFiles = 128
)

// TryGet is Get if that needs no waiting. After false the caller uses Get, which also reports damage. The kernel has
// then begun to read the missing pages.
//
// hot: every value that is read from disk.
func (d *Disk) TryGet(spot Spot, dst []byte) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	f := d.readers[spot.File]
	if f == nil || spot.Length > maxTryBytes || uint64(len(dst)) != spot.Length {
		return false
	}
	n, err := unix.Preadv2(int(f.Fd()), [][]byte{dst}, int64(spot.Offset), unix.RWF_NOWAIT)
	if err != nil || n != len(dst) || crc32.Checksum(dst, castagnoli) != spot.Sum {
		return false
	}
	d.stats.Read += spot.Length
	return true
}

// keepReader takes over the file from which Get has read a blob.
func (d *Disk) keepReader(spot Spot, f *os.File) {
	d.mu.Lock()
	file, _ := d.slotOf(spot)
	if isUseful := file != nil && !d.closed && spot.Length <= maxTryBytes; isUseful {
		d.readers[spot.File], f = f, d.readers[spot.File]
	}
	if len(d.readers) > maxOpenFiles {
		for number := range d.readers { // a random one
			f = d.takeReader(number)
			break
		}
	}
	d.mu.Unlock()
	_ = f.Close() // it may be nil
}

// takeReader returns the kept descriptor of a file, or nil. The caller holds d.mu.
func (d *Disk) takeReader(number uint32) *os.File {
	f := d.readers[number]
	delete(d.readers, number)
	return f
}
