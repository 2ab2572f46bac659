package protect

// Keeps hidden paths hidden when their files change. Linux removes a mount when its file is deleted or replaced in
// another namespace, and moves it with a renamed file. So the method Users has to cover such a path again.

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"

	"golang.org/x/sys/unix"
)

// Target is where a path leads.
type Target struct {
	path string // resolved
	file fileID
}

// fileID identifies a file as long as it exists. The zero value stands for no file.
type fileID struct{ device, inode uint64 }

// Targets returns where the absolute paths lead now. If that changes, a View that hides these paths may be wrong.
//
// hot: once per worker of a tenant.
func Targets(paths []string) (targets []Target) {
	for _, path := range paths {
		if steps, _ := locate(path); len(steps) > 0 {
			path = steps[len(steps)-1]
			targets = append(targets, Target{path, identify(unix.AT_FDCWD, path, 0)})
		}
	}
	return targets
}

func identify(dir int, path string, flags int) fileID {
	var st unix.Stat_t
	if unix.Fstatat(dir, path, &st, flags) != nil {
		return fileID{}
	}
	return fileID{st.Dev, st.Ino}
}

// Cover hides the view's hidden paths again in its mount namespace, if they have been replaced.
//
// hot: once per worker of a tenant.
func (v *View) Cover() error {
	if v == nil || v.rules.Method != Users {
		return nil
	}
	return v.coverIn(v.handle, v.root, v.hidden)
}

// CoverRunning hides targets in the namespaces of the views, and in those of all processes of the node's tenants. These
// may have outlived their view or their daemon. usersDir is Claim.Dir.
func CoverRunning(targets []Target, views []*View, usersDir string) (err error) {
	var hidden []string
	for _, target := range targets {
		hidden = append(hidden, target.path)
	}
	byUser := map[uint32]*View{}
	for _, v := range views { // first, because the search for processes takes longer
		if v.rules.Method == Users {
			byUser[v.rules.User.ID] = v
			err = errors.Join(err, v.coverIn(v.handle, v.root, hidden))
		}
	}
	seen := map[fileID]bool{identify(unix.AT_FDCWD, "/proc/self/ns/mnt", 0): true}
	for _, dir := range glob("/proc/[0-9]*") {
		if id := identify(unix.AT_FDCWD, dir+"/ns/mnt", 0); !seen[id] {
			isTenants, failure := coverProcess(dir, hidden, byUser, nodeGroup(usersDir))
			seen[id], err = isTenants, errors.Join(err, failure)
		}
	}
	return err
}

// coverProcess hides paths in the namespace of a process, if a view of the node with this group has made it.
func coverProcess(dir string, hidden []string, byUser map[uint32]*View, group int) (isTenants bool, _ error) {
	process, _ := os.Open(dir) // so that nothing below belongs to a later process with this pid
	if process == nil {        // it has ended
		return false, nil
	}
	defer process.Close()
	dir = descriptorPath(int(process.Fd()))
	status, _ := os.ReadFile(dir + "/status")
	var user uint32
	_, rest, _ := strings.Cut(string(status), "\nUid:")
	_, _ = fmt.Sscan(rest, &user)
	if user < firstTenantID || !(User{ID: user, Groups: []int{group}}).isRunning(string(status)) {
		return false, nil
	}
	handle, _ := os.Open(dir + "/ns/mnt")
	defer handle.Close()
	root, _ := os.OpenFile(dir+"/root", unix.O_PATH, 0)
	defer root.Close()
	// In a user namespace of its own, a tenant chooses the mounts, and could make the daemon wait for them forever.
	isNested := identify(unix.AT_FDCWD, dir+"/ns/user", 0) != identify(unix.AT_FDCWD, "/proc/self/ns/user", 0)
	if handle == nil || root == nil || isNested {
		return false, nil
	}
	v := byUser[user]
	if v == nil {
		v = &View{}
	}
	return true, v.coverIn(handle, root, hidden)
}

// covering is held from finding a path exposed until it is covered, so that no cover hides what another has revealed.
var covering sync.Mutex

// coverIn hides resolved paths in a mount namespace, except for the view's grants inside them.
func (v *View) coverIn(namespace, root *os.File, hidden []string) (err error) {
	for _, path := range hidden {
		ofMachine := identify(unix.AT_FDCWD, path, unix.AT_SYMLINK_NOFOLLOW)
		inside := inNamespace(path)
		if !isExposed(root, inside, ofMachine) {
			continue
		}
		failure := onNewThread(func() error {
			covering.Lock()
			defer covering.Unlock()
			if err := joinMounts(namespace); err != nil || !isExposed(root, inside, ofMachine) {
				return err
			}
			unix.Umask(0)
			return v.inNamespace().mountBelow(inside)
		})
		if failure != nil {
			err = errors.Join(err, fmt.Errorf("hide %s again: %w", path, failure))
		}
	}
	return err
}

// isExposed reports whether a path below the root of a namespace is on the file system of the machine's file, and so is
// no cover. It does not compare inodes, because the file may have been replaced once more.
func isExposed(root *os.File, path string, ofMachine fileID) bool {
	if ofMachine == (fileID{}) {
		return false
	}
	var seen fileID
	_ = withDescriptor(root, func(fd int) error { // a closed view exposes nothing
		seen = identify(fd, path[1:], unix.AT_SYMLINK_NOFOLLOW)
		return nil
	})
	return seen.device == ofMachine.device && seen != identify(unix.AT_FDCWD, os.DevNull, 0)
}
