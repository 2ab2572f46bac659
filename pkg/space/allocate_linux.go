package space

import (
	"path/filepath"

	"golang.org/x/sys/unix"

	"yr/pkg/disk"
)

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
