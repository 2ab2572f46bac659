package space

// The ballast is a file that holds space which other programs cannot take. When they fill the disk, the file shrinks.
// Its size is its only state, and every change is best effort.

import (
	"os"
	"path/filepath"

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
