package launch

// With the rule tenant-files, each tenant but default has an account: its own folders, variables, languages and rights.
// The daemon works in a folder that a tenant can write only through View.Do, or by calls that follow no links.

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"
	"weak"

	"yr/agent/launch/language"
	"yr/agent/launch/protect"
	"yr/pkg/share"
	"yr/pkg/yr"
)

// viewLife is how long new workers get a view before it is compared with the files again.
const viewLife = 10 * time.Second

// Tenants configures the accounts. With the zero value, every worker has the node's own.
type Tenants struct {
	Separated func() bool           // whether tenants get accounts now
	Method    func() protect.Method // always the same

	Dir     string   // has a folder for each account
	CodeDir string   // has a folder for each tenant's copies of code, on the file system of the other copies
	Env     []string // Options.Env without the node's credentials

	Hidden             func() []string
	Readable, Writable []string // for all tenants

	// These matter only where tenants have their own user IDs. See protect.Claim.
	Groups       map[yr.Tenant][]string
	ExclusiveIDs func() bool
	Removed      func(yr.Tenant) time.Time

	// Languages returns new languages that keep their files in cacheDir. SDK is the Python SDK that they get a copy of.
	Languages func(cacheDir, sdk string) []language.Language
	SDK       string
	Boot      string // identifies this boot of the machine

	// Disk returns the meter that counts the environments of accounts, which is made after the launcher. It may be nil.
	Disk func() *share.Meter
}

func (t *Tenants) diskMeter() *share.Meter {
	if t.Disk == nil {
		return nil
	}
	return t.Disk()
}

// An account is what the workers of a tenant run as. The node's own has no tenant and no view.
type account struct {
	tenant yr.Tenant
	view   atomic.Pointer[protect.View]
	isOpen atomic.Bool

	// These never change once it is open.
	env       map[string]string // what processes inherit
	languages []language.Language
	user      protect.User
	folders   tenantFolders
	tmp       string

	javaOptions []string // tell a JVM the home and the temporary folder

	mu      sync.Mutex // held while it is opened or gets another view; before Launcher.mu
	checked time.Time  // when the view was last compared with the files

	targets []protect.Target   // where the hidden paths led before that comparison; guarded by mu
	etc     protect.EtcVersion // the version that its /etc has at least; guarded by mu
}

// do runs f with the account's rights to files.
func (a *account) do(f func() error) error { return a.view.Load().Do(f) }

// hasFolder reports whether the account's workers can use a folder.
func (a *account) hasFolder(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir() && !a.isKeptFrom(path)
}

// isKeptFrom reports whether a path exists, and the protection keeps the account from reading it.
func (a *account) isKeptFrom(path string) bool {
	view := a.view.Load()
	if view == nil {
		return false
	}
	_, err := os.Stat(path)
	return err == nil && !view.CanRead(path)
}

// checkReadable fails if the account is kept from one of the paths.
func (a *account) checkReadable(paths ...string) error {
	if i := slices.IndexFunc(paths, a.isKeptFrom); i >= 0 {
		return yr.E("start worker", yr.UserCodeLoad, "tenant %s may not read %s on this node; %s", a.tenant, paths[i], readAdvice)
	}
	return nil
}

const readAdvice = "make it readable for all users (chmod -R a+rX), and add its folder to values.tenants.readable_dirs"

// explain adds advice to the failure of a program that the protection may have caused.
func (a *account) explain(err error) error {
	if err == nil || a.view.Load() == nil || yr.CodeOf(err) != yr.UserCodeLoad {
		return err
	}
	return fmt.Errorf("%w\nTenant %s cannot read this node's private files. If it needs one, %s", err, a.tenant, readAdvice)
}

// isSeparated reports whether a tenant has an account of its own.
func (l *Launcher) isSeparated(tenant yr.Tenant) bool {
	return l.mayHaveAccount(tenant) && l.opt.Tenants.Separated()
}

