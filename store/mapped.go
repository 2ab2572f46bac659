package store

import (
	"errors"
	"io/fs"
	"os"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// inodeField is the index of the inode in a line of /proc/PID/maps. Private mappings count too, because they show the
// file's bytes until they are written.
const inodeField = 4

// MappedBy returns the numbers of the segments from before a restart that any of some processes has mapped.
// A running process whose mappings this user may not read counts as having all of them.
func (s *Store) MappedBy(pids []int) (numbers []uint32) {
	inodes, isUnknown := map[string]bool{}, false
	for _, pid := range pids {
		mappings, err := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/maps")
		isHidden := errors.Is(err, fs.ErrPermission) || err != nil && errors.Is(unix.Kill(pid, 0), unix.EPERM)
		isUnknown = isUnknown || isHidden
		for line := range strings.Lines(string(mappings)) {
			if fields := strings.Fields(line); len(fields) > inodeField {
				inodes[fields[inodeField]] = true
			}
		}
	}
	if len(inodes) == 0 && !isUnknown {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, g := range s.segments {
		if !g.inherited || g.purpose != "" {
			continue
		}
		var stat unix.Stat_t
		if isUnknown || unix.Fstat(int(g.file.Fd()), &stat) == nil && inodes[strconv.FormatUint(stat.Ino, 10)] {
			numbers = append(numbers, g.number)
		}
	}
	return numbers
}
