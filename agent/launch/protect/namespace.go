package protect

// The mount namespace of the method Users. A tenant's user could not reach its own folders below a private data
// directory, or an interpreter below /root. So each private folder on the way is covered with an empty one, in which the
// grants appear at their usual paths. No permission on the machine changes.

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// tenantUmask keeps what a tenant writes to shared places, such as /tmp, from other tenants.
const tenantUmask = 0o027

// unshareMounts gives the calling thread mounts of its own. The machine's later mounts still arrive.
func unshareMounts() error {
	if err := unix.Unshare(unix.CLONE_NEWNS); err != nil {
		return err
	}
	return unix.Mount("", "/", "", unix.MS_REC|unix.MS_SLAVE, "")
}

func (v *View) makeNamespace() (err error) {
	if err := unshareMounts(); err != nil {
		return fmt.Errorf("create a mount namespace: %w", err)
	}
	unix.Umask(0)
	if err := mountEtc(v.rules.User.Etc); err != nil {
		return fmt.Errorf("mount %s: %w", etcDir, err)
	}
	if err := v.inNamespace().mountBelow(""); err != nil {
		return err
	}
	if v.root, err = os.OpenFile("/", unix.O_PATH, 0); err != nil {
		return err
	}
	v.handle, err = os.Open("/proc/thread-self/ns/mnt")
	return err
}

// inNamespace returns a copy of the view with the paths that its files have in the namespace.
func (v *View) inNamespace() *View {
	moved := &View{rules: v.rules}
	for _, path := range v.hidden {
		moved.hidden = append(moved.hidden, inNamespace(path))
	}
	for _, g := range v.grants {
		g.path = inNamespace(g.path)
		moved.grants = append(moved.grants, g)
	}
	return moved
}

// mountBelow hides top, and mounts the grants and the hidden paths below it. The empty path stands for all of them.
func (v *View) mountBelow(top string) error {
	sources := map[string]int{}
	for _, g := range v.grants {
		if !isBelow(g.path, top) {
			continue
		}
		fd, err := openExact(g.path)
		if errors.Is(err, fs.ErrNotExist) || errors.Is(err, errReplaced) {
			continue
		}
		if err != nil {
			return fmt.Errorf("open %s: %w", g.path, err)
		}
		defer unix.Close(fd)
		sources[g.path] = fd
	}
	covered := covers{}
	if err := covered.hide(top); err != nil {
		return err
	}
	for _, g := range v.grants {
		if fd, exists := sources[g.path]; exists {
			if err := v.reveal(g, fd, top, covered); err != nil {
				return fmt.Errorf("mount %s: %w", g.path, err)
			}
		}
	}
	for _, path := range v.hidden {
		if !isBelow(path, top) {
			continue
		}
		if err := covered.hide(path); err != nil {
			return fmt.Errorf("hide %s: %w", path, err)
		}
	}
	return nil
}

// covers is the set of folders that exist only in the namespace.
type covers map[string]bool

// hide covers a folder or a file with an empty one.
func (c covers) hide(path string) error {
	info, err := os.Lstat(path)
	switch {
	case c[path] || err != nil:
	case info.Mode()&fs.ModeSymlink != 0: // the path has changed since it was resolved, so it will be resolved again
	case info.IsDir():
		err = unix.Mount("yr", path, "tmpfs", unix.MS_NOSUID|unix.MS_NODEV, "mode=0755")
		c[path] = err == nil
	default:
		err = unix.Mount(os.DevNull, path, "", unix.MS_BIND, "")
	}
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, unix.ENOTDIR) {
		return nil
	}
	return err
}

// reveal makes a grant below top reachable. source is its descriptor from before anything was covered.
func (v *View) reveal(g grant, source int, top string, covered covers) (err error) {
	dir := cmp.Or(top, "/")
	for name := range strings.SplitSeq(strings.TrimPrefix(filepath.Dir(g.path), top), "/") {
		parent := dir
		dir = filepath.Join(parent, name)
		if covered[parent] && unix.Mkdir(dir, 0o755) == nil {
			covered[dir] = true
		} else if v.isClosed(dir) || slices.Contains(v.hidden, dir) {
			if err := covered.hide(dir); err != nil {
				return err
			}
		}
	}
	if _, err := os.Lstat(g.path); err == nil || !covered[dir] {
		return nil
	}
	switch {
	case g.link != "":
		return os.Symlink(g.link, g.path)
	case g.kind.IsDir():
		err = os.Mkdir(g.path, 0o700)
	default:
		err = os.WriteFile(g.path, nil, 0o600)
	}
	if err == nil {
		err = unix.Mount(descriptorPath(source), g.path, "", unix.MS_BIND|unix.MS_REC, "")
	}
	if errors.Is(err, fs.ErrNotExist) { // the source has just been deleted
		return os.Remove(g.path)
	}
	return err
}

// enterNamespace gives the calling thread the tenant's mounts, and its user for access to files.
func (v *View) enterNamespace() error {
	if err := joinMounts(v.handle); err != nil {
		return err
	}
	unix.Umask(tenantUmask)
	return errors.Join(forbidNewPrivileges(), v.rules.User.enter())
}

// joinMounts moves the calling thread into a mount namespace, and gives it a umask of its own.
func joinMounts(namespace *os.File) error {
	if err := unix.Unshare(unix.CLONE_FS); err != nil {
		return err
	}
	return withDescriptor(namespace, func(fd int) error { return unix.Setns(fd, unix.CLONE_NEWNS) })
}
