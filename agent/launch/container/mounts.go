package container

import (
	"bytes"
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"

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
func (s *Spec) mountAll(run func(*exec.Cmd) error) error {
	disk, lower := filepath.Join(bundle, "disk"), filepath.Join(bundle, "image")
	if err := cmp.Or(s.mountDisk(disk, run), mount(s.ImageRoot, lower, "", unix.MS_BIND, "")); err != nil {
		return err
	}
	upper, work := filepath.Join(disk, "upper"), filepath.Join(disk, "work")
	options := ""
	if userns.Rootless() {
		options = "userxattr,"
	}
	err := cmp.Or(mkdir(upper), mkdir(work), os.Chown(upper, FirstID, FirstID),
		// Without "volatile", the end of each container would sync the whole disk.
		mount("overlay", filepath.Join(bundle, "rootfs"), "overlay", unix.MS_NODEV, options+fmt.Sprintf("volatile,lowerdir=%s,upperdir=%s,workdir=%s", lower, upper, work)))
	for i, m := range s.Mounts {
		err = cmp.Or(err, bindReadOnly(m.Source, mountSource(i)))
	}
	if s.Output != nil {
		err = cmp.Or(err, os.Chown(s.Output.Source, FirstID, FirstID), mount(s.Output.Source, outputSource, "", unix.MS_BIND, ""))
	}
	return err
}

func mountSource(i int) string { return filepath.Join(bundle, "mount"+strconv.Itoa(i)) }

// mountDisk mounts the file system of the writable layer. With a limit, that is an ext4 in a sparse file.
func (s *Spec) mountDisk(target string, run func(*exec.Cmd) error) error {
	if s.DiskMB == 0 || userns.Rootless() {
		return mount(s.Dir, target, "", unix.MS_BIND, "")
	}
	return cmp.Or(mkdir(target), runDiskTool(run, "mount", "-n", "-t", "ext4", "-o", "loop,noinit_itable,nobarrier", s.diskFile(), target))
}

func (s *Spec) diskFile() string { return filepath.Join(s.Dir, "disk") }

func (s *Spec) formatDisk(run func(*exec.Cmd) error) error {
	if s.DiskMB == 0 || userns.Rootless() {
		return nil
	}
	if err := cmp.Or(os.WriteFile(s.diskFile(), nil, 0o600), os.Truncate(s.diskFile(), s.DiskMB<<20)); err != nil {
		return err
	}
	return runDiskTool(run, "mkfs.ext4", "-q", "-m0", "-O", "^has_journal,^resize_inode,sparse_super2", "-E", "nodiscard,lazy_itable_init,num_backup_sb=0", s.diskFile())
}

func runDiskTool(run func(*exec.Cmd) error, name string, args ...string) error {
	var output bytes.Buffer
	cmd := exec.Command(name, args...)
	cmd.Stderr = &output
	if err := run(cmd); err != nil {
		return fmt.Errorf("%s: %w: %s; a disk limit needs e2fsprogs and loop devices, and values.containers.disk_mb=0 turns it off",
			name, err, bytes.TrimSpace(output.Bytes()))
	}
	return nil
}

func bindReadOnly(source, target string) error {
	info, err := os.Stat(source)
	if err == nil && !info.IsDir() {
		err = writeReadable(target, "")
	}
	flags := uintptr(unix.MS_BIND | unix.MS_REMOUNT | unix.MS_RDONLY | unix.MS_NOSUID | unix.MS_NODEV)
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
