package engine

import "golang.org/x/sys/unix"

// What a voter stores besides the records: its log, history, and the working space of compactions.
// The constants apply to a disk of at least fullScaleDisk. A smaller disk gets a proportional part of each.
const (
	fullScaleDisk = 2 << 30
	minScale      = 1.0 / 16

	// segmentBytes is the size of a log segment. It is allocated ahead, so that a sync writes no file size.
	segmentBytes = 16 << 20
	// A snapshot is due after this much log.
	snapshotBytes = 64 << 20
	// tableFileBytes and baseLevelBytes are Pebble's defaults. They bound what one compaction rewrites.
	tableFileBytes = 2 << 20
	baseLevelBytes = 64 << 20
)

// scale is the part of the constants above that applies to a disk.
type scale float64

func (s scale) of(bytes int64) int64 { return int64(float64(s) * float64(bytes)) }

// capacity describes the file system of a voter, in bytes.
type capacity struct{ free, size int64 }

// capacityOf takes a file system that reports no size for a large and empty one.
func capacityOf(dir string) capacity {
	var st unix.Statfs_t
	if err := unix.Statfs(dir, &st); err != nil || st.Blocks == 0 {
		return capacity{free: 1 << 50, size: 1 << 50}
	}
	return capacity{free: int64(st.Bavail) * st.Bsize, size: int64(st.Blocks) * st.Bsize} //nolint:gosec // below 8 EiB
}

func (c capacity) scale() scale { return min(1, max(minScale, scale(c.size)/fullScaleDisk)) }

// scarce reports whether writes are refused for lack of space, or will be soon.
func (c capacity) scarce() bool { return c.free < min(2<<30, c.size/3) }
