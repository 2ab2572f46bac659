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
	"yr/pkg/edition"
	"yr/pkg/packages"
	"yr/pkg/yr"
)

// workloads/parts sets the first four variables.
const (
	applicationVariable  = "YR_APPLICATION"
	sequenceVariable     = "YR_RELEASE_SEQUENCE" // "0" while the release is only being checked
	releasePathsVariable = "YR_RELEASE_PATHS"
	packageVariable      = "YR_RELEASE_PACKAGE"
	numberVariable       = "YR_RELEASE"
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

// isolateRelease gives an application with lasting paths its own copy of the package, which will have links to them.
// Another application, such as its staging copy, may have the same package. If a release's files must win, each release
// has its own copy, because a rollback would otherwise find what was written beside the code.
func (l *Launcher) isolateRelease(s *Spec, want *RuntimeEnv) {
	name := s.Env[yr.LastingVariable]
	if r := releaseOf(s); r.Replaces && r.Number > 0 {
		name += ":" + strconv.Itoa(r.Number)
	}
	if name != "" && s.Env[packageVariable] == want.WorkingDir {
		want.CopyFor = packages.ForApplication + l.lastingDir(s.Tenant, s.Env[applicationVariable]) + ":" + name
	}
}

func releaseOf(s *Spec) (r checkout.Release) {
	r.Number, _ = strconv.Atoi(s.Env[numberVariable])
	r.Sequence, _ = strconv.ParseInt(s.Env[sequenceVariable], 10, 64)
	r.Replaces = edition.Edition(s.Env[edition.Variable]).Has(edition.ReleaseFiles)
	return r
}

// ChangedFiles returns the files of a release that its application has changed in the working directory.
func (l *Launcher) ChangedFiles(tenant yr.Tenant, application string, release int) []string {
	return checkout.Changed(l.lastingDir(tenant), filepath.Join("_applications", application), release)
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
	release := releaseOf(s)
	if dir := l.lastingDir(s.Tenant, "_applications", s.Env[applicationVariable]); dir != "" && release.Sequence > 0 {
		changed, err := l.checkOut(ctx, w, dir, code, release)
		if err != nil {
			return yr.Wrap("update the working directory", yr.DiskFailed, err)
		}
		outcome := ", so the release does not replace it"
		if release.Replaces {
			outcome = ", which the release has moved to " + dir + checkout.ReplacedSuffix
		}
		for _, path := range changed {
			l.tellWaiting(w, "the application has changed "+filepath.Join(dir, path)+outcome)
		}
		s.Dir = dir
	} else if err := w.account.do(func() error { return checkout.MakeFolders(code, lasting) }); err != nil {
		return yr.Wrap("create the lasting folders", yr.DiskFailed, err)
	}
	s.Env[yr.AppDataVariable] = cmp.Or(s.Env[yr.AppDataVariable], s.Dir)
	return nil
}

// checkOut updates an application's working directory, and links the lasting paths of its code to that directory.
func (l *Launcher) checkOut(ctx context.Context, w *worker, dir, code string, r checkout.Release) (changed []string, err error) {
	uri, lasting := w.spec.Env[packageVariable], filepath.SplitList(w.spec.Env[yr.LastingVariable])
	withoutLinks := code
	if len(lasting) == 0 || !packages.IsStored(uri) {
		lasting = nil
	} else if withoutLinks, err = l.unpackFor(ctx, w, uri, ""); err != nil {
		return nil, err
	}
	r.Lasting = lasting
	err = w.account.do(func() (err error) {
		if changed, err = checkout.Update(dir, withoutLinks, r); err != nil || lasting == nil {
			return err
		}
		return checkout.Link(dir, code, lasting)
	})
	return changed, err
}
