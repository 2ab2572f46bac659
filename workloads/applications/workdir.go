package applications

// Replaces the working directory of an application on this node. A tenant's workers can write everything below the
// tenant's folder, so the daemon goes there only through os.Root. Files that were in the way are renamed, never deleted.

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"yr/pkg/disk"
	"yr/pkg/filetree"
	"yr/pkg/retry"
	"yr/pkg/yr"
)

const (
	workingDirs    = "_applications" // in a tenant's folder
	checkoutSuffix = ".json"         // of the file beside a working directory that lists the release's files
	writerTimeout  = 5 * time.Second // for the children of stopped workers
)

func (f *Folders) workingDir(id ID) string {
	return filepath.Join(f.Files.TenantDir(id.Tenant), workingDirs, id.Name)
}

func (f *Folders) lacks(id ID) bool {
	_, err := os.Lstat(f.workingDir(id))
	return errors.Is(err, fs.ErrNotExist)
}

// openParent opens the folder that has a tenant's working directories.
func (f *Folders) openParent(id ID) (*os.Root, error) {
	tenant, err := os.OpenRoot(f.Files.TenantDir(id.Tenant))
	if err != nil {
		return nil, err
	}
	defer tenant.Close()
	return tenant.OpenRoot(workingDirs)
}

// stagingDir is beside the tenants' folders, so on their file system and out of their reach. No tenant has its name.
func (f *Folders) stagingDir() string {
	return filepath.Join(filepath.Dir(f.Files.TenantDir(yr.DefaultTenant)), "+incoming-"+url.PathEscape(string(f.Member.Node)))
}

// withStaging calls use with a temporary folder that is laid out like workingDirs.
func (f *Folders) withStaging(id ID, use func(*filetree.Target) error) error {
	if _, busy := f.staging.LoadOrStore(id, true); busy {
		return id.errorf(yr.AlreadyRunning, "node %s is still receiving an earlier copy; try again", f.Member.Node)
	}
	defer f.staging.Delete(id)
	if err := disk.MakeDir(f.stagingDir()); err != nil {
		return err
	}
	dir, err := os.MkdirTemp(f.stagingDir(), "")
	if err != nil {
		return err
	}
	defer removeTree(dir)
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	if err := root.Mkdir(id.Name, 0o700); err != nil {
		return err
	}
	return use(&filetree.Target{
		Root: root, KeepOwners: id.Tenant == yr.DefaultTenant && os.Geteuid() == 0,
		Admit: func(bytes int64) error { return f.AdmitFiles(dir, bytes) },
	})
}

// removeTree removes a folder of the daemon, also if it has folders that are not writable. The next start tries again.
func removeTree(dir string) {
	_ = filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err == nil && e.IsDir() {
			_ = unix.Chmod(path, 0o700)
		}
		return nil
	})
	_ = os.RemoveAll(dir)
}

func (f *Folders) create(id ID) error {
	if !f.lacks(id) {
		return nil
	}
	return f.withStaging(id, func(empty *filetree.Target) error { return f.install(id, empty.Root, id.Name) })
}

// install gives a staged working directory to its tenant, under a name that is free.
func (f *Folders) install(id ID, staged *os.Root, name string) error {
	tenantDir := f.Files.TenantDir(id.Tenant)
	err := errors.Join(disk.MakeDir(tenantDir), staged.Mkdir(workingDirs, 0o700), f.Files.GiveToTenant(id.Tenant, staged.Name()))
	if err != nil {
		return err
	}
	// An empty folder with the right owner becomes the parent. This fails if the parent exists.
	_ = os.Rename(filepath.Join(staged.Name(), workingDirs), filepath.Join(tenantDir, workingDirs))
	parent, err := os.OpenFile(filepath.Join(tenantDir, workingDirs), unix.O_DIRECTORY|unix.O_NOFOLLOW, 0)
	if err != nil {
		return err
	}
	defer parent.Close()
	for _, suffix := range []string{checkoutSuffix, ""} {
		from := filepath.Join(staged.Name(), id.Name+suffix)
		err := unix.Renameat(unix.AT_FDCWD, from, int(parent.Fd()), name+suffix)
		if suffix != "" && errors.Is(err, fs.ErrNotExist) { // an older list would name files that are not there
			_ = unix.Unlinkat(int(parent.Fd()), name+suffix, 0)
		} else if err != nil {
			return fmt.Errorf("move %s into %s: %w", from, parent.Name(), err)
		}
	}
	return errors.Join(parent.Sync(), disk.SyncDir(tenantDir))
}

// replace makes a staged copy the working directory. It returns where the former one is now, if there was one.
func (f *Folders) replace(id ID, staged *os.Root) (aside string, err error) {
	if aside, err = f.setAside(id, "former"); err != nil {
		return "", err
	}
	return aside, f.install(id, staged, id.Name)
}

func asideSuffix(why string) string {
	return "." + why + "-" + time.Now().UTC().Format("20060102T150405.000")
}

// setAside renames the working directory, and returns its new path, or "" if there is none.
func (f *Folders) setAside(id ID, why string) (string, error) {
	if f.lacks(id) {
		return "", nil
	}
	parent, err := f.openParent(id)
	if err != nil {
		return "", err
	}
	defer parent.Close()
	suffix := asideSuffix(why)
	if err := parent.Rename(id.Name, id.Name+suffix); err != nil {
		return "", err
	}
	_ = parent.Remove(id.Name + checkoutSuffix) // it may not exist
	return f.workingDir(id) + suffix, nil
}

// awaitNoWriter fails if a process that is no worker keeps a file in a folder open for writing.
func awaitNoWriter(ctx context.Context, dir string) error {
	if parent, err := filepath.EvalSymlinks(filepath.Dir(dir)); err == nil {
		dir = filepath.Join(parent, filepath.Base(dir))
	}
	for begun := time.Now(); ; {
		pid, path := findWriter(dir)
		if pid == "" {
			return nil
		}
		if time.Since(begun) > writerTimeout || !retry.Sleep(ctx, 4*lockInterval) {
			return yr.E("stop the writers", yr.AlreadyRunning, "process %s has %s open for writing; end it", pid, path)
		}
	}
}

func findWriter(dir string) (pid, path string) {
	descriptors, _ := filepath.Glob("/proc/[0-9]*/fd/*") // the pattern is valid
	for _, link := range descriptors {
		if target, _ := os.Readlink(link); strings.HasPrefix(target, dir+"/") {
			if info, err := os.Lstat(link); err == nil && info.Mode()&0o200 != 0 {
				return strings.Split(link, "/")[2], target
			}
		}
	}
	return "", ""
}
