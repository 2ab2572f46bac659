package container

import (
	"cmp"
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"sync"

	"golang.org/x/sys/unix"

	"yr/pkg/userns"
)

// Each container's bundle is in a tmpfs, in a mount namespace of its own. The data directory would not do, because the
// container's user cannot enter it. A node without root cannot create a mount point, so the tmpfs covers a directory that
// every machine has and no container needs.
const (
	bundleMount = "/dev/pts"
	bundle      = bundleMount + "/yr-container"
)

const outputSource = bundle + "/output"

// enterBundle gives the calling thread a mount namespace with an empty bundle.
func enterBundle() error {
	if err := unix.Unshare(unix.CLONE_NEWNS); err != nil {
		return os.NewSyscallError("unshare", err)
	}
	unix.Umask(0o022) // only this thread's, since the unshare
	if err := mount("", "/", "", unix.MS_REC|unix.MS_SLAVE, ""); err != nil {
		return err
	}
	if err := mount("yr-container", bundleMount, "tmpfs", 0, "mode=755"); err != nil {
		return err
	}
	return mkdir(bundle)
}

// mountAll adds the container's root and mounts to the bundle.
func (s *Spec) mountAll() error {
	err := s.mountRoot()
	for i, m := range s.Shared {
		err = cmp.Or(err, s.mountShared(m, sharedSource(i)))
	}
	for i, m := range s.Mounts {
		err = cmp.Or(err, bind(m.Source, mountSource(i), true))
	}
	if s.Output != nil {
		err = cmp.Or(err, os.Chown(s.Output.Source, FirstID, FirstID), mount(s.Output.Source, outputSource, "", unix.MS_BIND, ""))
	}
	return err
}

func mountSource(i int) string { return filepath.Join(bundle, "mount"+strconv.Itoa(i)) }

// canRestrictSubmounts is true from Linux 5.12 on.
var canRestrictSubmounts = sync.OnceValue(func() bool {
	return !errors.Is(unix.MountSetattr(-1, "", 0, &unix.MountAttr{}), unix.ENOSYS)
})

// bind mounts a file, or a directory with the file systems that are now mounted below it.
func bind(source, target string, readOnly bool) error {
	info, err := os.Stat(source)
	if err == nil && !info.IsDir() {
		err = writeReadable(target, "")
	}
	flags := uintptr(unix.MS_BIND | unix.MS_REMOUNT | unix.MS_NOSUID | unix.MS_NODEV)
	// A mount that arrived later would lack the restrictions, so the tree is private.
	restrictions := unix.MountAttr{Attr_set: unix.MOUNT_ATTR_NOSUID | unix.MOUNT_ATTR_NODEV, Propagation: unix.MS_PRIVATE}
	if readOnly {
		flags, restrictions.Attr_set = flags|unix.MS_RDONLY, restrictions.Attr_set|unix.MOUNT_ATTR_RDONLY
	}
	if canRestrictSubmounts() {
		return cmp.Or(err, mount(source, target, "", unix.MS_BIND|unix.MS_REC, ""),
			os.NewSyscallError("mount_setattr", unix.MountSetattr(unix.AT_FDCWD, target, unix.AT_RECURSIVE, &restrictions)))
	}
	if userns.Rootless() && isNoExec(source) {
		flags |= unix.MS_NOEXEC
	}
	return cmp.Or(err, mount(source, target, "", unix.MS_BIND, ""), mount("", target, "", flags, ""))
}

// isNoExec reports whether a path is on a mount with noexec. A remount in a user namespace must repeat that flag.
func isNoExec(path string) bool {
	var stat unix.Statfs_t
	return unix.Statfs(path, &stat) == nil && stat.Flags&unix.ST_NOEXEC != 0
}

// mount creates a missing target as a directory.
func mount(source, target, kind string, flags uintptr, options string) error {
	_ = mkdir(target)
	return os.NewSyscallError("mount "+target, unix.Mount(source, target, kind, flags, options))
}

func mkdir(path string) error { return os.Mkdir(path, 0o755) } //nolint:gosec // for the container's user

func writeReadable(path, content string) error {
	return os.WriteFile(path, []byte(content), 0o644) //nolint:gosec // for the container's user
}
