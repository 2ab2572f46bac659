package launch

// Working directories that outlive workers and restarts, and the import paths of an application's release.

import (
	"cmp"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"yr/agent/launch/checkout"
	"yr/pkg/yr"
)

// workloads/parts sets the first four variables.
const (
	applicationVariable  = "YR_APPLICATION"
	sequenceVariable     = "YR_RELEASE_SEQUENCE" // "0" while the release is only being checked
	releasePathsVariable = "YR_RELEASE_PATHS"
	packageVariable      = "YR_RELEASE_PACKAGE"
	appsDirVariable      = "YR_APPS_DIR"
	appDataVariable      = "YR_APP_DATA"
)

// lastingDir returns a path beside the data folders of a tenant's services, or "" if the node has none.
func (l *Launcher) lastingDir(tenant yr.Tenant, names ...string) string {
	path := l.env[appsDirVariable]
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
func (l *Launcher) fallbackDir(tenant yr.Tenant) string {
	if dir := l.lastingDir(tenant, "_work"); dir != "" && os.MkdirAll(dir, 0o700) == nil {
		return dir
	}
	return l.opt.LogDir
}

// isolateTrial gives a worker that checks a release another copy of the package. The files that it writes would
// otherwise be taken for the release's.
func isolateTrial(s *Spec, want *RuntimeEnv) {
	if s.Env[sequenceVariable] == "0" {
		want.CopyFor = "trial " + string(s.Tenant) + " " + s.Env[applicationVariable]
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
func (l *Launcher) enterApplication(w *worker, uri, code string) error {
	s := &w.spec
	if s.Env[packageVariable] != uri { // a function that a release calls may have its own working_dir
		return nil
	}
	sequence, _ := strconv.ParseInt(s.Env[sequenceVariable], 10, 64)
	if dir := l.lastingDir(s.Tenant, "_applications", s.Env[applicationVariable]); dir != "" && sequence > 0 {
		kept, err := checkout.Update(dir, code, sequence)
		if err != nil {
			return yr.Wrap("update the working directory", yr.DiskFailed, err)
		}
		for _, path := range kept {
			l.tellWaiting(w, "the application has changed "+filepath.Join(dir, path)+", so the release does not replace it")
		}
		s.Dir = dir
	}
	s.Env[appDataVariable] = cmp.Or(s.Env[appDataVariable], s.Dir)
	return nil
}
