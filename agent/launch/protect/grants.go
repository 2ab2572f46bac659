package protect

// Turns Rules into a list of files and folders, each of which a tenant gets as a whole.

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
)

// maxLinks is the kernel's limit for the links in one path.
const maxLinks = 40

// changingFolders have entries that the system adds and replaces, such as resolv.conf. Running workers lose those if
// Landlock's rules name single entries, so a hidden path that has never existed does not split these folders.
var changingFolders = []string{"/etc", "/run", "/dev"}

// A grant has no link in its path, but may be a link itself.
type grant struct {
	path   string
	kind   fs.FileMode // the type bits
	inode  uint64      // a mount or a rule stays with the old file when the path gets a new one
	link   string      // the target, if it is a link
	rights uint64      // Landlock's; with Users the file's permissions decide
}

// Resolve returns the links through which the paths lead, and the files at which they end. Rules.Readable takes such a
// list and follows no link in it, because a tenant may replace a path that was trusted earlier.
func Resolve(paths ...string) (steps []string) {
	for _, path := range paths {
		if filepath.IsAbs(path) {
			steps = append(steps, resolve(path)...)
		}
	}
	return steps
}

func resolve(path string) []string {
	if steps, exists := locate(path); exists {
		return steps
	}
	return nil
}

// locate also resolves a path that does not exist. Its last step then is where the file would be.
func locate(path string) (links []string, exists bool) {
	if !filepath.IsAbs(path) {
		return nil, false
	}
	at, rest := "/", strings.Split(path, "/")
	for len(rest) > 0 {
		next := filepath.Join(at, rest[0])
		rest = rest[1:]
		target, err := os.Readlink(next)
		switch {
		case os.IsNotExist(err) || len(links) > maxLinks:
			return append(links, filepath.Join(next, filepath.Join(rest...))), false
		case err != nil:
			at = next
			continue
		case filepath.IsAbs(target):
			at = "/"
		}
		links, rest = append(links, next), append(strings.Split(target, "/"), rest...)
	}
	return append(links, at), true
}

func isBelow(path, dir string) bool { return strings.HasPrefix(path, dir+"/") }

func (v *View) findHidden(previous *View) {
	for _, target := range Targets(v.rules.Hidden) {
		path := target.path
		v.hidden = append(v.hidden, path)
		wasSeen := previous != nil && slices.Contains(previous.hidden, path) && !slices.Contains(previous.unseen, path)
		if target.file == (fileID{}) && !wasSeen {
			v.unseen = append(v.unseen, path)
		}
	}
}

func (v *View) findGrants() {
	readable := v.rules.Readable
	if v.rules.Method == Landlock {
		readable = append(Resolve(systemPaths...), readable...)
		v.grant(Resolve("/proc", "/dev"), useFiles)
		v.grant(Resolve("/dev/shm", "/dev/mqueue"), allRights)
	}
	v.grant(readable, readFiles)
	v.grant(Resolve(v.rules.Logs), useFiles)
	v.grant(Resolve(v.rules.Writable...), allRights)
	slices.SortStableFunc(v.grants, func(a, b grant) int { return strings.Compare(a.path, b.path) })
	v.grants = slices.Compact(v.grants)
}

func (v *View) grant(paths []string, rights uint64) {
	for _, path := range paths {
		info, err := os.Lstat(path)
		switch {
		case err != nil || path == "/" || slices.Contains(v.hidden, path):
		case v.rules.Method == Users && v.isPublic(path):
		case info.IsDir() && v.mustSplit(path, info.Mode(), rights):
			v.grant(publicEntries(path), rights)
		default:
			link, _ := os.Readlink(path)
			v.grants = append(v.grants, grant{path, info.Mode().Type(), info.Sys().(*syscall.Stat_t).Ino, link, rights})
		}
	}
}

// isPublic reports whether the tenant's user can reach a path.
func (v *View) isPublic(path string) bool {
	for ; path != "/"; path = filepath.Dir(path) {
		if v.isClosed(path) || slices.Contains(v.hidden, path) {
			return false
		}
	}
	return true
}

// isClosed reports whether a path is a folder that the tenant's user can enter neither as anybody nor by a group.
func (v *View) isClosed(path string) bool {
	info, err := os.Lstat(path)
	if err != nil || !info.IsDir() {
		return false
	}
	if slices.Contains(v.rules.User.Groups, int(info.Sys().(*syscall.Stat_t).Gid)) {
		return info.Mode()&0o010 == 0
	}
	return info.Mode()&0o001 == 0
}

// mustSplit reports whether only the public entries of a folder are granted. That holds for a folder that has hidden
// paths or that all users share, for the home of the node's user, and where the tenant's user could not enter.
func (v *View) mustSplit(dir string, mode fs.FileMode, rights uint64) bool {
	hasHidden := slices.ContainsFunc(v.hidden, func(path string) bool {
		return isBelow(path, dir) && !(slices.Contains(changingFolders, dir) && slices.Contains(v.unseen, path))
	})
	if v.rules.Method == Users { // hidden paths are covered by mounts
		return rights == readFiles && v.isClosed(dir)
	}
	home, _ := filepath.EvalSymlinks(os.Getenv("HOME"))
	hasPrivateFiles := mode&fs.ModeSticky != 0 || isBelow(home+"/", dir)
	return hasHidden || rights == readFiles && hasPrivateFiles
}

// publicEntries lists what all users may read in a folder, without the names that begin with a dot.
func publicEntries(dir string) (paths []string) {
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		if info, err := e.Info(); err == nil && info.Mode()&0o004 != 0 && !strings.HasPrefix(e.Name(), ".") {
			paths = append(paths, filepath.Join(dir, e.Name()))
		}
	}
	return paths
}
