package session

// A roll that is always in use, such as that of services, must not grow with every worker. Readers keep offsets into
// it and workers append to it, so it cannot be rewritten. Its old entries become holes of the file instead.

import (
	"bytes"
	"encoding/json"
	"errors"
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

type rollLine struct {
	RollEntry
	end int64 // the offset after its newline
}

// readLines returns the entries from an offset on, and the end of the last whole line. It does not read holes.
func readLines(file *os.File, offset int64) (lines []rollLine, next int64, _ error) {
	info, err := file.Stat() // a line that is appended meanwhile must not be split between two reads
	if err != nil {
		return nil, 0, err
	}
	for next = offset; offset >= 0 && offset < info.Size(); {
		at, err := file.Seek(offset, unix.SEEK_DATA)
		if errors.Is(err, unix.ENXIO) {
			break
		}
		if err == nil {
			offset, err = file.Seek(at, unix.SEEK_HOLE)
		}
		if err != nil {
			return nil, 0, err
		}
		text := make([]byte, offset-at)
		if _, err := file.ReadAt(text, at); err != nil {
			return nil, 0, err
		}
		for line := range bytes.Lines(text[:bytes.LastIndexByte(text, '\n')+1]) {
			at += int64(len(line))
			next = at
			var e RollEntry
			if json.Unmarshal(line, &e) == nil { // a torn line is a disk that was full, or the edge of a hole
				lines = append(lines, rollLine{e, at})
			}
		}
	}
	return lines, next, nil
}
