package launch

// The folders of an account: where they are, how they are made, and how they are removed.

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"yr/agent/launch/language"
	"yr/agent/launch/protect"
	"yr/pkg/packages"
	"yr/pkg/userns"
	"yr/pkg/yr"
)

const (
	homeFolder  = "home"
	etcFolder   = "etc"
	usersFolder = ".users" // in Tenants.Dir; no tenant has this name
)

// tenantFolders are in parents that only the daemon can write.
type tenantFolders struct {
	account string // the daemon's; it has home and cache
	logs    string // the daemon's; see tenantlogs.go

	home, code, shared string
	cache              string // environments, the Python SDK and Java's archives
	lasting            string // empty if the node has none
}

func (f *tenantFolders) writable() []string {
	return slices.DeleteFunc([]string{f.home, f.cache, f.code, f.shared, f.lasting}, func(dir string) bool { return dir == "" })
}

// folderName returns a file name for a tenant. Programs without a token can name any tenant.
func folderName(tenant yr.Tenant) string {
	if tenant.IsValid() {
		return string(tenant)
	}
	return fmt.Sprintf("_%.16x", sha256.Sum256([]byte(tenant)))
}

func (l *Launcher) foldersOf(tenant yr.Tenant) tenantFolders {
	name := folderName(tenant)
	dir := filepath.Join(l.opt.Tenants.Dir, name)
	return tenantFolders{
		account: dir, home: filepath.Join(dir, homeFolder), cache: filepath.Join(dir, "cache"),
		code: filepath.Join(l.opt.Tenants.CodeDir, name), shared: filepath.Join(l.opt.SharedDirs, tenantMark+name),
		logs: tenantLogDir(l.opt.LogDir, tenant), lasting: l.lastingDir(tenant),
	}
}

// inEachAccount returns the path that a name has in the folder of each account.
func (l *Launcher) inEachAccount(name string) (paths []string) {
	entries, _ := os.ReadDir(l.opt.Tenants.Dir) // it is missing until the first account
	for _, e := range entries {
		paths = append(paths, filepath.Join(l.opt.Tenants.Dir, e.Name(), name))
	}
	return paths
}

func (l *Launcher) usersDir() string { return filepath.Join(l.opt.Tenants.Dir, usersFolder) }

// claimUser gives an account its user, if tenants have their own.
func (l *Launcher) claimUser(a *account) (err error) {
	o := &l.opt.Tenants
	if o.Method() != protect.Users {
		return nil
	}
	a.user, err = protect.Claim{
		Dir: l.usersDir(), Tenant: folderName(a.tenant), Groups: o.Groups[a.tenant],
		Exclusive: o.ExclusiveIDs(), Removed: o.Removed(a.tenant), Lasting: a.folders.lasting,
	}.User()
	if err != nil {
		return err
	}
	name := "yr-" + folderName(a.tenant)
	a.env["USER"], a.env["LOGNAME"], a.user.Etc = name, name, filepath.Join(a.folders.account, etcFolder)
	return a.user.MakeEtc(name, a.folders.home, protect.Targets(o.Hidden()))
}

// openAccount sets the fields of an account that never change.
func (l *Launcher) openAccount(a *account) error {
	o := &l.opt.Tenants
	a.folders, a.env = l.foldersOf(a.tenant), language.ParseEnv(o.Env)
	if err := l.claimUser(a); err != nil {
		return err
	}
	if err := os.MkdirAll(a.folders.account, 0o700); err != nil {
		return err
	}
	if err := a.chooseTmp(); err != nil {
		return err
	}
	if err := l.makeFolders(a); err != nil {
		return err
	}
	if err := a.giveLasting(); err != nil { // workers from before the edition may have written there since the last time
		return err
	}
	if o.Method() != protect.None {
		a.moveHome()
	}
	sdk, err := l.copySDK(a)
	if err == nil {
		l.openLanguages(a, o.Languages(a.folders.cache, sdk))
	}
	return err
}

// moveHome replaces the variables that name folders of the node's user.
func (a *account) moveHome() {
	if a.env["PYTHONUSERBASE"] == "" && a.env["HOME"] != "" { // `pip install --user` may have installed yr
		a.env["PYTHONUSERBASE"] = filepath.Join(a.env["HOME"], ".local")
	}
	scratch := []string{"TMP", "TEMP", "RAY_TMPDIR", "PIP_CACHE_DIR", "UV_CACHE_DIR"}
	maps.DeleteFunc(a.env, func(name, _ string) bool {
		return strings.HasPrefix(name, "XDG_") || slices.Contains(scratch, name)
	})
	a.env["HOME"], a.env["TMPDIR"] = a.folders.home, a.tmp
	a.javaOptions = []string{"-Duser.home=" + a.folders.home, "-Djava.io.tmpdir=" + a.tmp} // a JVM ignores both variables
}

// makeFolders creates the folders that are missing, and gives the tenant those that another user has.
func (l *Launcher) makeFolders(a *account) error {
	defer l.homes.invalidate()
	for _, dir := range a.folders.writable() {
		if info, err := os.Stat(dir); err == nil && a.user.Owns(info) {
			continue
		}
		if err := os.MkdirAll(dir, 0o700); err != nil {
			return err
		}
		if err := a.user.GiveTree(dir); err != nil {
			return fmt.Errorf("give it %s: %w", dir, err)
		}
	}
	if err := l.makeTmp(a); err != nil {
		return err
	}
	return errors.Join(os.MkdirAll(a.folders.logs, 0o700), unix.Chmod(a.folders.logs, 0o755))
}