func (l *Launcher) mayHaveAccount(tenant yr.Tenant) bool {
	return tenant != "" && tenant != yr.DefaultTenant && l.opt.Tenants.Separated != nil
}

// account returns the account of a tenant's plain workers, with a current view. The first call may take seconds.
// lent are further paths that the tenant may read from now on.
func (l *Launcher) account(tenant yr.Tenant, lent ...string) (*account, error) {
	if !l.isSeparated(tenant) {
		return l.own, nil
	}
	stored, _ := l.accounts.LoadOrStore(tenant, &account{tenant: tenant})
	a := stored.(*account)
	a.mu.Lock()
	defer a.mu.Unlock()
	var err error
	hidden := l.opt.Tenants.Hidden()
	if time.Since(a.checked) >= viewLife || len(lent) > 0 || !slices.Equal(protect.Targets(hidden), a.targets) {
		err = l.refresh(a, hidden, lent)
	}
	if err == nil {
		l.syncEtcOf(a)
		err = a.view.Load().Cover() // also if nothing seems changed, because a new file can get the old one's inode
	}
	if err != nil {
		return nil, yr.E("prepare tenant "+string(tenant), yr.DiskFailed,
			"%v; correct that, or choose another values.tenants.protection", err)
	}
	return a, nil
}

// enterAccount gives a starting plain worker its account, and what depends on that.
func (l *Launcher) enterAccount(w *worker) error {
	a, err := l.account(w.spec.Tenant)
	if err != nil {
		return err
	}
	w.account, w.spec.Env = a, expandVariables(a.env, w.spec.Env)
	l.noteAccount(w)
	l.linkLogs(w)
	if a.view.Load() != nil {
		l.registerServiceLog(w)
	}
	serviceCode := w.spec.Env["RUNTIME_CODE_ROOT"] // its codePath; the job's other paths are only searched
	return a.checkReadable(append([]string{serviceCode}, w.spec.CodePaths...)...)
}

// refresh opens an account if necessary, and brings its folders and its view up to date. a.mu is held.
func (l *Launcher) refresh(a *account, hidden, lent []string) (err error) {
	o := &l.opt.Tenants
	if !a.isOpen.Load() {
		err = l.openAccount(a)
		l.watchMachine()
	} else {
		err = l.makeFolders(a)
	}
	if err != nil {
		return err
	}
	if lent, err = a.rememberLent(lent); err != nil {
		return err
	}
	socket, err := l.opt.SocketOf(a.tenant)
	if err != nil {
		return err
	}
	binary, _ := os.Executable()
	beside := filepath.Dir(binary)
	ofNode := protect.Resolve(filepath.Dir(socket), beside+"/cpp/sdk", beside+"/java", a.env["PYTHONUSERBASE"]+"/lib")
	targets := protect.Targets(hidden)
	view, err := protect.NewView(protect.Rules{
		Method: o.Method(), User: a.user, Hidden: hidden, Logs: a.folders.logs,
		Readable: slices.Concat(protect.Software(a.env, binary, beside+"/python3"), ofNode, protect.Resolve(o.Readable...), lent),
		Writable: slices.Concat(a.folders.writable(), []string{a.tmp}, o.Writable),
	}, a.view.Load())
	if err == nil {
		if view != a.view.Load() {
			l.rememberView(view)
		}
		a.view.Store(view)
		a.isOpen.Store(true)
		a.checked, a.targets = time.Now(), targets
	}
	return err
}

func (l *Launcher) rememberView(view *protect.View) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.views = slices.DeleteFunc(l.views, func(p weak.Pointer[protect.View]) bool { return p.Value() == nil })
	l.views = append(l.views, weak.Make(view))
}

// liveViews returns the views in which a process may still start, the oldest first.
func (l *Launcher) liveViews() (views []*protect.View) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, p := range l.views {
		if view := p.Value(); view != nil {
			views = append(views, view)
		}
	}
	return views
}

