package launch

// Working directories that outlive workers and restarts, and the import paths of an application's release.

import (
	"cmp"
	"context"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"yr/agent/launch/checkout"
	"yr/pkg/packages"
	"yr/pkg/yr"
)

// workloads/parts sets the first four variables.
const (
	applicationVariable  = "YR_APPLICATION"
	sequenceVariable     = "YR_RELEASE_SEQUENCE" // "0" while the release is only being checked
	releasePathsVariable = "YR_RELEASE_PATHS"
	packageVariable      = "YR_RELEASE_PACKAGE"
	appsDirVariable      = "YR_APPS_DIR"
)

// lastingDir returns a path beside the data folders of a tenant's services, or "" if the node has none.
func (l *Launcher) lastingDir(tenant yr.Tenant, names ...string) string {
	path := l.own.env[appsDirVariable]
	if path == "" {
		return ""
	}
	for _, name := range append([]string{string(cmp.Or(tenant, yr.DefaultTenant))}, names...) {
		if strings.Trim(name, ".") == "" {
			name = "_" + name
		}
		path = filepath.Join(path, url.PathEscape(name))
	}
	return path
}

// fallbackDir returns the working directory of a worker whose program has none on this node, such as a task's.
func (l *Launcher) fallbackDir(w *worker) string {
	dir := l.lastingDir(w.spec.Tenant, "_work")
	if _, err := os.Lstat(dir); err == nil {
		return dir
	}
	if w.confinement == nil && w.account.do(func() error { return os.MkdirAll(dir, 0o700) }) == nil {
		return dir
	}
	return cmp.Or(w.account.folders.home, l.opt.LogDir)
}

// isolateTrial gives a worker that checks a release another copy of the package. The files that it writes would
// otherwise be taken for the release's.
func isolateTrial(s *Spec, want *RuntimeEnv) {
	if s.Env[sequenceVariable] == "0" {
		want.CopyFor = "trial " + string(s.Tenant) + " " + s.Env[applicationVariable]
	}
}

// isolateLasting gives an application with lasting paths its own copy of the package, which will have links to them.
// Another application, such as its staging copy, may have the same package.
func (l *Launcher) isolateLasting(s *Spec, want *RuntimeEnv) {
	if lasting := s.Env[yr.LastingVariable]; lasting != "" && s.Env[packageVariable] == want.WorkingDir {
		want.CopyFor = packages.ForApplication + l.lastingDir(s.Tenant, s.Env[applicationVariable]) + ":" + lasting
	}
}

// importPaths returns the folders of a package from which a worker imports.
func importPaths(env map[string]string, root string) (paths []string) {
	for _, path := range filepath.SplitList(env[releasePathsVariable]) {
		if filepath.IsLocal(path) {
			paths = append(paths, filepath.Join(root, path))
		}
	}
	return slices.Compact(append(paths, root))
}

// enterApplication gives a worker of a release its application's working directory. code is the unpacked package.
func (l *Launcher) enterApplication(ctx context.Context, w *worker, uri, code string) error {
	s := &w.spec
	if s.Env[packageVariable] != uri { // a function that a release calls may have its own working_dir
		return nil
	}
	lasting := filepath.SplitList(s.Env[yr.LastingVariable])
	sequence, _ := strconv.ParseInt(s.Env[sequenceVariable], 10, 64)
	if dir := l.lastingDir(s.Tenant, "_applications", s.Env[applicationVariable]); dir != "" && sequence > 0 {
		kept, err := l.checkOut(ctx, w, dir, code, sequence)
		if err != nil {
			return yr.Wrap("update the working directory", yr.DiskFailed, err)
		}
		for _, path := range kept {
			l.tellWaiting(w, "the application has changed "+filepath.Join(dir, path)+", so the release does not replace it")
		}
		s.Dir = dir
	} else if err := w.account.do(func() error { return checkout.MakeFolders(code, lasting) }); err != nil {
		return yr.Wrap("create the lasting folders", yr.DiskFailed, err)
	}
	s.Env[yr.AppDataVariable] = cmp.Or(s.Env[yr.AppDataVariable], s.Dir)
	return nil
}

// checkOut updates an application's working directory, and links the lasting paths of its code to that directory.
func (l *Launcher) checkOut(ctx context.Context, w *worker, dir, code string, sequence int64) (kept []string, err error) {
	uri, lasting := w.spec.Env[packageVariable], filepath.SplitList(w.spec.Env[yr.LastingVariable])
	withoutLinks := code
	if len(lasting) == 0 || !packages.IsStored(uri) {
		lasting = nil
	} else if withoutLinks, err = l.unpackFor(ctx, w, uri, ""); err != nil {
		return nil, err
	}
	err = w.account.do(func() (err error) {
		if kept, err = checkout.Update(dir, withoutLinks, sequence, lasting...); err != nil || lasting == nil {
			return err
		}
		return checkout.Link(dir, code, lasting)
	})
	return kept, err
}
