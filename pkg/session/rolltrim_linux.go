package session

// A roll that is always in use, such as that of services, must not grow with every worker. Readers keep offsets into
// it and workers append to it, so it cannot be rewritten. Its old entries become holes of the file instead.

import (
	"os"

	"golang.org/x/sys/unix"
)

// TrimRoll frees the space of the entries that keep rejects. It fails on a file system without holes.
func TrimRoll(dir, job string, keep func(RollEntry) bool) error {
	file, err := os.OpenFile(Roll(dir, job), os.O_RDWR|unix.O_NOFOLLOW, 0)
	if err != nil {
		return err
	}
	defer file.Close()
	lines, _, err := readLines(file, 0)
	if err != nil {
		return err
	}
	keptEnd := int64(0)
	for _, line := range lines {
		if keep(line.RollEntry) {
			keptEnd = line.end
			continue
		}
		// The hole includes the holes before it, because only whole blocks are freed. The newline stays, so a
		// concurrent reader cannot join the rest of this line to the next one.
		err := unix.Fallocate(int(file.Fd()), unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, keptEnd, line.end-1-keptEnd)
		if err != nil {
			return err
		}
	}
	return nil
}