// syncEtcOf lets a new worker see all earlier changes of the machine's /etc. a.mu is held.
func (l *Launcher) syncEtcOf(a *account) {
	if a.user.Etc == "" {
		return
	}
	if current := protect.CurrentEtc(); current != a.etc {
		a.etc = current
		l.syncEtc(a.user.Etc, a.targets)
	}
}

// syncEtc only warns, because a full disk must not keep work from running.
func (l *Launcher) syncEtc(dir string, hidden []protect.Target) {
	if err := protect.SyncEtc(dir, hidden); err != nil {
		l.opt.Log.Warn().Err(err).Msg("a tenant's workers may miss new users and new files of /etc")
	}
}

// watchMachine keeps the hidden paths covered and /etc current for running workers, from the time when a tenant has
// had a user ID.
func (l *Launcher) watchMachine() {
	o := &l.opt.Tenants
	if _, err := os.Stat(l.usersDir()); err != nil || o.Hidden == nil {
		return
	}
	follow := func(targets []protect.Target) {
		if err := protect.CoverRunning(targets, l.liveViews(), l.usersDir()); err != nil {
			l.opt.Log.Error().Err(err).Msg("running workers of tenants may read a hidden path; restart the node to end them")
		}
		for _, dir := range l.inEachAccount(etcFolder) {
			l.syncEtc(dir, targets)
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.watchesMachine && !l.closed && l.ctx != nil {
		l.watchesMachine = true
		l.running.Go(func() { protect.Watch(l.ctx, o.Hidden, follow) })
	}
}

func (l *Launcher) openLanguages(a *account, languages []language.Language) {
	a.languages = languages
	var disk *share.Meter
	if a != l.own {
		disk = l.opt.Tenants.diskMeter()
	}
	for _, speaks := range languages {
		speaks.Open(language.Host{
			Env: a.env, JavaOptions: a.javaOptions, Do: a.do,
			Run:    func(ctx context.Context, cmd *exec.Cmd) error { return l.run(ctx, a.view.Load(), cmd) },
			Tenant: a.tenant, Disk: disk,
			Go: func(f func()) {
				l.running.Go(func() { _ = a.do(func() error { f(); return nil }) })
			},
		})
	}
}

// tidyAccounts removes the environments that tenants have not used for long. A tenant can make that block, for example
// with a named pipe, so nothing waits for it.
func (l *Launcher) tidyAccounts() {
	for _, stored := range l.accounts.Range {
		if a := stored.(*account); a.isOpen.Load() {
			go func() { _ = a.do(func() error { a.tidyPackages(); return nil }) }()
		}
	}
}

// Lend lets a tenant read the interpreter and the code of a program that an administrator runs for it on this machine.
// That lasts as long as the files do, because tasks and detached instances outlive their program.
func (l *Launcher) Lend(tenant yr.Tenant, interpreter string, paths []string, env map[string]string) {
	if !l.isSeparated(tenant) || l.opt.Containers.IsolateTenants {
		return
	}
	if _, err := l.account(tenant, append(protect.Software(env, interpreter), protect.Resolve(paths...)...)...); err != nil {
		l.opt.Log.Warn().Err(err).Msg("a tenant's workers cannot read the files of their program")
	}
}

// rememberLent adds to the stored list of lent paths, and returns those that still exist.
func (a *account) rememberLent(added []string) ([]string, error) {
	file := filepath.Join(a.folders.account, "lent.json")
	var stored []string
	text, _ := os.ReadFile(file)
	_ = json.Unmarshal(text, &stored) // without the list, the next program lends its paths again
	lent := slices.DeleteFunc(slices.Concat(stored, added), func(path string) bool {
		_, err := os.Lstat(path)
		return err != nil
	})
	slices.Sort(lent)
	lent = slices.Compact(lent)
	if slices.Equal(lent, stored) {
		return lent, nil
	}
	text, _ = json.Marshal(lent)
	if err := os.WriteFile(file+".new", text, 0o600); err != nil {
		return nil, err
	}
	return lent, os.Rename(file+".new", file)
}
