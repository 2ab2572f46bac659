package protect

// The user IDs of tenants.

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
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

// The IDs lie above those of containers. Each tenant has a user and a group of one number, and each node a group.
const (
	firstTenantID, tenantIDs = 0x7200_0000, 0x0800_0000
	firstNodeID, nodeIDs     = 0x7a00_0000, 0x0400_0000
)

const passwdFile = "/etc/passwd"

// acceleratorFiles are the devices whose groups tenants join.
var acceleratorFiles = []string{
	"/dev/nvidia*", "/dev/nvidia-caps/*", "/dev/dri/renderD*", "/dev/kfd", "/dev/accel/*", "/dev/infiniband/uverbs*",
	"/dev/davinci*", "/dev/devmm_svm", "/dev/hisi_hdc",
}

// User is a tenant's account. The zero value is the node's own user.
type User struct {
	ID     uint32
	Groups []int  // the first tells this node's processes from those of other nodes on the machine
	Passwd string // a file that replaces /etc/passwd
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

func hash(text string) uint32 {
	sum := sha256.Sum256([]byte(text))
	return binary.BigEndian.Uint32(sum[:])
}

// ClaimUser returns the user of a tenant. The ID follows from the name, so that nodes with a shared file system agree.
// dir has a link from each ID to its tenant; if another tenant has the ID, the next one is taken.
func ClaimUser(dir, tenant string) (User, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return User{}, err
	}
	for n := hash(tenant); ; n++ {
		id := firstTenantID + n%tenantIDs
		claim := filepath.Join(dir, strconv.Itoa(int(id)))
		if err := os.Symlink(tenant, claim); err != nil && !errors.Is(err, fs.ErrExist) {
			return User{}, err
		}
		if holder, err := os.Readlink(claim); err != nil || holder == tenant {
			return User{ID: id, Groups: append([]int{nodeGroup(dir)}, acceleratorGroups()...)}, err
		}
	}
}

func nodeGroup(usersDir string) int { return int(firstNodeID + hash(usersDir)%nodeIDs) }

func acceleratorGroups() (groups []int) {
	for _, path := range glob(acceleratorFiles...) {
		var st unix.Stat_t
		if unix.Stat(path, &st) == nil && st.Gid != 0 && !slices.Contains(groups, int(st.Gid)) {
			groups = append(groups, int(st.Gid))
		}
	}
	return groups
}

// WritePasswd writes u.Passwd, which has the machine's users and this one. Java and ssh look up their user there.
func (u User) WritePasswd(name, home string) error {
	others, _ := os.ReadFile(passwdFile) // an image may have none
	text := fmt.Appendf(nil, "%s:x:%d:%[2]d::%s:/bin/sh\n%s", name, u.ID, home, others)
	_ = os.Remove(u.Passwd)                                                              // running workers keep the old file
	return errors.Join(os.WriteFile(u.Passwd, text, 0o600), unix.Chmod(u.Passwd, 0o644)) //nolint:gosec // the daemon's folder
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
