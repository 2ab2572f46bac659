package container

// The directories that a container shares with the node, below values.containers.writable_dirs.

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"syscall"

	"github.com/opencontainers/runtime-spec/specs-go"
	"golang.org/x/sys/unix"

	"yr/agent/launch/ownerfs"
	"yr/pkg/userns"
	"yr/pkg/yr"
)

// StaysWithUser reports whether a shared directory is mounted through ownerfs. One that all users may write to is not.
func StaysWithUser(directory fs.FileInfo) bool {
	isOwn := int(directory.Sys().(*syscall.Stat_t).Uid) == os.Geteuid()
	return userns.Rootless() && isOwn && directory.Mode()&0o003 != 0o003
}

func sharedSource(i int) string { return filepath.Join(bundle, "shared"+strconv.Itoa(i)) }

// openShared follows no symbolic link, because other containers can change these directories at any time.
func openShared(path string) (*os.File, error) {
	how := unix.OpenHow{Flags: unix.O_PATH | unix.O_DIRECTORY | unix.O_CLOEXEC, Resolve: unix.RESOLVE_NO_SYMLINKS}
	fd, err := unix.Openat2(unix.AT_FDCWD, path, &how)
	if err != nil {
		return nil, &os.PathError{Op: "mount", Path: path, Err: err}
	}
	return os.NewFile(uintptr(fd), path), nil
}

func (s *Spec) mountShared(m yr.Mount, target string) error {
	directory, err := openShared(m.Source)
	if err != nil {
		return err
	}
	defer directory.Close()
	info, err := directory.Stat()
	switch {
	case err != nil:
		return err
	case m.Writable && StaysWithUser(info):
		return s.mountOwned(m.Source, target)
	}
	return bind(fmt.Sprint("/proc/self/fd/", directory.Fd()), target, !m.Writable)
}

// mountOwned starts a server in the container's cgroup, so that both end together and survive the daemon.
func (s *Spec) mountOwned(source, target string) error {
	fd, err := unix.Open(ownerfs.Device, unix.O_RDWR|unix.O_CLOEXEC, 0)
	if err != nil {
		return &os.PathError{Op: "open", Path: ownerfs.Device, Err: err}
	}
	device := os.NewFile(uintptr(fd), ownerfs.Device)
	defer device.Close()
	flags := uintptr(unix.MS_NOSUID | unix.MS_NODEV)
	if isNoExec(source) {
		flags |= unix.MS_NOEXEC
	}
	if err := mount("yr-folder", target, "fuse", flags, ownerfs.MountOptions(device)); err != nil {
		return err
	}
	return background(func() error { // in the bundle's namespace, the server would keep its own mount
		directory, err := openShared(source)
		if err != nil {
			return err
		}
		defer directory.Close()
		server := ownerfs.Command(device, directory, FirstID+s.Owner.UID, FirstID+s.Owner.GID)
		server.Stderr = s.Stderr
		if err := server.Start(); err != nil {
			return err
		}
		return errors.Join(s.Group.Add(server.Process.Pid), server.Process.Release())
	})()
}

func (s *Spec) sharedMounts() (mounts []specs.Mount) {
	for i, m := range s.Shared {
		options := []string{"rbind", "nosuid", "nodev"}
		if !m.Writable {
			options = append(options, "ro")
		}
		mounts = append(mounts, specs.Mount{Destination: m.Target, Type: "bind", Source: sharedSource(i), Options: options})
	}
	return mounts
}
