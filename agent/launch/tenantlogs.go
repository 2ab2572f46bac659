package launch

// A protected worker cannot enter the node's folder of logs. Its two files have hard links in a folder of its tenant,
// which also record whose logs they are. The tenant can write these files, but cannot replace them.

import (
	"errors"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"yr/pkg/yr"
)

const (
	tenantLogsFolder = "tenants"
	outputLost       = "the output of a tenant's worker may be lost; its logs need disk space and hard links"
)

func tenantLogDir(logDir string, tenant yr.Tenant) string {
	return filepath.Join(logDir, tenantLogsFolder, folderName(tenant))
}

// linkLogs creates a worker's logs and their links. A full disk must not keep work from running.
func (l *Launcher) linkLogs(w *worker) {
	if !l.mayHaveAccount(w.spec.Tenant) {
		return
	}
	dir := tenantLogDir(l.opt.LogDir, w.spec.Tenant)
	err := os.MkdirAll(dir, 0o700)
	for _, stream := range outputStreams {
		log := l.logPath(w.spec.Worker) + "." + stream
		_ = openLog(log).Close()
		err = errors.Join(err, w.account.user.Give(log), os.Link(log, filepath.Join(dir, filepath.Base(log))))
	}
	if err != nil {
		l.opt.Log.Warn().Err(err).Msg(outputLost)
	}
}

// relinkLogs follows the renaming of a spare's files to those of a protected worker's order.
func (l *Launcher) relinkLogs(w *worker) {
	if w.account.view.Load() == nil {
		return
	}
	for _, link := range []string{w.order.Out, w.order.Err} {
		log := filepath.Join(l.opt.LogDir, filepath.Base(link))
		if err := errors.Join(w.account.user.Give(link), os.Link(link, log+".new"), os.Rename(log+".new", log)); err != nil {
			l.opt.Log.Warn().Err(err).Msg(outputLost)
		}
	}
}

// unlinkExpiredLogs removes the links of logs that have been deleted.
func unlinkExpiredLogs(logDir string) {
	links, _ := filepath.Glob(filepath.Join(logDir, tenantLogsFolder, "*", "runtime-*"))
	for _, link := range links {
		if errors.Is(unix.Access(filepath.Join(logDir, filepath.Base(link)), unix.F_OK), unix.ENOENT) {
			_ = os.Remove(link)
		}
	}
}

// removeTenantLogs deletes the logs of a tenant's workers, with their archives.
func removeTenantLogs(logDir string, tenant yr.Tenant) error {
	links := tenantLogDir(logDir, tenant)
	entries, _ := os.ReadDir(logDir) // an old session may have been pruned
	for _, e := range entries {
		worker, _, _ := strings.Cut(e.Name(), ".")
		if _, err := os.Lstat(filepath.Join(links, worker+".out")); err != nil {
			continue
		}
		if err := os.RemoveAll(filepath.Join(logDir, e.Name())); err != nil {
			return err
		}
	}
	return os.RemoveAll(links)
}
