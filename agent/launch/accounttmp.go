package launch

// The temporary folder of an account. It is in the machine's, because its path must be short enough for sockets.

import (
	"crypto/rand"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"
)

// tmpLink leads from the account's folder to its $TMPDIR.
const tmpLink = "tmp"

// chooseTmp keeps the temporary folder of an earlier daemon, whose workers may still run.
func (a *account) chooseTmp() error {
	link := filepath.Join(a.folders.account, tmpLink)
	a.tmp, _ = os.Readlink(link)
	if a.ownsTmp() {
		return nil
	}
	a.tmp = filepath.Join(os.TempDir(), "yr-"+strings.ToLower(rand.Text()[:10]))
	_ = os.Remove(link)
	return os.Symlink(a.tmp, link)
}

func (a *account) ownsTmp() bool {
	info, err := os.Lstat(a.tmp)
	return err == nil && info.IsDir() && a.user.Owns(info)
}

// makeTmp creates the temporary folder if it is missing.
func (l *Launcher) makeTmp(a *account) error {
	if !a.ownsTmp() {
		if err := os.Mkdir(a.tmp, 0o700); err != nil {
			return err
		}
		if err := a.user.Give(a.tmp); err != nil {
			return err
		}
	}
	l.holdTmp(a.tmp)
	return nil
}

// holdTmp keeps systemd-tmpfiles from deleting a temporary folder for its age: it skips locked folders.
func (l *Launcher) holdTmp(path string) {
	dir, err := os.OpenFile(path, os.O_RDONLY|unix.O_DIRECTORY|unix.O_NOFOLLOW, 0)
	if err != nil {
		return
	}
	_ = unix.Flock(int(dir.Fd()), unix.LOCK_SH|unix.LOCK_NB) // it fails only if the tenant holds a lock itself
	if earlier, ok := l.heldTmps.Swap(path, dir); ok {
		_ = earlier.(*os.File).Close()
	}
}

func (l *Launcher) removeTmp(path string) error {
	if dir, ok := l.heldTmps.LoadAndDelete(path); ok {
		_ = dir.(*os.File).Close()
	}
	return removeTree(path)
}

// storedTmps lists the temporary folders of all accounts, also of those that only an earlier daemon has opened.
func (l *Launcher) storedTmps() (paths []string) {
	for _, link := range l.inEachAccount(tmpLink) {
		if path, err := os.Readlink(link); err == nil {
			paths = append(paths, path)
		}
	}
	return paths
}
