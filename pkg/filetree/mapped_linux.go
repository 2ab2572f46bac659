package filetree

// Makes writes through shared mappings visible. Such a write sets a file's times only if its page was clean, so the
// pages of a file are written back before it is read. Some file systems, such as tmpfs, do not set the times even then.
// There, a digest of each file is part of its segment's ID.

import (
	"io/fs"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// idVersion is part of every ID. Release 0.5.0 had none, and its IDs may stand for outdated contents.
const idVersion = "2"

// writeBack cleans the pages of a file, so that the next write through any mapping sets its times. Unlike fsync, it
// costs nothing for a clean file.
func writeBack(file *os.File) error {
	const wholeFile = 0
	return unix.SyncFileRange(int(file.Fd()), 0, wholeFile, unix.SYNC_FILE_RANGE_WRITE_AND_WAIT)
}

// timesShowWrites reports whether writeBack is known to have that effect on the file system of a file.
func timesShowWrites(file *os.File) bool {
	var st unix.Statfs_t
	if unix.Fstatfs(int(file.Fd()), &st) != nil {
		return false
	}
	switch st.Type {
	case unix.EXT4_SUPER_MAGIC, unix.XFS_SUPER_MAGIC, unix.BTRFS_SUPER_MAGIC, unix.NFS_SUPER_MAGIC:
		return true
	}
	return false
}

// digestIfNeeded returns the digest of a file whose times may hide a write, and otherwise nil.
func (s *sender) digestIfNeeded(path string, info fs.FileInfo) []byte {
	device := info.Sys().(*syscall.Stat_t).Dev
	if !info.Mode().IsRegular() || s.reliableTimes[device] {
		return nil
	}
	file, err := s.open(path)
	if err != nil {
		s.unstable = true // sendFile reports the failure
		return nil
	}
	defer file.Close()
	if timesShowWrites(file) {
		s.reliableTimes[device] = true
		return nil
	}
	digest := s.digest(file, info.Size())
	s.unstable = s.unstable || digest == nil
	return digest
}
