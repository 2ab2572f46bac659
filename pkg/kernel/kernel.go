// Package kernel wraps the system calls that Linux 4.18 lacks or that a machine may forbid, each with its fallback.
// It tries a call instead of reading the version, because vendors add calls to old kernels and sandboxes refuse them.
package kernel

import (
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// CloseAllOnExec keeps child processes from inheriting any descriptor but the three standard ones.
func CloseAllOnExec() error {
	const first = 3
	if unix.CloseRange(first, math.MaxInt32, unix.CLOSE_RANGE_CLOEXEC) == nil { // Linux 5.11
		return nil
	}
	entries, err := os.ReadDir("/proc/self/fd")
	for _, entry := range entries {
		if fd, _ := strconv.Atoi(entry.Name()); fd >= first {
			unix.CloseOnExec(fd)
		}
	}
	return err
}

// IsMount reports whether a file system, or a directory of one, is mounted at path.
func IsMount(path string) bool {
	var st unix.Statx_t
	err := unix.Statx(unix.AT_FDCWD, path, 0, 0, &st)
	if err == nil && st.Attributes_mask&unix.STATX_ATTR_MOUNT_ROOT != 0 { // Linux 5.8
		return st.Attributes&unix.STATX_ATTR_MOUNT_ROOT != 0
	}
	return isMountByID(path)
}

func isMountByID(path string) bool {
	path, _ = filepath.Abs(path)
	path, err := filepath.EvalSymlinks(path)
	return err == nil && (path == "/" || mountID(path) != mountID(filepath.Dir(path)))
}

// mountID identifies the mount that contains path. Unlike the device number, it tells bind mounts apart.
func mountID(path string) string {
	fd, err := unix.Open(path, unix.O_PATH|unix.O_CLOEXEC, 0)
	if err != nil {
		return ""
	}
	defer unix.Close(fd)
	info, _ := os.ReadFile(fmt.Sprint("/proc/self/fdinfo/", fd))
	_, rest, _ := strings.Cut(string(info), "mnt_id:")
	id, _, _ := strings.Cut(rest, "\n")
	return id
}

// MemoryBarrier returns when every thread on the machine has executed a full memory barrier, which takes milliseconds.
// The other side of a protocol in shared memory then needs no barrier of its own.
// It has no fallback, and fails on a kernel that was booted with nohz_full.
func MemoryBarrier() error {
	const global = 1 // MEMBARRIER_CMD_GLOBAL
	if _, _, errno := unix.Syscall(unix.SYS_MEMBARRIER, global, 0, 0); errno != 0 {
		return os.NewSyscallError("membarrier", errno)
	}
	return nil
}

// CheckContainers fails if the kernel is too old for containers. Their mounts cannot be tried without side effects,
// so it tries flags that came with the same releases.
func CheckContainers(rootless bool) error {
	const remedy = "upgrade the kernel, or allow the call in the node's seccomp profile"
	if rootless {
		if err := unix.CloseRange(math.MaxInt32, math.MaxInt32, unix.CLOSE_RANGE_CLOEXEC); err != nil {
			return fmt.Errorf("containers need Linux 5.11 without root, or 5.10 as root (close_range: %w); %s", err, remedy)
		}
	}
	fd, err := unix.PidfdOpen(os.Getpid(), unix.PIDFD_NONBLOCK)
	if err != nil {
		return fmt.Errorf("containers need Linux 5.10 (pidfd_open: %w); %s", err, remedy)
	}
	return unix.Close(fd)
}

// isRefused reports whether a system call is unknown or forbidden. Older seccomp profiles answer new calls with EPERM.
func isRefused(err error) bool { return errors.Is(err, unix.ENOSYS) || errors.Is(err, unix.EPERM) }
