package daemon

// Says what tenants' plain workers are kept from. agent/launch/account.go applies it.

import (
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"yr/agent/launch"
	"yr/agent/launch/language"
	"yr/agent/launch/protect"
	"yr/pkg/config"
	"yr/pkg/datadir"
	"yr/pkg/edition"
	"yr/pkg/packages"
	"yr/pkg/session"
	"yr/pkg/share"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

// tenantsDir in the data directory has the tenants' homes and environments.
const tenantsDir = "tenants"

// tenantOptions fails if the configuration names a protection that does not work here.
func (d *Daemon) tenantOptions(env []string, sdk string) (launch.Tenants, error) {
	s := &d.plan.Settings
	choose := sync.OnceValues(func() (protect.Method, error) { return protect.Choose(s.Protection.Method) })
	separated := d.edition.applies(edition.TenantFiles)
	if s.Overrides(edition.TenantFiles) {
		separated = func() bool { return true }
		if method, err := choose(); err != nil && string(method) == s.Protection.Method {
			return launch.Tenants{}, yr.E("values.tenants.protection", yr.ParamInvalid,
				`%q does not work here, because %v; set it to "auto"`, method, err)
		}
	}
	return launch.Tenants{
		Separated: separated,
		Method: sync.OnceValue(func() protect.Method {
			logf("%s", protect.Describe(s.Protection.Method).Found)
			method, _ := choose()
			return method
		}),
		Dir: filepath.Join(s.DataDir, tenantsDir), CodeDir: filepath.Join(s.DataDir, datadir.CodeDir, packages.TenantsFolder),
		Env: tenantEnv(env, s),
		Hidden: func() []string {
			method, _ := choose()
			return d.privatePaths(method)
		},
		Readable: s.Protection.ReadableDirs, Writable: s.Protection.WritableDirs,
		Groups: s.Protection.Groups, ExclusiveIDs: d.edition.applies(edition.TenantUserIds), Removed: d.lastRemoval,
		SDK: sdk, Boot: bootID(),
		Disk: func() *share.Meter { return d.diskShares },
		Languages: func(cacheDir, sdk string) []language.Language {
			own := *s
			own.DataDir, own.Packages.Dir = cacheDir, filepath.Join(cacheDir, "environments")
			return languages(&own, sdk, d.plan.Version, d.space)
		},
	}, nil
}

// privatePaths lists the places that have the node's credentials, or data of any tenant.
func (d *Daemon) privatePaths(method protect.Method) []string {
	dir, s, current := d.plan.Dir, &d.plan.Settings, d.settings.get()
	paths := []string{
		s.DataDir, dir.Logs(), dir.Run(), dir.SocketDir(), filepath.Dir(dir.TenantSocketDir("")), filepath.Dir(dir.Config()),
		s.Packages.Dir, s.WorkerEnv["YR_APPS_DIR"], d.settings.own.Backups.Dir, current.Backups.Dir, current.SecondLevel.Dir,
		filepath.Join(s.Spill.Dir, spillDir), filepath.Join(s.Spill.SharedDir, spillDir),
		s.TLS.KeyFile, s.EtcdTLS.KeyFile, s.FrontendTLS.KeyFile, s.MetaTLS.KeyFile,
		"/run/secrets", "/var/run/secrets",
		os.Getenv("CREDENTIALS_DIRECTORY"), os.Getenv("AWS_WEB_IDENTITY_TOKEN_FILE"),
	}
	// Landlock could hide this folder only by granting /etc entry by entry, which is not worth it without a secret.
	if dir := filepath.Dir(config.DefaultFile); method != protect.Landlock || !hasNoSecrets(dir) {
		paths = append(paths, dir)
	}
	return slices.Concat(paths, s.Protection.HiddenPaths, d.earlierSessions())
}

// hasNoSecrets reports whether dir is a real folder in which the node's user can read nothing but a configuration that is
// for all users and has no credential. Links do not count, because hiding a link does not hide its target.
func hasNoSecrets(dir string) bool {
	may := func(path string, mode uint32) bool { return unix.Access(path, mode) == nil }
	return filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		switch {
		case path == dir && (e == nil || !e.IsDir()):
			return fs.ErrInvalid
		case e.IsDir() && !may(path, unix.X_OK):
			return fs.SkipDir
		case e.IsDir():
			return err
		case e.Type() == fs.ModeSymlink || !may(path, unix.R_OK) || isPublicConfig(path):
			return nil
		}
		return fs.ErrExist
	}) == nil
}

func isPublicConfig(path string) bool {
	info, err := os.Stat(path)
	if err != nil || path != config.DefaultFile || info.Mode()&0o004 == 0 {
		return false
	}
	folder, noFolder := os.Stat(filepath.Dir(path))
	text, err := os.ReadFile(path)
	return noFolder == nil && folder.Mode()&0o001 != 0 && err == nil && !config.MayHoldCredential(string(text))
}

// lastRemoval returns when the last tenant of a name was removed. It reads the file, because a removal that is being
// applied holds the lock of d.removals while it waits for workers.
func (d *Daemon) lastRemoval(tenant yr.Tenant) time.Time {
	stored := tenantRemovals{d: d}
	stored.load()
	return stored.applied.Times[tenant]
}

// earlierSessions lists the directories of the other sessions in this node's prefix.
func (d *Daemon) earlierSessions() (dirs []string) {
	entries, _ := os.ReadDir(d.plan.Dir.Prefix)
	for _, e := range entries {
		dir := filepath.Join(d.plan.Dir.Prefix, e.Name())
		if e.IsDir() && dir != d.plan.Dir.Path && session.IsSession(dir) {
			dirs = append(dirs, dir)
		}
	}
	return dirs
}

// tenantsAreLocalUser reports whether a TCP connection of the node's user may come from a tenant's protected worker.
func (d *Daemon) tenantsAreLocalUser() bool {
	return d.launcher != nil && d.launcher.SharesUserWithTenants()
}

// lendToTenant implements agent.Options.Lend.
func (d *Daemon) lendToTenant(h *wirepb.Hello) {
	if d.launcher != nil {
		paths := append([]string{h.GetWorkingDir()}, h.GetCodePaths()...)
		d.launcher.Lend(yr.Tenant(h.GetTenant()), h.GetInterpreter(), paths, h.GetEnvVars())
	}
}

// protectionFindings tell `yr doctor` what keeps tenants apart on this node.
func (d *Daemon) protectionFindings() []yr.Finding {
	s := &d.plan.Settings
	switch {
	case s.Containers.IsolateTenants:
		return []yr.Finding{{Check: protect.Check, Found: "every worker runs in a container"}}
	case !s.Overrides(edition.TenantFiles) && !d.edition.Current().Has(edition.TenantFiles):
		return []yr.Finding{{Check: protect.Check, Found: "every plain worker can read the cluster's token and all tenants' files, " +
			`until the cluster has edition 0.5 or values.tenants.protection is "auto"`}}
	}
	method, _ := protect.Choose(s.Protection.Method)
	return slices.Concat([]yr.Finding{protect.Describe(s.Protection.Method)},
		protect.CheckHidden(method, d.privatePaths(method), s.Protection.HiddenPaths, s.Protection.WritableDirs),
		protect.CheckGroups(method, slices.Concat(slices.Collect(maps.Values(s.Protection.Groups))...)))
}
