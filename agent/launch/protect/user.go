package protect

// The user of a tenant, with its files and processes.

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"yr/pkg/retry"
)

// User is a tenant's account. The zero value is the node's own user.
type User struct {
	ID     uint32
	Groups []int  // the first tells this node's processes from those of other nodes on the machine
	Etc    string // the folder that covers /etc
}

func checkUsers() error {
	if os.Geteuid() != 0 {
		return errors.New("the node does not run as root")
	}
	const needed = 1<<unix.CAP_CHOWN | 1<<unix.CAP_DAC_OVERRIDE | 1<<unix.CAP_FOWNER | 1<<unix.CAP_KILL | 1<<unix.CAP_SETGID |
		1<<unix.CAP_SETUID | 1<<unix.CAP_SYS_CHROOT | 1<<unix.CAP_SYS_PTRACE | 1<<unix.CAP_SYS_ADMIN
	var has [2]unix.CapUserData
	err := unix.Capget(&unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, &has[0])
	if err != nil || has[0].Effective&needed != needed {
		return errors.New("the node's root lacks a capability such as CAP_SETUID, CAP_SYS_PTRACE or CAP_SYS_ADMIN")
	}
	return onNewThread(func() error {
		if err := unshareMounts(); err != nil {
			return fmt.Errorf("the node cannot create a mount namespace (%w)", err)
		}
		if err := (User{ID: firstTenantID, Groups: []int{firstNodeID + nodeIDs - 1}}).enter(); err != nil {
			return errors.New("the node's user namespace lacks the user IDs of tenants")
		}
		return nil
	})
}

// enter makes the calling thread use files as u. Unlike those of the package syscall, these calls affect no other thread.
func (u User) enter() error {
	id := int(u.ID)
	err := errors.Join(unix.Setgroups(u.Groups), unix.Setfsgid(id), unix.Setfsuid(id))
	if current, _ := unix.SetfsuidRetUid(-1); err == nil && current != id { // setfsuid reports no failure
		return unix.EPERM
	}
	return err
}

// Give makes u the owner of a file or a folder, whose parent must not be the tenant's.
func (u User) Give(path string) error {
	if u.ID == 0 {
		return nil
	}
	return os.Chown(path, int(u.ID), int(u.ID))
}

// Owns reports whether a file is u's.
func (u User) Owns(info fs.FileInfo) bool {
	owner := info.Sys().(*syscall.Stat_t).Uid
	return u.ID == 0 && int(owner) == os.Geteuid() || u.ID != 0 && owner == u.ID
}

// GiveTree makes u the owner of a folder and all in it. No link leads it out of the folder. For the zero User, root
// takes back what it gave to a tenant under another method.
func (u User) GiveTree(dir string) error {
	var top unix.Stat_t
	if err := unix.Stat(dir, &top); err != nil || u.ID == 0 && (os.Geteuid() != 0 || top.Uid < firstTenantID) {
		return err
	}
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	return u.giveEntry(root, ".")
}

// giveEntry changes a folder after its entries, so the owner of the top folder shows whether a change was completed.
func (u User) giveEntry(root *os.Root, path string) error {
	info, err := root.Lstat(path)
	if err == nil && info.IsDir() {
		err = u.giveEntries(root, path)
	}
	if err == nil && !u.Owns(info) {
		err = root.Lchown(path, int(u.ID), int(u.ID))
	}
	if errors.Is(err, fs.ErrNotExist) { // a running worker has deleted it
		return nil
	}
	return err
}

func (u User) giveEntries(root *os.Root, path string) error {
	dir, err := root.OpenFile(path, os.O_RDONLY|unix.O_DIRECTORY, 0)
	if err != nil {
		return err
	}
	names, err := dir.Readdirnames(0)
	_ = dir.Close()
	for _, name := range names {
		if err := u.giveEntry(root, filepath.Join(path, name)); err != nil {
			return err
		}
	}
	return err
}

// EndProcesses kills every process of u that this node has started, and waits until none runs.
func (u User) EndProcesses(ctx context.Context) error {
	for u.ID != 0 && u.killProcesses() {
		if !retry.Sleep(ctx, 10*time.Millisecond) {
			return fmt.Errorf("processes of user %d still run: %w", u.ID, context.Cause(ctx))
		}
	}
	return nil
}

func (u User) killProcesses() (found bool) {
	for _, dir := range glob("/proc/[0-9]*") {
		pid, _ := strconv.Atoi(filepath.Base(dir))
		process, err := os.FindProcess(pid) // before the check, so that the signal reaches no later process with this pid
		if err != nil {
			continue
		}
		if status, _ := os.ReadFile(dir + "/status"); u.isRunning(string(status)) {
			found = process.Kill() == nil || found
		}
		_ = process.Release()
	}
	return found
}

// isRunning reports whether the text of /proc/PID/status is that of a live process of u.
func (u User) isRunning(status string) bool {
	has := func(field string, value any) bool {
		_, rest, _ := strings.Cut(status, "\n"+field+":")
		line, _, _ := strings.Cut(rest, "\n")
		return slices.Contains(strings.Fields(line), fmt.Sprint(value))
	}
	hasEnded := has("State", "Z") && has("Threads", 1)
	return has("Uid", u.ID) && has("Groups", u.Groups[0]) && !hasEnded
}
