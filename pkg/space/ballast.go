package space

// The ballast is a file that holds space which other programs cannot take. When they fill the disk, the file shrinks.
// Its size is its only state, and every change is best effort.

import (
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"yr/pkg/disk"
)

const (
	// BallastFile is the file's name in the data directory.
	BallastFile = "ballast"

	// maxBallast holds a segment of the records' log, a flush of their tables, and a start of the registry.
	maxBallast = 48 << 20
	// releaseBytes are released for each write that has failed.
	releaseBytes = 2 << 20
	// exhaustedBelow is the free space at which the ballast is released before a write fails.
	exhaustedBelow = 10 << 20
	// In a memory file system the ballast costs memory, so it exists only when less than this is free.
	memoryBallastBelow = 1 << 30
	// aheadBytes are allocated past the end of Options.Growing.
	aheadBytes = 1 << 20
)

func fullBallast(total int64) int64 { return min(maxBallast, total/8) }

func ballastSize(dir string) int64 {
	info, err := os.Stat(filepath.Join(dir, BallastFile))
	if err != nil {
		return 0
	}
	return info.Size()
}

// shrinkBallast reports whether it has freed space.
func shrinkBallast(dir string, to int64) bool {
	return ballastSize(dir) > to && os.Truncate(filepath.Join(dir, BallastFile), to) == nil
}

// ReleaseIfExhausted releases two thirds of a data directory's ballast if its disk has almost no space. The last third
// is left for Release, because a program that keeps writing takes whatever is freed.
func ReleaseIfExhausted(dir string) {
	if free, total := disk.Space(dir); free < exhaustedBelow {
		shrinkBallast(dir, fullBallast(total)/3)
	}
}

// ReleaseForStart is like ReleaseIfExhausted, but gives up the last third too if the disk is still exhausted.
func ReleaseForStart(dir string) {
	ReleaseIfExhausted(dir)
	if free, _ := disk.Space(dir); free < exhaustedBelow {
		shrinkBallast(dir, 0)
	}
}

// Release frees some ballast for a write that has just failed. It returns false if none is left.
func (d *Disk) Release() bool {
	return d.opt.Ballast && shrinkBallast(d.opt.Dir, max(0, ballastSize(d.opt.Dir)-releaseBytes))
}

// growBallast restores the whole ballast if as much again stays free.
func growBallast(dir string) {
	free, total := disk.Space(dir)
	size := fullBallast(total)
	lacking := size - ballastSize(dir)
	if lacking <= 0 || free-lacking < max(size, 2*exhaustedBelow) {
		return
	}
	if free > memoryBallastBelow && disk.KindOf(dir) == disk.Memory {
		return
	}
	fd, err := unix.Open(filepath.Join(dir, BallastFile), unix.O_WRONLY|unix.O_CREAT|unix.O_CLOEXEC, 0o600)
	if err != nil {
		return
	}
	_ = unix.Fallocate(fd, 0, 0, size)
	_ = unix.Close(fd)
}

// allocateAhead allocates the blocks after the written part of a file, without changing its size or contents.
// They bridge the time until the ballast is released.
func allocateAhead(path string) {
	fd, err := unix.Open(path, unix.O_WRONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return
	}
	defer func() { _ = unix.Close(fd) }()
	var info unix.Stat_t
	written, err := unix.Seek(fd, 0, unix.SEEK_HOLE)
	if err != nil || unix.Fstat(fd, &info) != nil {
		return
	}
	end := written + aheadBytes
	if disk.KindOf(path) == disk.Memory { // the next start maps the file, which there allocates all its holes
		end = max(end, info.Size)
	}
	if info.Blocks*blockBytes < end-aheadBytes/2 {
		_ = unix.Fallocate(fd, unix.FALLOC_FL_KEEP_SIZE, written, end-written)
	}
}