// copySDK gives the account a Python SDK whose bytecode its workers can write. The source's name identifies its content.
// The copy is not synced to the disk, so it is used only until the machine restarts.
func (l *Launcher) copySDK(a *account) (string, error) {
	const sdkPrefix = "sdk-"
	source := l.opt.Tenants.SDK
	target := filepath.Join(a.folders.cache, sdkPrefix+l.opt.Tenants.Boot+"-"+filepath.Base(source))
	if _, err := os.Lstat(target); err == nil {
		return target, nil
	}
	older, _ := filepath.Glob(filepath.Join(a.folders.cache, sdkPrefix+"*"))
	for _, dir := range older {
		_ = os.RemoveAll(dir)
	}
	fresh := filepath.Join(a.folders.account, "sdk.new")
	if err := errors.Join(os.RemoveAll(fresh), copyWithTimes(source, fresh), a.user.GiveTree(fresh)); err != nil {
		return "", err
	}
	return target, os.Rename(fresh, target)
}

// copyWithTimes copies a tree and what its links lead to. Bytecode stays valid only if its source keeps its time.
func copyWithTimes(from, to string) error {
	info, err := os.Stat(from)
	if err == nil && info.IsDir() {
		entries, err := os.ReadDir(from)
		err = errors.Join(err, os.Mkdir(to, 0o700))
		for i := 0; err == nil && i < len(entries); i++ {
			err = copyWithTimes(filepath.Join(from, entries[i].Name()), filepath.Join(to, entries[i].Name()))
		}
		return err
	}
	content, readErr := os.ReadFile(from)
	if err := errors.Join(err, readErr); errors.Is(err, fs.ErrNotExist) { // bytecode comes and goes
		return nil
	} else if err != nil {
		return err
	}
	return errors.Join(os.WriteFile(to, content, 0o600), os.Chtimes(to, info.ModTime(), info.ModTime())) //nolint:gosec // the daemon's folder
}

// unpackFor returns the folder with a worker's copy of a package. Workers of a tenant with the same copyFor share one.
func (l *Launcher) unpackFor(ctx context.Context, w *worker, uri, copyFor string) (string, error) {
	owner := packages.Owner{Job: copyFor}
	if a := w.account; a != l.own {
		owner.Tenant, owner.Dir, owner.Give, owner.Do = a.tenant, a.folders.code, a.user.GiveTree, a.do
		if path, isFile := strings.CutPrefix(uri, "file://"); isFile && a.isKeptFrom(path) {
			return "", a.checkReadable(path)
		}
	} else if w.confinement != nil && l.isSeparated(w.spec.Tenant) { // what the node mounts is in no folder of a tenant
		owner.Tenant = w.spec.Tenant
	}
	return l.opt.Unpack(ctx, w.spec.Tenant, uri, owner)
}

// closeAccounts also removes the tenants' temporary folders, when no worker is left.
func (l *Launcher) closeAccounts() {
	for _, view := range l.liveViews() {
		view.Close()
	}
	for _, tmp := range l.storedTmps() {
		_ = l.removeTmp(tmp)
	}
}

// PrivateDirs returns the folders in which a tenant's workers keep data, apart from its lasting folders.
func (l *Launcher) PrivateDirs(tenant yr.Tenant) []string {
	f := l.foldersOf(tenant)
	return []string{f.home, f.shared}
}

// RemoveTenant ends what is left of a tenant's processes, and deletes its folders and its logs in logDirs. The tenant
// must get no new workers meanwhile.
func (l *Launcher) RemoveTenant(ctx context.Context, tenant yr.Tenant, logDirs []string, keepLasting bool) (err error) {
	if !l.mayHaveAccount(tenant) {
		return nil
	}
	if stored, ok := l.accounts.LoadAndDelete(tenant); ok {
		l.endIdleProcesses(stored.(*account))
		stored.(*account).view.Load().Close()
	}
	f := l.foldersOf(tenant)
	if user, ok := protect.FindUser(l.usersDir(), folderName(tenant)); ok {
		if err := user.EndProcesses(ctx); err != nil {
			return err
		}
		if err := user.Retire(l.usersDir(), folderName(tenant)); err != nil {
			return err
		}
	}
	if keepLasting {
		f.lasting = ""
	}
	tmp, _ := os.Readlink(filepath.Join(f.account, tmpLink))
	l.dirs.forgetTenant(tenant)
	l.opt.Tenants.diskMeter().SetMeasured(tenant, 0)
	defer l.homes.invalidate()
	err = l.removeTmp(tmp)
	for _, dir := range append(f.writable(), f.account) {
		err = errors.Join(err, removeTree(dir))
	}
	for _, dir := range logDirs {
		err = errors.Join(err, removeTenantLogs(dir, tenant))
	}
	return err
}

// endIdleProcesses ends the templates and the spares of an account.
func (l *Launcher) endIdleProcesses(a *account) {
	l.mu.Lock()
	templates := slices.Collect(maps.Values(l.templates))
	maps.DeleteFunc(l.templates, func(key templateKey, _ *template) bool { return key.account == a })
	l.mu.Unlock()
	for _, t := range templates {
		if t.key.account == a {
			t.cancel()
			<-t.ended
		}
	}
	isOfAccount := func(s *spare) bool { return s.account == a }
	for s := l.takeSpare(isOfAccount); s != nil; s = l.takeSpare(isOfAccount) {
		l.stopSpare(s)
	}
}

// removeTree also removes folders that are not writable, such as those of Go's module cache.
func removeTree(dir string) error {
	if os.RemoveAll(dir) == nil {
		return nil
	}
	if root, err := os.OpenRoot(dir); err == nil && os.Geteuid() != 0 {
		defer root.Close()
		_ = fs.WalkDir(root.FS(), ".", func(path string, e fs.DirEntry, err error) error {
			if err == nil && e.IsDir() {
				_ = root.Chmod(path, 0o700)
			}
			return nil
		})
	}
	return userns.RemoveAll(dir)
}
