package datadir

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"yr/pkg/disk"
	"yr/pkg/session"
	"yr/pkg/yr"
)

// A move may be interrupted at any point, and the old directory may be emptied or used by an older version before
// the next start. A marker file in the new directory records the progress, and holds a digest of the original.
const (
	copyingFile = "COPYING" // the original is authoritative, and the copy must be repeated
	copiedFile  = "COPIED"  // the copy is complete and synced; an original with that digest can be deleted

	retired = ".moved" // ends the name of an original that is being deleted
)

// ErrUnusable is wrapped by Migrate when the new directory cannot hold the data. The old directory is then intact.
var ErrUnusable = errors.New("it cannot take the data")

// Migrate moves the contents of old to dir, replaces old by a link to dir, and returns the directory to use.
// If old is already a link to another directory, it returns that directory.
func Migrate(old, dir string, moving func()) (string, error) {
	if target, err := os.Readlink(old); err == nil && target != dir {
		if dir, err = filepath.EvalSymlinks(old); err != nil {
			return "", yr.E(op, yr.DiskFailed, "%s leads to %s, which is not there; mount it, or remove the link to begin without its data", old, target)
		}
		return dir, nil
	}
	if same(old, dir) && !isLink(old) || old == dir {
		return old, nil
	}
	held, err := lock(dir)
	if err != nil {
		if !exists(filepath.Join(dir, lockFile)) && !isLink(old) {
			err = fmt.Errorf("%w: %w", ErrUnusable, err)
		}
		return "", err
	}
	defer held.Close()
	m := move{from: old, to: dir}
	if exists(old) && !isLink(old) {
		original, err := lock(old)
		if err != nil {
			return "", err
		}
		defer original.Close()
	}
	steps, err := m.steps(moving)
	for i := 0; i < len(steps) && err == nil; i++ {
		err = steps[i]()
	}
	return dir, yr.Wrap(op, yr.DiskFailed, err)
}

// CheckLinkTarget fails if old links to a directory other than dir, which the user has chosen. Following the link
// would work until a reboot removes it, and then the node would start with an empty dir.
func CheckLinkTarget(old, dir string) error {
	target, err := os.Readlink(old)
	if err != nil || target == dir || same(old, dir) {
		return nil //nolint:nilerr // it is no link
	}
	return yr.E(op, yr.KeyExists, "%s leads to %s, not to %s; move that directory there if its data is wanted, and remove the link", old, target, dir)
}

func same(a, b string) bool {
	sa, errA := os.Stat(a)
	sb, errB := os.Stat(b)
	return errA == nil && errB == nil && os.SameFile(sa, sb)
}

// move transfers the contents of one locked directory to another.
type move struct {
	from, to string
	names    []string // the entries to move, set by steps
}

func (m move) file(name string) string { return filepath.Join(m.to, name) }

// steps returns the remaining steps.
func (m move) steps(moving func()) (_ []func() error, err error) {
	if m.names, err = contents(m.from); err != nil {
		return nil, err
	}
	finish := []func() error{m.retire, m.link, m.forget}
	copying := exists(m.file(copyingFile))
	if len(m.names) == 0 {
		if copying {
			return nil, yr.E("move", yr.DiskFailed,
				"%s is an unfinished copy of %s, which is gone; move it away, then begin anew or use `yr restore`", m.to, m.from)
		}
		return finish, nil
	}
	digest, err := digestOf(m.from)
	if err != nil {
		return nil, err
	}
	if copied, _ := os.ReadFile(m.file(copiedFile)); string(copied) == digest {
		return finish, nil
	}
	for _, name := range append([]string{"node_id", copiedFile}, m.names...) {
		if !copying && exists(m.file(name)) {
			return nil, yr.E("move", yr.KeyExists, "both %s and %s hold a node's data; move one away, or choose one with %s", m.from, m.to, Option)
		}
	}
	moving()
	begin := func() error {
		if err := session.WriteAtomic(m.file(copyingFile), []byte(digest), 0o600); err != nil {
			return m.abandon(err)
		}
		return nil
	}
	return append([]func() error{begin, m.copy, m.commit}, finish...), nil
}

// contents lists a directory without its lock file. A link has no contents.
func contents(dir string) (names []string, _ error) {
	entries, err := os.ReadDir(dir)
	if isLink(dir) || errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, e := range entries {
		if e.Name() != lockFile {
			names = append(names, e.Name())
		}
	}
	return names, err
}

// digestOf returns a digest that changes when any file below dir changes.
func digestOf(dir string) (string, error) {
	sum := sha256.New()
	err := filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
		if err == nil && info.Mode().IsRegular() && info.Name() != lockFile {
			fmt.Fprintln(sum, path, info.Size(), info.ModTime().UnixNano())
		}
		return err
	})
	return fmt.Sprintf("%x", sum.Sum(nil)), err
}

func (m move) copy() error {
	for _, name := range m.names {
		if err := os.RemoveAll(m.file(name)); err != nil {
			return err
		}
		if err := m.copyTree(filepath.Join(m.from, name), m.file(name)); err != nil {
			return m.abandon(err)
		}
	}
	dir, err := os.Open(m.to)
	if err != nil {
		return err
	}
	defer dir.Close()
	return unix.Syncfs(int(dir.Fd()))
}

// abandon removes an incomplete copy, for example after the disk has filled up.
func (m move) abandon(cause error) error {
	for _, name := range append(slices.Clone(m.names), copyingFile) {
		if err := os.RemoveAll(m.file(name)); err != nil {
			return errors.Join(cause, err)
		}
	}
	return fmt.Errorf("%w: %w", ErrUnusable, cause)
}

func (m move) commit() error {
	return errors.Join(os.Rename(m.file(copyingFile), m.file(copiedFile)), disk.SyncDir(m.to))
}

func (m move) retire() error {
	if !exists(m.from) || isLink(m.from) {
		return nil
	}
	return errors.Join(os.RemoveAll(m.from+retired), os.Rename(m.from, m.from+retired), disk.SyncDir(filepath.Dir(m.from)))
}

func (m move) link() error {
	if isLink(m.from) {
		return nil
	}
	return os.Symlink(m.to, m.from)
}

func (m move) forget() error {
	return errors.Join(os.RemoveAll(m.from+retired), os.RemoveAll(m.file(copiedFile)))
}

func (m move) copyTree(from, to string) error {
	return filepath.Walk(from, func(path string, info fs.FileInfo, err error) error {
		destination := to + path[len(from):]
		switch {
		case err != nil:
			return err
		case info.IsDir():
			return os.Mkdir(destination, info.Mode().Perm()|0o700) //nolint:gosec // both directories are this user's, and locked
		case info.Mode().IsRegular():
			return copyFile(path, destination, info)
		case info.Mode()&fs.ModeSymlink != 0:
			return m.copyLink(path, destination)
		}
		return nil // a socket
	})
}

func (m move) copyLink(from, to string) error {
	target, err := os.Readlink(from)
	if err != nil {
		return err
	}
	if whole := filepath.Join(filepath.Dir(from), target); !filepath.IsAbs(target) && !strings.HasPrefix(whole, m.from+"/") {
		target = whole // the link points outside the moved directory
	}
	return os.Symlink(target, to)
}

// copyFile makes no hard link: an older version that ran on the original would change the copy too.
func copyFile(from, to string, info fs.FileInfo) error {
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer in.Close()
	out, err := os.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_EXCL, info.Mode().Perm())
	if err != nil {
		return err
	}
	_, err = io.Copy(out, in)
	return errors.Join(err, out.Close(), os.Chtimes(to, info.ModTime(), info.ModTime()))
}
