package store

import (
	"context"
	"os"

	"yr/pkg/yr"
)

// Spilled blobs that are sent to another node straight from their file, without a place in shared memory.

// openBlob counts the readers of a blob. Deleting it would turn their bytes into zeros, so that waits for the last.
type openBlob struct {
	readers int
	deleted bool
}

// Pin keeps a blob's bytes in its file until unpin, even if it is deleted.
func (d *Disk) Pin(spot Spot) (unpin func()) {
	d.mu.Lock()
	defer d.mu.Unlock()
	blob := d.pinned[spot]
	if blob == nil {
		blob = &openBlob{}
		d.pinned[spot] = blob
	}
	blob.readers++
	return func() {
		d.mu.Lock()
		blob.readers--
		last := blob.readers == 0
		if last {
			delete(d.pinned, spot)
		}
		d.mu.Unlock()
		if last && blob.deleted {
			d.Delete(spot)
		}
	}
}

// Section verifies a pinned blob, and opens the file that has it at spot.Offset. Its errors are those of Get.
func (d *Disk) Section(ctx context.Context, spot Spot) (*os.File, error) {
	f, err := os.Open(d.path(spot.File))
	if err != nil {
		return nil, yr.Wrap(d.readOp(spot), yr.DiskFailed, err)
	}
	buf := pieces.Get().(*[diskPiece]byte)
	defer pieces.Put(buf)
	if err := d.read(ctx, f, spot, func(_, length uint64) []byte { return buf[:length] }); err != nil {
		_ = f.Close()
		return nil, err
	}
	return f, nil
}
