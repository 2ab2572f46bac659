package disk

import "golang.org/x/sys/unix"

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
