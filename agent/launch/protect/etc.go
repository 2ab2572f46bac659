package protect

// The /etc of the method Users, which names the tenant's user and group. Linux removes a mount over /etc/passwd when
// useradd replaces that file, so a whole folder of the daemon covers /etc instead. The folder has its own passwd and
// group, and for every other entry a link to the machine's /etc, which is mounted inside it. A replaced file is therefore
// current at once, even while the daemon is down. Only new entries and new users wait for SyncEtc.

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"golang.org/x/sys/unix"
)

const (
	etcDir = "/etc"
	// machineFolder is in the tenant's /etc, and stands for the machine's root, so that relative links lead to their files.
	machineFolder = ".machine"
)

// syncing is held while the /etc of any tenant is changed.
var syncing sync.Mutex

// EtcVersion changes with the entries of the machine's /etc, and with its users and groups.
type EtcVersion [3]unix.Timespec

// CurrentEtc returns the version of the machine's /etc.
//
// hot: once per worker of a tenant.
func CurrentEtc() (version EtcVersion) {
	for i, path := range []string{etcDir, etcDir + "/passwd", etcDir + "/group"} {
		var st unix.Stat_t
		_ = unix.Stat(path, &st) // an image may have no users
		version[i] = st.Ctim
	}
	return version
}

// MakeEtc creates u.Etc or brings it up to date. The user and its group get the same name.
func (u User) MakeEtc(name, home string, hidden []Target) error {
	syncing.Lock()
	defer syncing.Unlock()
	machine := filepath.Join(u.Etc, machineFolder)
	if err := errors.Join(os.MkdirAll(machine+etcDir, 0o700), unix.Chmod(machine, 0o755), unix.Chmod(u.Etc, 0o755)); err != nil {
		return err
	}
	return syncEtc(u.Etc, hidden, map[string][]byte{
		"passwd": fmt.Appendf(nil, "%s:x:%d:%[2]d::%s:/bin/sh", name, u.ID, home),
		"group":  fmt.Appendf(nil, "%s:x:%d:", name, u.ID),
	})
}

// SyncEtc brings a folder of MakeEtc up to date, if it exists.
func SyncEtc(dir string, hidden []Target) error {
	syncing.Lock()
	defer syncing.Unlock()
	own := map[string][]byte{}
	for _, name := range []string{"passwd", "group"} {
		text, err := os.ReadFile(filepath.Join(dir, name))
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		} else if err != nil {
			return err
		}
		own[name], _, _ = bytes.Cut(text, []byte("\n"))
	}
	return syncEtc(dir, hidden, own)
}

// syncEtc takes the tenant's own line of each file of accounts.
func syncEtc(dir string, hidden []Target, own map[string][]byte) (err error) {
	for name, line := range own {
		err = errors.Join(err, writeAccounts(filepath.Join(dir, name), slices.Concat(line, []byte("\n"), accountsOf(name, hidden))))
	}
	return errors.Join(err,
		syncLinks(filepath.Join(dir, machineFolder), "/", "/", "etc"),
		syncLinks(dir, etcDir, machineFolder+etcDir, "passwd", "group", "localtime", machineFolder),
		syncTimeZone(dir))
}

// accountsOf returns the text of a file in the machine's /etc, unless the file is hidden or not for all users.
func accountsOf(name string, hidden []Target) []byte {
	file := Targets([]string{filepath.Join(etcDir, name)})[0].path
	isHidden := slices.ContainsFunc(hidden, func(t Target) bool { return t.path == file || isBelow(file, t.path) })
	if info, err := os.Stat(file); err != nil || info.Mode()&0o004 == 0 || isHidden {
		return nil
	}
	text, _ := os.ReadFile(file)
	return text
}

func writeAccounts(path string, text []byte) error {
	if old, _ := os.ReadFile(path); bytes.Equal(old, text) {
		return nil
	}
	draft := filepath.Dir(path) + ".new"
	_ = os.Remove(draft)
	if err := errors.Join(os.WriteFile(draft, text, 0o600), unix.Chmod(draft, 0o644)); err != nil {
		return err
	}
	return os.Rename(draft, path)
}

// syncLinks gives dir a link to target/NAME for each entry of source, and removes its other entries, apart from except.
func syncLinks(dir, source, target string, except ...string) error {
	wanted, err := namesIn(source, except)
	if err != nil {
		return err
	}
	existing, err := namesIn(dir, except)
	for name := range wanted {
		if !existing[name] {
			err = errors.Join(err, os.Symlink(filepath.Join(target, name), filepath.Join(dir, name)))
		}
	}
	for name := range existing {
		if !wanted[name] {
			err = errors.Join(err, os.Remove(filepath.Join(dir, name)))
		}
	}
	return err
}

func namesIn(dir string, except []string) (map[string]bool, error) {
	entries, err := os.ReadDir(dir)
	names := map[string]bool{}
	for _, e := range entries {
		if !slices.Contains(except, e.Name()) {
			names[e.Name()] = true
		}
	}
	return names, err
}

// syncTimeZone copies the link /etc/localtime, because Java and ICU take the zone's name from its text.
func syncTimeZone(dir string) error {
	const source = etcDir + "/localtime"
	target, err := os.Readlink(source)
	if err != nil {
		target = machineFolder + source
	}
	path, draft := filepath.Join(dir, "localtime"), dir+".new"
	if old, _ := os.Readlink(path); old == target {
		return nil
	}
	_ = os.Remove(draft)
	if err := os.Symlink(target, draft); err != nil {
		return err
	}
	return os.Rename(draft, path)
}

// mountEtc covers /etc with a folder of MakeEtc.
func mountEtc(dir string) error {
	const flags = unix.MS_BIND | unix.MS_REC
	if err := unix.Mount(etcDir, filepath.Join(dir, machineFolder, etcDir), "", flags, ""); err != nil {
		return err
	}
	return unix.Mount(dir, etcDir, "", flags, "")
}

// inNamespace returns where a resolved path of the machine is after mountEtc.
func inNamespace(path string) string {
	if isBelow(path, etcDir) {
		return filepath.Join(etcDir, machineFolder, path)
	}
	return path
}
