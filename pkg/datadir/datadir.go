// Package datadir says where a node's data directory is, locks it, and moves it out of the temporary directory.
package datadir

import (
	"errors"
	"fmt"
	"os"
	"os/user"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"yr/pkg/disk"
	"yr/pkg/kernel"
	"yr/pkg/session"
	"yr/pkg/yr"
)

// Option is how a user names a data directory, for messages.
const Option = `-s 'values.data_dir="DIR"'`

const (
	op       = "open data directory"
	lockFile = "LOCK"
)

// In returns the path of the data directory, or of the link to it, inside a directory of sessions.
func In(prefix string) string { return filepath.Join(prefix, "data") }

// Default returns the data directory for a user who has named neither a data directory nor a prefix.
// It is in the user's state directory, unless the prefix is persistent.
func Default(prefix string) (string, error) {
	state, err := stateDir()
	dir := filepath.Join(state, "yr", "data")
	if disk.KindOf(state) == disk.Network { // many machines share this home directory; a volume mounted below it is private to this node
		host, _ := os.Hostname()
		dir += "-" + host
	}
	if old := In(prefix); !isLink(old) && disk.KindOf(old) != disk.Memory {
		volume := disk.KindOf(dir) == disk.Container && disk.KindOf(old) != disk.Container
		if volume || isLink(prefix) || kernel.IsMount(prefix) || kernel.IsMount(old) {
			return old, nil
		}
	}
	return dir, err
}

func stateDir() (string, error) {
	if dir := os.Getenv("XDG_STATE_HOME"); filepath.IsAbs(dir) && !errors.Is(session.OwnedByUs(dir, ""), yr.Unauthorized) { // sudo may pass on another user's value
		return dir, nil
	}
	if os.Getuid() == 0 {
		return "/var/lib", nil
	}
	home := os.Getenv("HOME")
	if unix.Access(home, unix.W_OK) != nil {
		if u, err := user.Current(); err == nil {
			home = u.HomeDir
		}
	}
	if !filepath.IsAbs(home) {
		return "", errors.New("this user has no home directory")
	}
	return filepath.Join(home, ".local", "state"), nil
}

// Risk returns why files in dir may be lost, or "" if no risk is known.
func Risk(dir string) string {
	if resolved, err := filepath.EvalSymlinks(dir); err == nil {
		dir = resolved
	}
	switch disk.KindOf(dir) {
	case disk.Memory:
		return "it is in memory, and ends with a reboot"
	case disk.Container:
		return "it is on no volume, and ends with the container"
	}
	for ; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if dir == "/tmp" || dir == "/var/tmp" {
			return "the system may empty " + dir
		}
		if kernel.IsMount(dir) {
			break
		}
	}
	return ""
}

// Lock takes the data directory for one daemon, and makes it if needed. The lock belongs to the open file.
// It fails if the directory belongs to a newer release.
func Lock(dir string) (*os.File, error) {
	if exists(filepath.Join(dir, copyingFile)) {
		return nil, yr.E(op, yr.DiskFailed, "%s is an unfinished copy; the start that began to move the data there finishes it when it is repeated", dir)
	}
	return lock(dir)
}

func lock(dir string) (*os.File, error) {
	unusable := func(err error) error {
		return yr.E(op, yr.ParamInvalid, "%v; choose one of your own with %s or --log-dir-prefix", err, Option)
	}
	if err := disk.MakeDir(dir); err != nil {
		return nil, unusable(err)
	}
	if err := session.OwnedByUs(dir, Option); err != nil {
		return nil, err
	}
	path := filepath.Join(dir, lockFile)
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, unusable(err)
	}
	if err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB); err != nil {
		defer f.Close()
		if !errors.Is(err, unix.EWOULDBLOCK) {
			return nil, unusable(fmt.Errorf("lock %s: %w", path, err))
		}
		holder, _ := os.ReadFile(path)
		return nil, yr.E("start", yr.AlreadyRunning,
			"data directory %s belongs to a running daemon (%s); stop it with `yr stop`, or choose another %s", dir, strings.TrimSpace(string(holder)), Option)
	}
	if err := CheckVersion(dir); err != nil {
		_ = f.Close()
		return nil, err
	}
	return f, nil
}

// IsLocked reports whether a node holds the lock of a data directory.
func IsLocked(dir string) bool {
	f, err := os.Open(filepath.Join(dir, lockFile))
	if err != nil {
		return false
	}
	defer f.Close()
	return errors.Is(unix.Flock(int(f.Fd()), unix.LOCK_SH|unix.LOCK_NB), unix.EWOULDBLOCK)
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

func isLink(path string) bool {
	_, err := os.Readlink(path)
	return err == nil
}
