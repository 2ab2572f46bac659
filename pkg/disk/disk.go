// Package disk makes changes of directories survive a power failure, and says what kind of file system a path is on.
package disk

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// SyncDir waits until the names in a directory are on disk. A file system that cannot do that is no error.
func SyncDir(path string) error {
	dir, err := os.Open(path)
	if err != nil {
		return err
	}
	defer dir.Close()
	if err := dir.Sync(); !errors.Is(err, unix.EINVAL) {
		return err
	}
	return nil
}

// MakeDir makes a private directory and its missing parents, and waits until their names are on disk.
func MakeDir(path string) error {
	path = filepath.Clean(path)
	there := existing(path)
	if err := os.MkdirAll(path, 0o700); err != nil {
		return err
	}
	for ; path != there; path = filepath.Dir(path) {
		if err := SyncDir(filepath.Dir(path)); err != nil && !errors.Is(err, fs.ErrPermission) {
			return err
		}
	}
	return nil
}

// existing returns path or its nearest parent that exists.
func existing(path string) string {
	for {
		if _, err := os.Stat(path); err == nil || path == filepath.Dir(path) {
			return path
		}
		path = filepath.Dir(path)
	}
}

// Kind classifies file systems by how long their files last and which machines see them.
type Kind int

// The kinds of file systems.
const (
	Local     Kind = iota // or unknown
	Memory                // files are lost at power-off
	Container             // files are lost with the container
	Network               // files are shared with other machines
)

// File systems of computing clusters, for which x/sys has no names.
const lustre, gpfs, beegfs, panfs, weka = 0x0bd00bd0, 0x47504653, 0x19830326, 0xaad7aaea, 0x18031977

// KindOf returns the kind of the file system that holds path, or would hold it.
func KindOf(path string) Kind {
	var st unix.Statfs_t
	_ = unix.Statfs(existing(path), &st)
	switch st.Type {
	case unix.TMPFS_MAGIC, unix.RAMFS_MAGIC:
		return Memory
	case unix.OVERLAYFS_SUPER_MAGIC:
		return Container
	case unix.NFS_SUPER_MAGIC, unix.CIFS_SUPER_MAGIC, unix.SMB2_SUPER_MAGIC, unix.CEPH_SUPER_MAGIC, unix.AFS_SUPER_MAGIC,
		lustre, gpfs, beegfs, panfs, weka:
		return Network
	}
	return Local
}

// Free returns the bytes that this user can still write where path is, or would be made.
func Free(path string) (uint64, error) {
	var st unix.Statfs_t
	err := unix.Statfs(existing(path), &st)
	return st.Bavail * uint64(st.Bsize), err //nolint:gosec // a block size is positive
}

// IsMount reports whether a file system, or a directory of one, is mounted at path.
func IsMount(path string) bool {
	var st unix.Statx_t
	return unix.Statx(unix.AT_FDCWD, path, 0, 0, &st) == nil && st.Attributes&unix.STATX_ATTR_MOUNT_ROOT != 0
}
