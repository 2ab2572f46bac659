package disk

import "golang.org/x/sys/unix"

// Space returns the bytes that an ordinary user can still write where path is, and the size of that file system.
// Both are 0 if they are unknown.
func Space(path string) (free, total int64) {
	var st unix.Statfs_t
	if unix.Statfs(existing(path), &st) != nil {
		return 0, 0
	}
	return int64(st.Bavail * uint64(st.Bsize)), int64(st.Blocks * uint64(st.Bsize)) //nolint:gosec // far below the limit
}

// SameFileSystem reports whether two paths are on one file system, or would be made there.
func SameFileSystem(a, b string) bool {
	var first, second unix.Stat_t
	return unix.Stat(existing(a), &first) == nil && unix.Stat(existing(b), &second) == nil && first.Dev == second.Dev
}
